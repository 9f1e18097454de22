package sender

import (
	"context"
	"hash/maphash"
	"math"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// A series is forgotten after forgetSweeps sweeps without a sample, which are sweepInterval apart.
	sweepInterval = 15 * time.Minute
	forgetSweeps  = 4
)

// memory is what a node remembers of the samples that it has sent to a destination.
type memory struct {
	key   string
	seed  maphash.Seed
	parts [1 << feed.PartitionBits]partition
	inbox inbox

	// turn is held during a task, and guards the remaining fields.
	turn turn
	// asked has the partitions whose positions each node has been asked for, since this node got them.
	asked map[placement.NodeID]feed.Partitions
	// client has prepared the series of this generation.
	client     *client.Client
	generation uint32
	sweptAt    time.Time
	// polled has series of parts by the index of their reference. It is emptied whenever they may be outdated.
	poller  feed.Poller
	polled  []polledSeries
	buffers buffers

	// divisionTime has been spent on dividing requests since the last takeover, failure or sweep.
	divisionTime time.Duration
	failed       bool
	metadata     metadata
}

// turn is a lock for which one can stop waiting. It must have a capacity of 1.
type turn chan struct{}

func (t turn) lock(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t turn) unlock() { <-t }

// partition has the series of one partition.
type partition struct {
	// turn guards the other fields, and the series. A task holds it throughout, so a handover gets the task's outcome.
	turn turn

	start  int64               // of the queue
	series map[identity]*known // nil before the first task
	// doubtful is the newest timestamp that the receiver may have although series does not say so.
	doubtful int64
	// attempted is the same, but leaves out requests that never reached the receiver.
	attempted int64
}

// doubt records that the receiver may have samples up to a time.
func (p *partition) doubt(until int64, attempted bool) {
	p.doubtful = max(p.doubtful, until)
	if attempted {
		p.attempted = max(p.attempted, until)
	}
}

// identity has two independent hashes of a series' labels.
type identity struct {
	fingerprint series.Fingerprint
	hash        uint64
}

// known is a series that was read.
type known struct {
	prepared *client.Series // nil if relabelling drops it, or it has deltas
	// delta says that it would be sent if it had no deltas, from which receivers would compute wrong rates.
	delta      bool
	generation uint32
	position
}

func newMemory(key string) *memory {
	m := &memory{key: key, seed: maphash.MakeSeed(), turn: make(turn, 1), asked: map[placement.NodeID]feed.Partitions{}, sweptAt: time.Now()}
	for i := range m.parts {
		m.parts[i].turn = make(turn, 1)
	}
	return m
}

// lock locks some partitions for the holder of m.turn. Others lock a partition only to copy it, so the wait is short.
func (m *memory) lock(parts feed.Partitions) (unlock func()) {
	shards := parts.Shards()
	for part := range shards.All() {
		m.parts[part].turn <- struct{}{}
	}
	return func() {
		for part := range shards.All() {
			m.parts[part].turn.unlock()
		}
	}
}

// begin prepares for a task, whose partitions must be locked.
func (m *memory) begin(t task, c *client.Client) {
	if m.client != c {
		m.client, m.polled = c, nil
		m.generation++
	}

	taken := t.Taken
	for part := range t.Partitions.Shards().All() {
		p := &m.parts[part]
		if p.series == nil || p.start != t.Start { // The queue is new to this node.
			p.start, p.series = t.Start, map[identity]*known{}
			p.doubtful, p.attempted = math.MinInt64, math.MinInt64
			m.polled = nil
			taken = taken.With(feed.OnePartition(part))
		}
		m.inbox.update(part, p.series)
	}

	// Nothing proves that a handover was complete. If it was, the doubts cost little, since no request is refused.
	if !taken.Empty() {
		m.doubt(taken.And(t.Partitions), t.Sent, true)
	}
}

// doubt records that the receiver may have samples of some partitions up to a time, and renews the budget for finding out.
func (m *memory) doubt(parts feed.Partitions, until int64, attempted bool) {
	for part := range parts.Shards().All() {
		m.parts[part].doubt(until, attempted)
	}
	m.divisionTime = 0
}

func (m *memory) identify(f series.Fingerprint, l series.Labels) (*partition, identity) {
	return &m.parts[f.Shard(feed.PartitionBits)], identity{f, maphash.Bytes(m.seed, l)}
}

// find returns a series, or nil if it is not known.
func (m *memory) find(f series.Fingerprint, l series.Labels) *known {
	p, id := m.identify(f, l)
	return p.series[id]
}

// remember returns a series with its labels prepared.
func (m *memory) remember(s chunk.Series) (*known, identity) {
	p, id := m.identify(s.Fingerprint, s.Labels)
	k, had := p.series[id]
	if !had {
		k = &known{sample: p.start - 1, exemplar: p.start - 1, skipped: noTimes}
		m.inbox.take(s.Fingerprint, k)
		p.series[id] = k
	}
	if k.generation != m.generation {
		k.prepared, k.generation = m.client.Prepare(s.Labels), m.generation
		if k.delta = k.prepared != nil && s.Labels.IsDelta(); k.delta {
			k.prepared = nil
		}
	}
	if !had && k.prepared != nil {
		m.metadata.expect(k.prepared.Name())
	}
	k.idle = 0
	return k, id
}

// sweep forgets inactive series, and buffers that a backlog has enlarged.
// It is called after successful tasks, so that an outage ages none.
func (m *memory) sweep(now time.Time) {
	if now.Sub(m.sweptAt) < sweepInterval {
		return
	}
	m.sweptAt, m.polled, m.buffers = now, nil, buffers{}
	m.divisionTime = 0
	m.inbox.sweep()

	unlock := m.lock(feed.AllPartitions())
	defer unlock()
	for i := range m.parts {
		p := &m.parts[i]
		for id, k := range p.series {
			k.idle++
			if k.idle > forgetSweeps {
				p.doubt(k.sample, true)
				delete(p.series, id)
			}
		}
	}
}

// nextPage encodes the positions of the first of some partitions, and returns the partitions that are left. It waits for a task
// that is sending them.
func (m *memory) nextPage(ctx context.Context, parts feed.Partitions) (encoded []byte, rest feed.Partitions, err error) {
	var all []seriesPosition
	for part := range parts.Shards().All() {
		if err := m.parts[part].turn.lock(ctx); err != nil {
			return nil, parts, err
		}
		all = m.appendPositions(all, part)
		m.parts[part].turn.unlock()

		parts = parts.Without(feed.OnePartition(part))
		if len(all) >= pageSeries {
			break
		}
	}
	return page{key: m.key, positions: all[:min(len(all), maxPageSeries)]}.encode(), parts, nil
}

// appendPositions appends the positions of a locked partition, including those in the inbox.
func (m *memory) appendPositions(dst []seriesPosition, part series.Shard) []seriesPosition {
	// If two series share a fingerprint, only the lower position is true of both.
	own := make(map[series.Fingerprint]*known, len(m.parts[part].series))
	for id, k := range m.parts[part].series {
		if other := own[id.fingerprint]; other == nil || k.sample < other.sample {
			own[id.fingerprint] = k
		}
	}

	for f, k := range own {
		dst = append(dst, seriesPosition{f, k.position})
	}
	return m.inbox.appendPositions(dst, part)
}
