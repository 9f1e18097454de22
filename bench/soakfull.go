package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// fullConfig keeps the default limits on the number and the memory of series.
const fullConfig = `barograph:
  self_scrape: {enabled: false}
  limits: {future_tolerance: 30d, new_series_per_second: -1}
`

const (
	// singleRounds are sent one at a time, as scrapes are. They include the one at which all series reserve their full chunks.
	singleRounds = 20
	// roundsPerRequest is the number of later rounds in each request, so that a slot takes minutes.
	roundsPerRequest = 10
	fullSenders      = 4
)

// measureFull fills a container with each kind of series. A kind that fails does not end the part.
func (s *soak) measureFull(ctx context.Context) error {
	if s.containerMiB < 1 || s.replicas < 1 {
		return errors.New("-container and -replicas must be positive")
	}
	var failures []error
	for name := range strings.SplitSeq(s.kinds, ",") {
		kind, err := kindNamed(name)
		if err == nil {
			err = s.measureKind(ctx, kind)
		}
		if err != nil && ctx.Err() == nil {
			progress("%s: %s: %s", s.target.name, name, err)
			failures = append(failures, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(failures...)
}

// fullRun is the part "full" with one kind of series.
type fullRun struct {
	*watched
	load   *kindLoad
	pods   int // whose series were accepted
	rounds int // in all
	memory anonymousPeak
}

// measureKind fills the nodes until they reject series, and takes them through a slot, a kill and a flush.
func (s *soak) measureKind(ctx context.Context, kind seriesKind) error {
	container := s.containerMiB << 20
	m, err := s.startContained(ctx, s.replicas, container, fullConfig)
	if err != nil {
		return err
	}
	defer m.close()

	span := cmp.Or(s.span, soakSlot)
	begin := time.Now().Truncate(soakSlot).Add(soakSlot) // See soak.ahead.
	r := &fullRun{watched: m, rounds: max(int(span/s.interval), singleRounds), load: &kindLoad{
		seriesKind: kind, begin: begin.UnixMilli(), interval: s.interval.Milliseconds(), rng: rand.New(rand.NewPCG(s.seed, 1)),
	}}
	defer r.memory.stop()
	for _, node := range m.nodes {
		r.memory.watch(node)
	}

	phases := []struct {
		name string
		run  func(context.Context) error
	}{
		{"running", r.fillAndRun},
		{"replaying", r.killAndReplay},
		{"catching up", r.catchUp},
		{"flushing", func(ctx context.Context) error { return r.flush(ctx, s.target) }},
	}
	var names, ratios []string
	for _, phase := range phases {
		if phase.name == "catching up" && s.replicas == 1 {
			continue
		}
		if err := phase.run(ctx); err != nil {
			return m.explain(fmt.Errorf("%s: %w", phase.name, err))
		}
		names = append(names, phase.name)
		ratios = append(ratios, fmt.Sprintf("%.2f", float64(r.memory.take())/float64(container)))
		progress("%s: %s: %d series, %s: %s", s.target.name, kind.name, r.pods*podMetrics, phase.name, ratios[len(ratios)-1])
	}
	s.report(fmt.Sprintf("%s: series in %d MiB", kind.name, s.containerMiB), "", "%d", r.pods*podMetrics)
	s.report(fmt.Sprintf("%s: peak anonymous memory beside the container: %s", kind.name, strings.Join(names, "; ")), "≤ 0.97",
		"%s", strings.Join(ratios, "; "))
	return nil
}

// fillAndRun adds pods until one is rejected, and sends their rounds: all of them to a single node, and half to replicas, of
// which one is away for the rest.
func (r *fullRun) fillAndRun(ctx context.Context) error {
	r.load.advance(1)
	for {
		resp, err := r.nodes[0].remoteWrite(ctx, r.load.request(r.pods))
		switch {
		case err != nil:
			return err
		case resp.code/100 == 2:
			r.pods++
		case resp.temporary():
			pause(ctx, 100*time.Millisecond)
		case resp.code == http.StatusBadRequest && r.pods > 0 && strings.Contains(string(resp.text), "too-many-series"):
			return errors.Join(r.sendUntil(ctx, r.rounds/min(len(r.nodes), 2)), r.verify(ctx))
		default:
			return fmt.Errorf("status %d: %.300s", resp.code, resp.text)
		}
	}
}

// sendUntil sends the rounds before a number.
func (r *fullRun) sendUntil(ctx context.Context, end int) error {
	for r.load.round < end {
		if r.load.round < singleRounds {
			r.load.advance(1)
		} else {
			r.load.advance(min(roundsPerRequest, end-r.load.round))
		}

		var next atomic.Int64
		to := r.running()
		senders, ctx := errgroup.WithContext(ctx)
		for range fullSenders {
			senders.Go(func() error {
				for pod := int(next.Add(1)) - 1; pod < r.pods; pod = int(next.Add(1)) - 1 {
					if err := push(ctx, to[pod%len(to)], r.load.request(pod)); err != nil {
						return err
					}
				}
				return nil
			})
		}
		if err := senders.Wait(); err != nil {
			return fmt.Errorf("round %d: %w", r.load.round, err)
		}
	}
	return nil
}

// killAndReplay kills the first node, sends the remaining rounds to the others, and starts it again.
func (r *fullRun) killAndReplay(ctx context.Context) error {
	r.away = 0
	r.nodes[0].kill()
	if err := r.sendUntil(ctx, r.rounds); err != nil {
		return err
	}
	if err := r.relaunch(0); err != nil {
		return err
	}
	r.memory.watch(r.nodes[0])
	if err := r.awaitReturn(ctx, 0); err != nil || len(r.nodes) > 1 {
		return err
	}
	return r.verify(ctx)
}

// catchUp sends some rounds that overtake the hints, and waits for those.
func (r *fullRun) catchUp(ctx context.Context) error {
	for range returnRounds {
		if err := r.sendUntil(ctx, r.load.round+1); err != nil {
			return err
		}
	}
	if err := r.awaitHints(ctx); err != nil {
		return err
	}
	return r.verify(ctx)
}

// flush flushes all nodes while they receive another round.
func (r *fullRun) flush(ctx context.Context, t target) error {
	var flushes errgroup.Group
	for _, node := range r.nodes {
		flushes.Go(func() error { return t.flush(ctx, node) })
	}
	if err := errors.Join(r.sendUntil(ctx, r.load.round+1), flushes.Wait()); err != nil {
		return err
	}
	return r.verify(ctx)
}

// verify returns an error unless each accepted series has a sample for each round. The series of the pod that was rejected
// have at most one.
func (r *fullRun) verify(ctx context.Context) error {
	g := r.load
	for i := range podMetrics {
		query := fmt.Sprintf("count(count_over_time(%s[%dms]) == %d)", podMetric(i), g.now()-g.begin+1, g.round)
		result, err := askAt(ctx, r.nodes[0], query, g.now())
		if err != nil {
			return fmt.Errorf("count samples: %w", err)
		}
		complete := 0
		for _, v := range result[""] {
			complete = int(v)
		}
		if complete != r.pods {
			return fmt.Errorf("%d of %d series of %s have all %d acknowledged samples", complete, r.pods, podMetric(i), g.round)
		}
	}
	return nil
}

// anonymousPeak samples the anonymous resident memory of processes. Unlike their files, the kernel can't reclaim it.
type anonymousPeak struct {
	mu       sync.Mutex
	peak     int64
	stopped  atomic.Bool
	samplers sync.WaitGroup
}

// watch samples a process until it ends, or until stop.
func (a *anonymousPeak) watch(node *server) {
	status := fmt.Sprintf("/proc/%d/status", node.cmd.Process.Pid)
	a.samplers.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for !a.stopped.Load() && !isClosed(node.done) {
			kib, _ := procField(status, "RssAnon:") // The process may have ended.
			a.mu.Lock()
			a.peak = max(a.peak, kib<<10)
			a.mu.Unlock()
			<-tick.C
		}
	})
}

// take returns the most that one process has had since the last call.
func (a *anonymousPeak) take() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	peak := a.peak
	a.peak = 0
	return peak
}

func (a *anonymousPeak) stop() {
	a.stopped.Store(true)
	a.samplers.Wait()
}
