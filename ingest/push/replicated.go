package push

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// replicatedLists are the lists of the series in pushed groups, as Raft replicates them.
type replicatedLists struct {
	state *lists.State
	lists *lists.Lists
	index *groups.Index
}

func newReplicatedLists(p peers.Peers, state *lists.State) replicatedLists {
	index := new(groups.Index)
	state.Observe(func(group string, had, has bool) { index.Update(groups.Group(group), had, has) })
	return replicatedLists{state: state, index: index, lists: lists.New(lists.Options{
		Propose: func(ctx context.Context, command []byte) ([]byte, error) {
			return p.Propose(ctx, lists.StateName, command)
		},
	})}
}

// Put implements groups.Lists.
func (l replicatedLists) Put(ctx context.Context, g groups.Group, list []byte) error {
	return listError(l.lists.Put(ctx, string(g), list))
}

// replace is Put if the group's list has the checksum old.
func (l replicatedLists) replace(ctx context.Context, g groups.Group, list []byte, old uint64) error {
	return listError(l.lists.Replace(ctx, string(g), list, old))
}

// listError returns the result of saving a list, as groups.Lists has it.
func listError(err error) error {
	if errors.Is(err, lists.ErrFull) {
		err = fmt.Errorf("%w: %w", groups.ErrFull, err)
	}
	return err
}

// catchUp returns once this node's copy has all changes that were committed before the call.
func (l replicatedLists) catchUp(ctx context.Context) error {
	return l.lists.CatchUp(ctx, l.state)
}

// Get implements groups.Lists.
func (l replicatedLists) Get(g groups.Group) []byte { return l.state.Get(string(g)) }

// Bytes implements groups.Lists.
func (l replicatedLists) Bytes() int {
	_, bytes, _ := l.state.Size()
	return bytes
}

// Index implements groups.Lists.
func (l replicatedLists) Index() *groups.Index { return l.index }

// All implements groups.Lists.
func (l replicatedLists) All() iter.Seq2[groups.Group, []byte] {
	return func(yield func(groups.Group, []byte) bool) {
		for g, list := range l.state.All() {
			if !yield(groups.Group(g), list) {
				return
			}
		}
	}
}
