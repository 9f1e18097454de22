package alertmanager

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// overflowTimeout is how long a budget is reported as full after something did not fit.
const overflowTimeout = 15 * time.Minute

// overflow remembers the last record that did not fit into a budget.
type overflow struct{ last atomic.Pointer[overflowEvent] }

type overflowEvent struct {
	at   time.Time
	text string
}

func (o *overflow) note(text string) { o.last.Store(&overflowEvent{time.Now(), text}) }

// recent describes the last overflow, unless it is long ago.
func (o *overflow) recent() string {
	if e := o.last.Load(); e != nil && time.Since(e.at) < overflowTimeout {
		return e.text
	}
	return ""
}

// noteBudget records for Status that a command has met a full budget.
func (a *Alertmanager) noteBudget(cmd *state.Command, r state.Result) {
	a.metrics.evicted.Add(float64(r.Evicted))
	switch {
	case r.Refusal == state.Full && len(cmd.Post) > 0:
		a.refusedAlerts.note(r.Err)
	case r.Refusal == state.Full:
		a.otherOverflow.note(r.Err)
	case r.Evicted > 0:
		a.otherOverflow.note("resolved alerts gave way to firing ones before all receivers had their ends")
	}
}

// checkPatternMemory refuses a silence whose patterns fit into the state's budget, but not into a node as small as this one.
func (a *Alertmanager) checkPatternMemory(s *state.Silence, replaces string) error {
	limit, growth := int(a.opts.Memory/2), s.RegexBytes
	if old := a.client.Silence(replaces); old != nil && old.EndsAt > a.opts.Clock.Now().UnixMilli() {
		growth -= old.RegexBytes
	}
	if growth <= 0 || limit >= state.PatternBytes || a.client.PatternBytes(a.opts.Clock.Now().UnixMilli())+growth <= limit {
		return nil
	}
	text := fmt.Sprintf("the regular expressions of all silences would exceed the limit of %d KiB, which is half of this node's memory", limit>>10)
	a.metrics.refused.WithLabelValues("silence").Inc()
	a.otherOverflow.note(text)
	return invalidf("%s", text)
}

const (
	// The memory for building a message, as a multiple of the size of its alerts. A mail has each alert in HTML.
	messageFactor, mailFactor = 4, 10
	// smallMessageBytes is the memory up to which a message never waits. maxSends limits their number.
	smallMessageBytes = 256 << 10
)

// messageBudget limits the memory of the messages that are being built and sent. One integration may take half of it, so that a
// receiver which hangs holds up no other.
type messageBudget struct {
	share int64
	all   *semaphore.Weighted
}

func newMessageBudget(memory int64) *messageBudget {
	share := memory / 8
	return &messageBudget{share: share, all: semaphore.NewWeighted(2 * share)}
}

// reserve waits until there is memory for a message. One that is larger than an integration's share takes all of that.
func (b *messageBudget) reserve(ctx context.Context, to *integration, m *message) (release func(), err error) {
	factor := messageFactor
	if to.Name() == "email" {
		factor = mailFactor
	}
	var bytes int64
	for _, a := range m.alerts {
		bytes += int64(factor * a.Size())
	}
	if bytes <= smallMessageBytes {
		return func() {}, nil
	}

	bytes = min(bytes, b.share)
	if err := to.memory.Acquire(ctx, bytes); err != nil {
		return nil, err
	}
	if err := b.all.Acquire(ctx, bytes); err != nil {
		to.memory.Release(bytes)
		return nil, err
	}

	// Building takes most of the memory. Receivers that hang afterwards must not keep the others waiting for long.
	releaseShared := sync.OnceFunc(func() { b.all.Release(bytes) })
	timer := time.AfterFunc(firstTimeout, releaseShared)
	return func() {
		timer.Stop()
		releaseShared()
		to.memory.Release(bytes)
	}, nil
}
