package push

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/ingest"
)

// A push that must be parsed in full costs many times as much as one that is like the last. After a start or a change of owners,
// all pushes are such. If thousands ran at once, gossip and replication would starve, all of them would fail, and the next ones
// would be just as expensive. So they take turns, and each one that gets through makes its group cheap.

const (
	// parseBytesPerCore limits the total size of the pushes that are being parsed and stored.
	parseBytesPerCore = 1 << 20
	// parseWait is the longest wait for a turn. Flink's reporter has given up by then.
	parseWait = 10 * time.Second
)

type parseGate struct {
	bytes *semaphore.Weighted
	// maxWeight lets small pushes pass beside a huge one.
	maxWeight int64
	waiting   atomic.Int64
}

func newParseGate() parseGate {
	capacity := parseBytesPerCore * int64(runtime.GOMAXPROCS(0))
	return parseGate{bytes: semaphore.NewWeighted(capacity), maxWeight: capacity / 4}
}

// parseTicket is the place of one push at the gate.
type parseTicket struct {
	gate    *parseGate
	weight  int64
	entered bool
}

func (g *parseGate) ticket(bodyBytes int) parseTicket {
	return parseTicket{gate: g, weight: min(int64(bodyBytes), g.maxWeight)}
}

// enter waits for a turn, unless the push has one.
func (t *parseTicket) enter(ctx context.Context) error {
	if t.entered {
		return nil
	}

	t.gate.waiting.Add(1)
	defer t.gate.waiting.Add(-1)

	ctx, cancel := context.WithTimeout(ctx, parseWait)
	defer cancel()
	if t.gate.bytes.Acquire(ctx, t.weight) != nil {
		return ingest.Errorf(ingest.Overloaded, "too many pushes of new or changed groups are waiting")
	}
	t.entered = true
	return nil
}

// leave ends the turn, if there is one.
func (t *parseTicket) leave() {
	if t.entered {
		t.gate.bytes.Release(t.weight)
	}
}
