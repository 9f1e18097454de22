package push

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// replicatedLists are the lists of the series in pushed groups, as Raft replicates them.
type replicatedLists struct {
	state *lists.State
	lists *lists.Lists
}

func newReplicatedLists(p peers.Peers, state *lists.State) replicatedLists {
	return replicatedLists{state, lists.New(lists.Options{
		ReadByAll: func() bool { return p.AllSupport(protocol.PushedGroups) },
		IsRaised:  func() bool { return p.AllSupport(protocol.MorePushedGroups) },
		Compares:  func() bool { return p.AllSupport(protocol.ComparedLists) },
		Propose: func(ctx context.Context, command []byte) ([]byte, error) {
			return p.Propose(ctx, lists.StateName, command)
		},
	})}
}

// Put implements groups.Lists.
func (l replicatedLists) Put(ctx context.Context, g groups.Group, list []byte) error {
	return listError(list, l.lists.Put(ctx, string(g), list))
}

// replace is Put if the group's list has the checksum old. compared is false, and nothing is done, if some node can't check that.
func (l replicatedLists) replace(ctx context.Context, g groups.Group, list []byte, old uint64) (compared bool, _ error) {
	if !l.lists.Compares() {
		return false, nil
	}
	return true, listError(list, l.lists.Replace(ctx, string(g), list, old))
}

// listError returns the result of saving a list, as groups.Lists has it.
func listError(list []byte, err error) error {
	if len(list) == 0 && errors.Is(err, lists.ErrOlder) {
		return nil // There are no lists.
	}
	if errors.Is(err, lists.ErrFull) {
		err = fmt.Errorf("%w: %w", groups.ErrFull, err)
	}
	return err
}

// catchUp returns once this node's copy has all changes that were committed before the call.
func (l replicatedLists) catchUp(ctx context.Context) error {
	if err := l.lists.CatchUp(ctx, l.state); !errors.Is(err, lists.ErrOlder) {
		return err
	}
	return nil // There are no lists.
}

// Get implements groups.Lists.
func (l replicatedLists) Get(g groups.Group) []byte { return l.state.Get(string(g)) }

// Bytes implements groups.Lists.
func (l replicatedLists) Bytes() int {
	_, bytes, _ := l.state.Size()
	return bytes
}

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
