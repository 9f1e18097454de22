package querier_test

import (
	"math"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
)

// An interruption is one way in which a query can be stopped.
type interruption struct {
	name string
	// prepare returns what happens at the chosen point. It may add to the attempt's options and cleanups.
	prepare func(a *interruptedQuery) (trip func())
	// fails has the kinds of errors that it may cause. Without any, the answer must be complete, even if it may be partial.
	fails []querier.Kind
	// waits is set if trip lets simulated time pass. The rest of the query goes on meanwhile.
	waits bool
	// onAsker and onPeers say which nodes it can happen to.
	onAsker, onPeers bool
}

// outlast returns after a timer of some duration has fired.
func outlast(d time.Duration) { time.Sleep(d + time.Millisecond) }

// A region that fails is left out, or the query fails for lack of it.
var (
	timeoutErrors  = []querier.Kind{querier.Timeout, querier.Unavailable}
	shortageErrors = []querier.Kind{querier.TooMany, querier.Unavailable}
)

var interruptions = []interruption{
	{
		name: "cancellation", fails: []querier.Kind{querier.Canceled}, onAsker: true,
		prepare: func(a *interruptedQuery) func() { return a.cancel },
	},
	{
		name: "timeout", fails: timeoutErrors, waits: true, onAsker: true,
		prepare: func(a *interruptedQuery) func() {
			a.timeout = peerTimeout / 2
			return func() {
				a.startFollower()
				outlast(a.timeout)
			}
		},
	},
	{
		name: "timeout of a peer", fails: timeoutErrors, waits: true, onPeers: true,
		prepare: func(*interruptedQuery) func() {
			return func() { outlast(peerTimeout) }
		},
	},
	{
		name: "end of the small slot", waits: true, onAsker: true, onPeers: true,
		prepare: func(a *interruptedQuery) func() {
			release := onEach(a.nodes, func(e *querier.Engine) func() {
				release, err := e.OccupyRegularSlots(a.t.Context())
				require.NoError(a.t, err)
				return release
			})
			a.cleanUp = release
			return func() {
				outlast(scheduler.SmallQueryTimeout)
				release()
			}
		},
	},
	{
		// Only the concurrent parts of the query lack memory. The one at the point has to learn of that from its context.
		name: "brief shortage of memory", fails: shortageErrors, waits: true, onAsker: true, onPeers: true,
		prepare: func(a *interruptedQuery) func() {
			return func() {
				defer onEach(a.nodes, (*querier.Engine).ExhaustMemory)()
				time.Sleep(time.Millisecond)
			}
		},
	},
	{
		name: "shortage of memory", fails: shortageErrors, onAsker: true, onPeers: true,
		prepare: func(a *interruptedQuery) func() {
			return func() {
				a.cleanUp = onEach(a.nodes, (*querier.Engine).ExhaustMemory)
				time.AfterFunc(100*time.Millisecond, a.cleanUp)
			}
		},
	},
	{
		name: "memory limit of the process", fails: []querier.Kind{querier.Execution}, onAsker: true, onPeers: true,
		prepare: func(a *interruptedQuery) func() {
			a.cleanUp = onEach(a.nodes, (*querier.Engine).WatchMemory)
			return func() {
				for _, e := range a.nodes {
					e.ExceedMaxMemory()
				}
			}
		},
	},
	{
		// The limit chooses its own point. The pause lets concurrent parts of the query reach it first.
		name: "memory limit of the query", fails: []querier.Kind{querier.Execution}, waits: true, onAsker: true, onPeers: true,
		prepare: func(a *interruptedQuery) func() {
			const least, doublings = 4 << 10, 8
			limit := int64(least * math.Exp2(doublings*a.rng.Float64()))
			a.cleanUp = onEach(a.nodes, func(e *querier.Engine) func() { return e.LimitQueryBytes(limit) })
			return func() { time.Sleep(time.Millisecond) }
		},
	},
}

// onEach changes some engines, and returns a function that undoes that. It may be called more than once.
func onEach(engines []*querier.Engine, change func(*querier.Engine) (undo func())) (undo func()) {
	var undos []func()
	for _, e := range engines {
		undos = append(undos, change(e))
	}
	return sync.OnceFunc(func() {
		for _, undo := range undos {
			undo()
		}
	})
}
