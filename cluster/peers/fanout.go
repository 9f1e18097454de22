package peers

import (
	"context"
	"sync"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Response is the outcome of a request to one node.
type Response[T any] struct {
	Node  placement.NodeID
	Value T
	Err   error
}

// AskAll calls ask for all nodes concurrently, and returns their responses in the same order once all calls have
// returned. A failure does not cancel the other calls; ctx should have a deadline.
func AskAll[T any](ctx context.Context, nodes []placement.NodeID, ask func(context.Context, placement.NodeID) (T, error)) []Response[T] {
	responses := make([]Response[T], len(nodes))
	var calls sync.WaitGroup
	for i, id := range nodes {
		calls.Go(func() {
			value, err := ask(ctx, id)
			responses[i] = Response[T]{Node: id, Value: value, Err: err}
		})
	}
	calls.Wait()
	return responses
}
