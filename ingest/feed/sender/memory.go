package sender

import (
	"hash/maphash"
	"maps"
	"math"
	"time"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/sender/client"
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
	// turn is held during a task, and guards the remaining fields.
	turn chan struct{}

	seed  maphash.Seed
	start int64 // of the queue
	parts [1 << feed.PartitionBits]partition
	// client has prepared the series of this generation.
	client     *client.Client
	generation uint32
	sweeps     uint32
	sweptAt    time.Time
	// polled has series of parts by the index of their reference. It is emptied whenever they may be outdated.
	poller  feed.Poller
	polled  []polledSeries
	buffers buffers

	// bisections is how many are left, and bisectTime how long they may still take.
	bisections int
	bisectTime time.Duration
	failed     bool
	metadata   metadata
}

// partition has the series of one partition.
type partition struct {
	series map[identity]*known // nil before the first task
	// doubtful is the newest timestamp that the receiver may have although series does not say so.
	doubtful int64
	// attempted is the same, but leaves out requests that never reached the receiver.
	attempted int64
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
	delta bool
	// sample and exemplar are the last timestamps that were sent.
	sample, exemplar int64
	// skipped has the times that a sample from the future has skipped, apart from those that have been counted as lost.
	skipped           series.Span
	generation, sweep uint32
}

func newMemory() *memory {
	return &memory{turn: make(chan struct{}, 1), seed: maphash.MakeSeed(), sweptAt: time.Now()}
}

// begin prepares for a task.
func (m *memory) begin(t task, c *client.Client) {
	if m.start != t.Start { // The queue is a new one.
		m.start, m.parts, m.polled = t.Start, [len(m.parts)]partition{}, nil
	}
	if m.client != c {
		m.client, m.polled = c, nil
		m.generation++
	}
	taken := t.Taken
	for part := range t.Partitions.Shards().All() {
		if p := &m.parts[part]; p.series == nil {
			*p = partition{series: map[identity]*known{}, doubtful: math.MinInt64, attempted: math.MinInt64}
			taken = taken.With(feed.OnePartition(part))
		}
	}
	if !taken.Empty() {
		m.doubt(taken.And(t.Partitions), t.Sent, true)
	}
}

// doubt records that the receiver may have samples of some partitions up to a time.
func (m *memory) doubt(parts feed.Partitions, until int64, attempted bool) {
	for part := range parts.Shards().All() {
		p := &m.parts[part]
		if p.doubtful = max(p.doubtful, until); attempted {
			p.attempted = max(p.attempted, until)
		}
	}
	m.bisections, m.bisectTime = maxBisections, maxBisectTime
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
		k = &known{sample: m.start - 1, exemplar: m.start - 1, skipped: series.Span{Mint: 1}}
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
	k.sweep = m.sweeps
	return k, id
}

// sweep forgets inactive series, and buffers that a backlog has enlarged.
// It is called after successful tasks, so that an outage ages none.
func (m *memory) sweep(now time.Time) {
	if now.Sub(m.sweptAt) < sweepInterval {
		return
	}
	m.sweeps, m.sweptAt, m.polled, m.buffers = m.sweeps+1, now, nil, buffers{}
	for i := range m.parts {
		p := &m.parts[i]
		maps.DeleteFunc(p.series, func(_ identity, k *known) bool {
			inactive := m.sweeps-k.sweep > forgetSweeps
			if inactive {
				p.doubtful, p.attempted = max(p.doubtful, k.sample), max(p.attempted, k.sample)
			}
			return inactive
		})
	}
}
