package push

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// replicatedLists are the lists of the series in pushed groups, as Raft replicates them.
type replicatedLists struct {
	state *lists.State
	lists *lists.Lists
	index *grouping.Index
}

func newReplicatedLists(p peers.Peers, state *lists.State) replicatedLists {
	index := new(grouping.Index)
	state.Observe(func(group string, had, has bool) { index.Update(grouping.Group(group), had, has) })
	return replicatedLists{state: state, index: index, lists: lists.New(lists.Options{
		Propose: func(ctx context.Context, command []byte) ([]byte, error) {
			return p.Propose(ctx, lists.StateName, command)
		},
	})}
}

// Put implements grouping.Lists.
func (l replicatedLists) Put(ctx context.Context, g grouping.Group, list []byte) error {
	return listError(l.lists.Put(ctx, string(g), list))
}

// replace is Put if the group's list has the checksum old.
func (l replicatedLists) replace(ctx context.Context, g grouping.Group, list []byte, old uint64) error {
	return listError(l.lists.Replace(ctx, string(g), list, old))
}

// listError returns the result of saving a list, as grouping.Lists has it.
func listError(err error) error {
	if errors.Is(err, lists.ErrFull) {
		err = fmt.Errorf("%w: %w", grouping.ErrFull, err)
	}
	return err
}

// catchUp returns once this node's copy has all changes that were committed before the call.
func (l replicatedLists) catchUp(ctx context.Context) error {
	return l.lists.CatchUp(ctx, l.state)
}

// Get implements grouping.Lists.
func (l replicatedLists) Get(g grouping.Group) []byte { return l.state.Get(string(g)) }

// Bytes implements grouping.Lists.
func (l replicatedLists) Bytes() int {
	_, bytes, _ := l.state.Size()
	return bytes
}

// Index implements grouping.Lists.
func (l replicatedLists) Index() *grouping.Index { return l.index }

// All implements grouping.Lists.
func (l replicatedLists) All() iter.Seq2[grouping.Group, []byte] {
	return func(yield func(grouping.Group, []byte) bool) {
		for g, list := range l.state.All() {
			if !yield(grouping.Group(g), list) {
				return
			}
		}
	}
}
