package leaf

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
)

// Reading is the work of a node for one answer.
type Reading struct {
	// Series is how many series were read. Samples and Bytes count whole chunks, which may reach beyond the times of
	// the request.
	Series, Samples, Bytes int64
	// Waited is the time in the queue. Worked is the time of all workers together for reading and computing; waiting
	// for the client is not in it.
	Waited, Worked time.Duration
	// Received is how many bytes came over the network. The node itself leaves it at 0.
	Received int64
	// Whole says that the answer was read to its end.
	Whole bool
	// Stamp is what Changer.Changes of another node returned before that node read anything. It is zero if unknown.
	Stamp changes.Stamp
}

func (r *Reading) add(s chunk.Series) {
	r.Series++
	for i := range s.Chunks {
		r.Samples += int64(s.Chunks[i].Samples)
		r.Bytes += int64(len(s.Chunks[i].Data))
	}
}

// Join adds what was read for the same answer.
func (r *Reading) Join(o Reading) {
	r.Whole = o.Whole && (r.Whole || *r == Reading{})
	r.Series += o.Series
	r.Samples += o.Samples
	r.Bytes += o.Bytes
}

type observerKey struct{}

// Observe returns a context for one question to a node. see is called at most once, with the node's work for it. A Leaf
// does so for series and partial results.
func Observe(ctx context.Context, see func(Reading)) context.Context {
	return context.WithValue(ctx, observerKey{}, see)
}

// ObserverOf returns the function to call with the node's work, nil if there is none.
func ObserverOf(ctx context.Context) func(Reading) {
	see, _ := ctx.Value(observerKey{}).(func(Reading))
	return see
}
