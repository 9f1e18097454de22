package consensus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barograph-db/barograph/cluster/placement"
)

// When most voters are lost for good, no leader can be elected any more. Then one of the remaining nodes creates a new
// Raft group from its own state, and is its only voter. Decisions that only the lost voters knew are lost. If these
// come back, they may still be a quorum of the old group, and must not decide anything any more.
//
// So each group has a number, its founding, and nodes of different groups do not talk to each other. A node that meets
// a newer group stops with ErrOutdated. After its restart it has no Raft state, as if it were new, and the new leader
// sends it everything.

// bootstrapID identifies a Raft group: a number that grows with each replacement (big endian), and 8 random bytes, since two nodes
// may replace the group at the same time. The greater one is newer.
type bootstrapID [16]byte

func (f bootstrapID) next() bootstrapID {
	// A node that has lost its store does not know the last number, so the time is a lower bound.
	n := max(binary.BigEndian.Uint64(f[:8])+1, uint64(max(time.Now().Unix(), 0)))
	binary.BigEndian.PutUint64(f[:8], n)
	binary.BigEndian.PutUint64(f[8:], rand.Uint64())
	return f
}

// The keys in Raft's stable store.
var (
	bootstrapIDKey = []byte("Founding") // the group of this store
	outdatedKey    = []byte("Outdated") // a newer group that this node has met
)

func (s *store) bootstrapID(key []byte) (f bootstrapID, err error) {
	v, err := s.Get(key)
	switch {
	case errors.Is(err, errNotFound):
		return f, nil
	case err == nil && len(v) != len(f):
		err = fmt.Errorf("%w: bootstrap ID of %d bytes", ErrDamaged, len(v))
	}
	copy(f[:], v)
	return f, err
}

// beginAnew discards the Raft state if the node has met a newer group.
func (s *store) beginAnew() error {
	later, err := s.bootstrapID(outdatedKey)
	if err != nil || later == (bootstrapID{}) {
		return err
	}
	s.opts.Logger.Warn("The Raft group was replaced without this node; discarding its Raft state and fetching the new one")
	b := s.db.NewBatch()
	return errors.Join(
		b.DeleteRange([]byte{appliedKey}, []byte{metaKey + 1}, nil),
		b.Set(append([]byte{stableKey}, bootstrapIDKey...), later[:], nil),
		s.commit(b))
}

// join makes an empty store part of the other node's group.
func (s *store) join(f bootstrapID) (joined bool, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.log.Lock()
	last := s.log.last
	s.log.Unlock()
	if list, _ := s.List(); last > 0 || len(list) > 0 {
		return false, nil
	}
	return true, s.Set(bootstrapIDKey, f[:])
}

// meet returns an error if another node belongs to another group.
func (g *Group) meet(theirs bootstrapID) error {
	g.meeting.Lock()
	defer g.meeting.Unlock()
	own, err := g.store.bootstrapID(bootstrapIDKey)
	if err != nil || theirs == own {
		return err
	}
	if bytes.Compare(theirs[:], own[:]) < 0 {
		return errors.New("the other node belongs to a Raft group that was replaced")
	}
	if joined, err := g.store.join(theirs); joined || err != nil {
		return err
	}
	if err := g.store.Set(outdatedKey, theirs[:]); err != nil {
		return err
	}
	g.failure.fail(ErrOutdated)
	return ErrOutdated
}

// greet exchanges the foundings on a new connection. The node that has dialled sends first.
func (l *layer) greet(c net.Conn, dialled bool) error {
	own, err := l.bootstrapID()
	if err != nil {
		return err
	}
	var theirs bootstrapID
	tell := func() error { _, err := c.Write(own[:]); return err }
	hear := func() error { _, err := io.ReadFull(c, theirs[:]); return err }
	if !dialled {
		tell, hear = hear, tell
	}
	if err := tell(); err != nil {
		return err
	}
	if err := hear(); err != nil {
		return err
	}
	return l.meet(theirs)
}

// Rebootstrap creates a new Raft group from the whole log of this node, and makes the node its only voter. The log may have
// entries that were not committed yet when the others were lost; they are applied too. The state with the name reset, if
// any, is emptied, and no other one may have failed. Then prepare may change the states, before they are saved.
//
// Rebootstrap must be called before Run. If it was interrupted, it can be called again.
func (g *Group) Rebootstrap(self Server, reset string, prepare func() error) error {
	g.bootstrapID.Lock()
	defer g.bootstrapID.Unlock()
	g.mu.Lock()
	state := g.mu.state
	g.mu.Unlock()
	if state != opened {
		return ErrClosed
	}
	err := g.rebootstrap(self, reset, prepare)
	if err != nil {
		return fmt.Errorf("replace the Raft group: %w", err)
	}
	return nil
}

