package otlp

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// overlaps detects series that several processes write. Each process sends its own start time, so the start time of such a
// series keeps going back, although the data points are newer than both. After a restart it only goes forward, and a late
// data point of the old process is older than the new start time. Series of deltas share the table, for the collisions between
// requests (collisions.go).
//
// The table has a fixed size. Of the series that map to one slot, the one with the highest hash is watched. The hashes change
// with each period of ten minutes, so every series gets a turn. Concurrent requests may lose an update, which only delays the
// warning. The zero value is ready.
type overlaps struct {
	slots  [1 << 14]watched
	logged atomic.Int64 // time of the last warning, in Unix seconds
}

// watched is the state of one series.
type watched struct {
	owner     atomic.Uint64 // the period, followed by ownerBits of the series' hash
	start     atomic.Int64  // the last start time; for deltas see overwrites
	reversals atomic.Int64  // how often it went back
}

const (
	ownerBits = 40
	// minReversals is how often a start time must go back in a period. Once may be a clock that was set.
	minReversals = 2
	// overlapLogInterval is the minimum time between two warnings.
	overlapLogInterval = time.Minute
)

// slot returns the state of the series with a hash, or nil if it is not watched. fresh says that the state was another's.
func (o *overlaps) slot(id, writer, period uint64) (_ *watched, fresh bool) {
	hash := (id ^ writer ^ period*0x9e3779b97f4a7c15) * 0xff51afd7ed558ccd
	w := &o.slots[(hash>>ownerBits)%uint64(len(o.slots))]
	me := period<<ownerBits | hash&(1<<ownerBits-1)
	switch owner := w.owner.Load(); {
	case owner == me:
		return w, false
	case owner < me || owner>>ownerBits != me>>ownerBits:
		w.owner.Store(me)
		return w, true
	}
	return nil, false
}

// overwrites records a delta with the hash of its content, unless a newer one is recorded. It reports whether the recorded one had
// the same timestamp, but was different. A retry is not.
func (w *watched) overwrites(t int64, content uint64, fresh bool) bool {
	const timeBits = 1<<40 - 1 // Both share a word, so that concurrent requests never mix them.
	mine := int64(content&^timeBits) | t&timeBits

	// Requests may have several deltas of a series, of which the newest are then compared.
	if !fresh && mine&timeBits < w.start.Load()&timeBits {
		return false
	}
	last := w.start.Swap(mine)
	return !fresh && last != mine && last&timeBits == mine&timeBits
}

// observe records a data point, and reports whether its start time has gone back repeatedly.
func (o *overlaps) observe(p *point, writer, period uint64) bool {
	w, fresh := o.slot(p.identity, writer, period)
	if fresh {
		w.start.Store(p.st)
		w.reversals.Store(0)
	}
	if w == nil || fresh {
		return false
	}
	last := w.start.Load()
	if p.st == last || p.t <= last {
		return false
	}
	w.start.Store(p.st)
	return p.st < last && w.reversals.Add(1) >= minReversals
}

// watch checks the start time of the current data point, before its runs are added.
func (d *decoder) watch(m *metric, p *point) {
	if m.delta || p.st == 0 || m.kind == gauge || !d.overlaps.observe(p, d.writer, d.period) {
		return
	}
	d.overlapping++
	if d.overlapping == 1 {
		d.overlappingRun, d.overlappingPoint = len(d.batch.Runs), int32(d.points)
	}
}

// logOverlap warns of a series in the request whose deltas collide or whose start time alternates, unless there was a warning
// recently.
func (d *decoder) logOverlap(logger *slog.Logger, now time.Time) {
	run := d.collidingRun
	if d.collisions == 0 {
		run = d.overlappingRun
		if d.overlapping == 0 || run == len(d.batch.Runs) || d.sources[run].point != d.overlappingPoint {
			return // There is none, or its data point was rejected.
		}
	}

	last := d.overlaps.logged.Load()
	if now.Sub(time.Unix(last, 0)).Abs() < overlapLogInterval {
		return
	}
	pairs, err := d.AppendPairs(nil, run)
	if err != nil || !d.overlaps.logged.CompareAndSwap(last, now.Unix()) {
		return
	}

	if d.collisions > 0 {
		logger.Warn("Two OTLP deltas of a series end in the same millisecond, so one of them is lost. "+
			"If several processes write it, give each its own service.instance.id. "+
			"For the Collector's StatsD receiver, set enable_ip_only_aggregation, or ignore_host if several hosts send", "series", identityFirst(pairs))
		return
	}
	logger.Warn("The start time of an OTLP series alternates, so several processes probably write it and its rates are wrong. "+
		"Give each process its own service.instance.id", "series", identityFirst(pairs))
}

// identityFirst formats the labels of a series. Name, job and instance come first, since a long list is cut off.
func identityFirst(pairs []series.Pair) string {
	order := func(p series.Pair) int {
		return -slices.Index([]string{model.InstanceLabel, model.JobLabel, model.MetricNameLabel}, string(p.Name))
	}
	slices.SortStableFunc(pairs, func(a, b series.Pair) int { return order(a) - order(b) })
	return strings.TrimPrefix(ingest.Describe(pairs), "series ")
}
