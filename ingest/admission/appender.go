package admission

import (
	"cmp"
	"context"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// currentFor is the age of its newest sample up to which a request is current.
	currentFor = time.Minute
	// requestSamples is the fixed cost of a request, in samples.
	requestSamples = 50
)

// Appender passes batches to Next once Gate has admitted them.
type Appender struct {
	Gate *Gate
	Next ingest.Appender
	// Hear is called for a batch before it waits, and again if it is refused: its sender is alive, although the batch has not
	// reached Next. It may be nil.
	Hear func(context.Context, *ingest.Batch)
	// Exempt reports whether a write bypasses the gate. It may be nil.
	Exempt func(context.Context) bool

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Append implements ingest.Appender.
func (a Appender) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	if a.Exempt != nil && a.Exempt(ctx) {
		return a.Next.Append(ctx, b)
	}
	samples := requestSamples + b.Samples() + len(b.Exemplars) + len(b.Metadata)
	if !a.Gate.tryEnter(samples) {
		a.hear(ctx, b)
		if err := a.Gate.wait(ctx, &waiter{class: a.classOf(b), user: userOf(ctx), samples: samples}); err != nil {
			a.hear(ctx, b)
			return ingest.Result{}, err
		}
	}
	defer a.Gate.leave(samples, time.Now())
	return a.Next.Append(ctx, b)
}

func (a Appender) hear(ctx context.Context, b *ingest.Batch) {
	if a.Hear != nil {
		a.Hear(ctx, b)
	}
}

func (a Appender) classOf(b *ingest.Batch) class {
	if b.Samples() > 0 && b.Newest() < a.Clock.Now().Add(-currentFor).UnixMilli() {
		return backlog
	}
	return current
}

func userOf(ctx context.Context) string {
	if u := scope.UserOf(ctx); u != nil {
		return cmp.Or(u.Owner(), u.Name)
	}
	return ""
}
