package admission

import (
	"context"
	"time"
)

// MaxPushWait is how long a push waits at most. Flink's reporter has given up by then, and does not send it again.
const MaxPushWait = 10 * time.Second

// Push is a push that must be parsed in full.
type Push struct {
	// Samples is the size of an ordinary write that costs as much.
	Samples int
	// Urgent admits the push at once when it is closed. It may be nil.
	Urgent <-chan struct{}
}

// EnterPush waits until a push is admitted, and returns a function that must be called once it is stored.
func (g *Gate) EnterPush(ctx context.Context, p Push) (leave func(), err error) {
	samples := requestSamples + p.Samples
	if !g.tryEnter(samples) {
		// In one lane with other writes, a crowd of pushes would outlast them all, since those wait for a shorter time.
		w := &waiter{class: current, user: userOf(ctx) + "\x00push", samples: samples, maxWait: MaxPushWait, urgent: p.Urgent}
		if err := g.wait(ctx, w); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	return func() { g.leave(samples, began) }, nil
}

// admitNow admits a waiting request out of turn. It reports false if that has just been refused.
func (g *Gate) admitNow(w *waiter) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w.element == nil {
		return <-w.verdict
	}
	g.mu.queue.remove(w)
	g.mu.inFlight += w.samples
	return true
}
