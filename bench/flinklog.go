package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// pushBucketWidth is the resolution with which a pushLog shows when pushes were lost.
const pushBucketWidth = 10 * time.Second

// pushLog counts the outcomes of pushes. A push belongs to the phase in which it was due, even if it was answered later.
type pushLog struct {
	plan *flinkPlan

	mu       sync.Mutex
	phases   []phasePushes
	acked    []int // by instance
	limitErr error // about the last push that was refused with a 4xx status
}

// phasePushes has the pushes of a phase. Those that were due, but neither accepted nor failed, were never sent.
type phasePushes struct {
	sent     // Its times include those of failed pushes.
	buckets  []pushCount
	failed   int
	failures map[string]int // by cause
}

type pushCount struct{ due, accepted int }

func newPushLog(plan *flinkPlan) *pushLog {
	l := &pushLog{plan: plan, acked: make([]int, 2*plan.clients())}
	for _, phase := range plan.phases {
		buckets := (phase.to - phase.from + pushBucketWidth - 1) / pushBucketWidth
		l.phases = append(l.phases, phasePushes{buckets: make([]pushCount, buckets), failures: map[string]int{}})
	}
	return l
}

// locate returns the phase and the bucket of a time in the run.
func (l *pushLog) locate(due time.Duration) (*phasePushes, *pushCount) {
	i := slices.IndexFunc(l.plan.phases, func(phase flinkPhase) bool { return due < phase.to })
	return &l.phases[i], &l.phases[i].buckets[(due-l.plan.phases[i].from)/pushBucketWidth]
}

// skip counts a push that was due, but was not sent.
func (l *pushLog) skip(due time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, bucket := l.locate(due)
	bucket.due++
}

// record counts a push that was sent.
func (l *pushLog) record(instance int, due, took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	phase, bucket := l.locate(due)
	bucket.due++
	phase.took = append(phase.took, took)

	if err == nil {
		bucket.accepted++
		phase.samples += int64(l.plan.kindOf(instance % l.plan.clients()).series)
		l.acked[instance]++
		return
	}
	phase.failed++
	phase.failures[failureCause(err)]++
	if response, ok := errors.AsType[*pushError](err); ok && response.status < http.StatusInternalServerError {
		l.limitErr = fmt.Errorf("a push was refused after %s: %w", due.Round(time.Second), err)
	}
}

// describe returns the progress of a phase while clients still push.
func (l *pushLog) describe(phase int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.phases[phase]
	return fmt.Sprintf("%d pushes accepted and %d failed so far", p.from(0).accepted, p.failed)
}

// from counts the pushes that were due from a time in the phase onwards, which must be a multiple of pushBucketWidth.
func (p *phasePushes) from(elapsed time.Duration) (total pushCount) {
	for _, b := range p.buckets[min(int(elapsed/pushBucketWidth), len(p.buckets)):] {
		total.due += b.due
		total.accepted += b.accepted
	}
	return total
}

var barographErrorID = regexp.MustCompile(`err-barograph-[a-z-]+`)

// failureCause returns a name that all failures of one kind share.
func failureCause(err error) string {
	if response, ok := errors.AsType[*pushError](err); ok {
		return strings.TrimSpace("status " + strconv.Itoa(response.status) + " " + barographErrorID.FindString(response.text))
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return "timeout"
	}
	return "connection refused or closed"
}
