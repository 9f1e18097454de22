package sender

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
)

const (
	// MaxDestinations is the number of entries that take effect. Each needs room in gossip and in the cursor.
	MaxDestinations = 32
	// pollInterval is how often a node checks whether it leads, if there are destinations.
	pollInterval = 500 * time.Millisecond
)

// Sender is a node's part in the remote write of its cluster.
type Sender struct {
	opts    Options
	metrics *metrics
	wake    chan struct{} // The entries have changed.
	off     bool          // as last announced by Set or TurnOff

	mu struct {
		sync.Mutex
		configured   bool
		destinations []*destination // replaced, never changed
		// memories are by the key of their destination. Before the first entries, they are those that were saved.
		memories  map[string]*memory
		published map[string]listing
		// checkpoint was decoded from the cursor with that number.
		checkpoint checkpoint
		number     uint64
	}
}

// New returns a Sender without destinations, and registers its methods for other nodes. It reads what Close has saved.
func New(opts Options) *Sender {
	opts.EnsureDefaults()
	s := &Sender{opts: opts, wake: make(chan struct{}, 1)}
	s.metrics = newMetrics(opts.Registerer, s)
	s.mu.memories = map[string]*memory{}
	if err := s.load(); err != nil {
		opts.Logger.Warn("Could not read which samples remote write has sent; some will be sent again", "file", s.savedPath(), "err", err)
	}

	s.handleHandovers()
	opts.Peers.Handle(rpc.Method{Name: taskMethod}, peers.ServeJSON(s.work))
	return s
}

// Set replaces the entries. A destination that no node lists for a day loses its backlog. Nothing happens before the first call of
// Set or TurnOff.
func (s *Sender) Set(entries []Entry) {
	s.announceOff(false)
	s.setEntries(entries)
}

// TurnOff is like Set without entries, but backlogs are discarded at once if most nodes have called it.
func (s *Sender) TurnOff() {
	s.announceOff(true)
	s.setEntries(nil)
}

func (s *Sender) setEntries(entries []Entry) {
	old := s.destinations()
	var all []*destination
	for _, e := range identify(entries, s.checkpoint().Queues) {
		switch key := keyOf(e.ID); {
		case find(all, key) != nil:
			e.ID, e.Config = fmt.Sprintf("%s (entry %d)", e.ID, len(all)+1), nil
			if e.Err == nil {
				e.Err = errors.New("an earlier entry has the same name, or no name and the same keys")
			}
		case len(all) >= MaxDestinations:
			e.Config, e.Err = nil, fmt.Errorf("only the first %d entries of remote_write take effect", MaxDestinations)
		}
		all = append(all, s.open(e, find(old, keyOf(e.ID))))
	}
	s.mu.Lock()
	s.mu.destinations = all
	maps.DeleteFunc(s.mu.memories, func(key string, _ *memory) bool { return find(all, key) == nil })
	s.mu.Unlock()
	for _, d := range old {
		if !slices.Contains(all, d) {
			d.close()
		}
		if find(all, d.key) == nil {
			s.metrics.forget(d.ID)
		}
	}
	s.publish()
	s.mu.Lock()
	s.mu.configured = true // Only now, or the leader would take the queues for unlisted.
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// open returns the destination for an entry. old is its predecessor, or nil.
func (s *Sender) open(e Entry, old *destination) *destination {
	if old != nil && old.Err == nil && e.Err == nil && old.Config.Equal(e.Config) && !old.listing().Own {
		return old
	}
	d := &destination{Entry: e, key: keyOf(e.ID), since: s.now(), logger: s.opts.Logger.With("destination", e.ID), announce: s.publish}
	d.memory = s.memoryOf(d.key)
	d.outOfOrderBase = s.opts.OutOfOrder()
	if old != nil && old.Err == nil {
		d.since, d.outOfOrderBase = old.since, old.outOfOrderBase
	}
	if d.Err == nil {
		opts := s.opts.Client
		opts.OnAttempt, opts.Logger = d.attempted, d.logger
		opts.Grace = responseGrace
		d.client, d.Err = client.New(e.Config, opts)
	}
	if d.Err != nil {
		d.logger.Error("Ignoring an entry of remote_write that can't be used", "err", d.Err)
		return d
	}
	d.counts = s.metrics.of(e.ID)
	d.retired, d.retire = context.WithCancelCause(context.Background())
	return d
}

func (s *Sender) destinations() []*destination {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.destinations
}

func find(all []*destination, key string) *destination {
	if i := slices.IndexFunc(all, func(d *destination) bool { return d.key == key }); i >= 0 {
		return all[i]
	}
	return nil
}

func (s *Sender) now() int64 { return s.opts.Now().UnixMilli() }

// Run directs the sending whenever this node is the leader, until ctx ends. It then hands its positions over to other nodes.
func (s *Sender) Run(ctx context.Context) error {
	for failing := false; ctx.Err() == nil; {
		changed := s.opts.Peers.Changed()
		var poll <-chan time.Time
		if s.hasWork() {
			if s.leads() {
				err := s.lead(ctx, func() { failing = false })
				if err != nil && !failing && ctx.Err() == nil && s.leads() {
					s.opts.Logger.Warn("Could not save the progress of remote write; retrying", "err", err)
					failing = true
				}
			}
			changed, poll = nil, time.After(pollInterval)
		}
		select {
		case <-changed:
		case <-poll:
		case <-s.wake:
		case <-ctx.Done():
		}
	}
	for _, d := range s.destinations() {
		d.close()
	}
	s.handOver(context.WithoutCancel(ctx))
	return nil
}

// hasWork reports whether any node lists a destination, or the cursor still has one.
func (s *Sender) hasWork() bool {
	s.mu.Lock()
	configured := s.mu.configured
	s.mu.Unlock()
	return configured && (len(s.opts.State.Cursor().Checkpoint) > 0 || len(gather(s.opts.Peers)) > 0)
}

func (s *Sender) leads() bool {
	return peers.IsLeader(s.opts.Peers) && s.opts.Peers.Placement() != nil && !s.opts.Secondary()
}

// memories returns the memory of each destination by its key.
func (s *Sender) memories() map[string]*memory {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.mu.memories)
}

// memoryOf returns the memory of a destination, and creates it if there is none.
func (s *Sender) memoryOf(key string) *memory {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.memories[key] == nil {
		s.mu.memories[key] = newMemory(key)
	}
	return s.mu.memories[key]
}