func (g *Group) rebootstrap(self Server, reset string, prepare func() error) error {
	if err := validServers([]Server{self}); err != nil {
		return err
	}
	index, term, err := g.store.end()
	if err != nil {
		return err
	}
	data, err := g.lastStates(index, reset, prepare)
	if err != nil {
		return err
	}

	if index == 0 { // The log is lost. A snapshot needs a position, and a term that the store has reached.
		voted, _ := g.store.term()
		index, term = 1, max(voted, 1)
		if err := g.store.SetUint64([]byte(termKey), term); err != nil {
			return err
		}
	}
	was, err := g.store.bootstrapID(bootstrapIDKey)
	if err != nil {
		return err
	}
	now := was.next()
	if err := g.store.Set(bootstrapIDKey, now[:]); err != nil {
		return err
	}
	sink, err := g.store.Create(snapshotVersion, index, term, toRaft([]Server{self}), index, nil)
	if err == nil {
		_, err = sink.Write(data)
	}
	if err == nil {
		err = sink.Close()
	}
	if err != nil {
		return err
	}
	g.fsm.elected.Store(index)
	g.fsm.seen = index
	g.fsm.failed, g.fsm.broken = nil, nil
	g.halted.Store(nil)
	return g.store.DeleteRange(0, index) // It has configurations of the old group.
}

// lastStates applies the log up to its last entry, and returns the snapshot for a new group.
func (g *Group) lastStates(last uint64, reset string, prepare func() error) (frozen, error) {
	if err := g.fsm.replay(last); err != nil {
		return nil, err
	}
	for _, failure := range g.fsm.failed {
		if failure.State != reset {
			return nil, failure
		}
	}

	if reset != "" {
		if err := g.check(reset, nil); err != nil {
			return nil, err
		}
		if err := g.fsm.restoreState(reset, nil); err != nil {
			return nil, err
		}
	}
	if err := prepare(); err != nil {
		return nil, err
	}
	return g.fsm.freeze()
}

// Empty reports whether this node has neither a log nor a snapshot.
func (g *Group) Empty() bool {
	index, _, err := g.store.end()
	return err == nil && index == 0
}

// end returns the last entry that the store has, in the log or in the snapshot.
func (s *store) end() (index, term uint64, err error) {
	if list, _ := s.List(); len(list) > 0 {
		index, term = list[0].Index, list[0].Term
	}
	last, _ := s.LastIndex()
	if last <= index {
		return index, term, nil
	}
	var l raft.Log
	err = s.GetLog(last, &l)
	return last, l.Term, err
}

// Furthest returns the server with the longest log, among this node and those of the list that answer. An entry that it
// lacks was never committed, unless all nodes that have the entry are silent.
func (g *Group) Furthest(ctx context.Context, servers []Server) (Server, error) {
	r := g.raft.Load()
	if r == nil {
		return Server{}, ErrClosed
	}
	most, err := reachOf(r)
	if err != nil {
		return Server{}, err
	}
	best := Server{ID: g.opts.ID}
	ctx, cancel := context.WithTimeout(ctx, g.opts.HeartbeatTimeout)
	defer cancel()
	g.askAll(ctx, servers, func(s Server, p reach) {
		if p.term > most.term || p.term == most.term && p.last > most.last {
			best, most = s, p
		}
	})
	return best, nil
}

// WithoutLog returns those of the other servers that answer, and have no log.
func (g *Group) WithoutLog(ctx context.Context, servers []Server) map[placement.NodeID]bool {
	ctx, cancel := context.WithTimeout(ctx, g.opts.HeartbeatTimeout)
	defer cancel()
	empty := map[placement.NodeID]bool{}
	g.askAll(ctx, servers, func(s Server, p reach) { empty[s.ID] = p.last == 0 })
	return empty
}

// askAll asks all other servers concurrently for their reach, and calls f for each answer, one at a time.
func (g *Group) askAll(ctx context.Context, servers []Server, f func(Server, reach)) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, s := range servers {
		if s.ID == g.opts.ID || s.ID == (placement.NodeID{}) {
			continue
		}
		wg.Go(func() {
			if at, ok := g.opts.Address(s.ID); ok {
				s.Addr = at
			}
			if p, err := g.askReach(ctx, s); err == nil {
				mu.Lock()
				defer mu.Unlock()
				f(s, p)
			}
		})
	}
	wg.Wait()
}
