package scrape

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// memory divides the node's memory among scrapes. A scrape takes memory from received, then a turn of the Scraper, then
// memory from parsed. Since all do so in this order, one of them can always continue.
type memory struct {
	maxBody   int64 // of a response, both as received and decompressed
	maxReader int64 // of the series and metadata of one target
	maxKept   int64 // of those of all targets

	received budget // responses as they arrive
	parsed   budget // decompressed responses, and their series while they are parsed
	kept     atomic.Int64
}

// smallReader is the memory that a target may use however much the others do.
const smallReader = 1 << 20

var errMemory = errors.New("the target needs too much memory")

func newMemory(total int64, waits prometheus.Counter) *memory {
	m := &memory{maxBody: total / 16, maxReader: total / 16 * 3, maxKept: total / 2}
	m.received.limit, m.received.waits = total/32, waits
	m.parsed.limit, m.parsed.waits = total/32, waits
	return m
}

// bodyLimit returns the size at which a response of t is too large.
func (m *memory) bodyLimit(t *job.Target) int64 {
	if limit := int64(t.Config.BodySizeLimit); limit > 0 {
		return min(limit, m.maxBody)
	}
	return m.maxBody
}

// tooLarge returns the error for a response of t that has reached its limit.
func (m *memory) tooLarge(t *job.Target) error {
	if m.bodyLimit(t) == int64(t.Config.BodySizeLimit) {
		return errBodySize
	}
	return fmt.Errorf("%w: its response is larger than %s, a sixteenth of the node's memory (GOMEMLIMIT)", errMemory, mebibytes(m.maxBody))
}

// readerLimit returns the limit for the exposition.Reader of a loop, which adds to the reservation r.
func (m *memory) readerLimit(ctx context.Context, l *loop, r *reservation) func(int) error {
	text := r.bytes
	return func(bytes int) error {
		switch n := int64(bytes); {
		case n > m.maxReader:
			return fmt.Errorf("%w: its series need more than %s, the limit for one target with this node's memory (GOMEMLIMIT)",
				errMemory, mebibytes(m.maxReader))
		case n > smallReader && m.kept.Load()-l.kept+n > m.maxKept:
			return fmt.Errorf("%w: the series of all targets need more than %s, half of the node's memory (GOMEMLIMIT)",
				errMemory, mebibytes(m.maxKept))
		default:
			return r.grow(ctx, text+n)
		}
	}
}

// keep records the memory that a loop keeps between scrapes.
func (m *memory) keep(l *loop, bytes int) {
	if n := int64(bytes); n != l.kept {
		m.kept.Add(n - l.kept)
		l.kept = n
	}
}

func mebibytes(n int64) string { return fmt.Sprintf("%.4g MiB", float64(n)/(1<<20)) }
