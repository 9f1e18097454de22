package storage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// compareBytes is the memory for this node's own samples while they are compared with a backfill.
	compareBytes = 32 << 20
	// backfillParts is the number of parts that are written in one step, during which other maintenance waits.
	backfillParts = 64
	// matcherBytes limits the total length of the values in a matcher that narrows a selection, and matcherValues their number,
	// except for metric names.
	matcherBytes  = 32 << 10
	matcherValues = 64
)

// Backfill stores the samples and windows that are missing here, and the samples that win over those here (series.Resolve). They
// bypass the log and the head, and are on disk when it returns without an error. After an error some of them may be, and the
// call can be repeated. Earlier deletions do not apply to them.
//
// Days that are due for downsampling are downsampled on the way in, except for series that still have raw samples in that time.
// On other days, windows are stored beside the raw samples and expire with them. A window is left out if it would reduce the
// resolution of samples here below what the retention prescribes.
//
// The series must be sorted by series.Compare, and their chunks by MinT. Backfill neither modifies nor keeps them.
//
// Unless leftOut is nil, it gets the counts of what is lost. It may be called several times for one series.
func (db *DB) Backfill(ctx context.Context, all []chunk.Series, leftOut func(series.Fingerprint, chunk.LeftOut)) (info ImportInfo, err error) {
	rules := importRules()
	rules.leftOut = leftOut
	b, err := db.newBackfill(&info, db.opts.Clock.Now(), rules)
	if err != nil {
		return info, err
	}
	if err := b.run(ctx, all); err != nil {
		return info, fmt.Errorf("backfill: %w", err)
	}
	return info, nil
}

// period is a day or month whose backfilled samples go into one part.
type period struct {
	start, end int64 // in ms; end is exclusive
	width      int64 // of its windows; 0 if it is not due for downsampling
}

// periodOf returns the period that contains t. Like maintenance, it does not let a clock on trial downsample a day that had raw
// samples before.
func (f *downsamplePolicy) periodOf(t int64, months map[int64]month) period {
	start := floor(t, dayMillis)
	p := period{start: start, end: start + dayMillis}
	if len(f.tiers) == 0 || p.end > f.passed || f.onTrial && f.raw[start].guarded {
		return p
	}
	m := months[monthOf(t)]
	p.width = f.dayJob(start, m).width
	if monthEnd(t) <= f.passed && (!f.onTrial || !m.guarded) {
		p.start, p.end = monthOf(t), monthEnd(t)
	}
	return p
}

// backfillRules are the differences between Backfill, Receive and Mend.
type backfillRules struct {
	cause changes.Cause
	// within has the times that are stored.
	within series.Span
	// keepRaw stores raw samples as they are, even on days that are due for downsampling.
	keepRaw bool
	// maxWidth is the width up to which windows are stored beside finer samples, even if the retention does not prescribe it.
	maxWidth int64
	// take is called for the memory of this node's own samples. It may be nil.
	take func(bytes int64) error
	// leftOut is the argument of Backfill. It may be nil.
	leftOut func(series.Fingerprint, chunk.LeftOut)
}

// importRules returns the rules of Backfill.
func importRules() backfillRules { return backfillRules{cause: changes.Added, within: series.Always()} }

// backfill is a call of Backfill, or a batch of Receive or Mend, in progress.
type backfill struct {
	backfillRules

	db    *DB
	out   *importing
	limit int64 // compareBytes

	// The state of the DB at the start.
	policy downsamplePolicy
	months map[int64]month
	oldest int64 // in the head

	last    period // the result of the last lookup
	pending map[period][]chunk.Series
	bytes   int64 // of pending, beyond the caller's memory
	pieces  []chunk.Chunk
}

func (db *DB) newBackfill(info *ImportInfo, now time.Time, rules backfillRules) (*backfill, error) {
	if err := db.beginMaintenance(); err != nil {
		return nil, err
	}
	defer db.maintenance.Unlock()
	b := &backfill{
		backfillRules: rules, db: db, out: db.newImporting(info, rules.cause), limit: compareBytes, pending: map[period][]chunk.Series{},
		policy: db.downsampler.policy(nil, now.UnixMilli()), oldest: db.head.OldestSample(),
	}
	if len(b.policy.tiers) > 0 {
		b.months = b.policy.months(retainedOf(db.parts.snapshot()))
	}
	b.policy.raw, b.policy.retry, b.policy.imports = maps.Clone(b.policy.raw), nil, nil // Maintenance modifies them.
	return b, nil
}

func (b *backfill) run(ctx context.Context, all []chunk.Series) error {
	for _, s := range all {
		if err := b.add(ctx, s); err != nil {
			return err
		}
	}
	return b.store(ctx)
}

func (b *backfill) periodOf(t int64) period {
	if t < b.last.start || t >= b.last.end {
		b.last = b.policy.periodOf(t, b.months)
	}
	return b.last
}

// add divides a series among its periods. Cutting can multiply the size of sparse chunks, so it stores what is pending
// whenever that has reached importBytes.
func (b *backfill) add(ctx context.Context, s chunk.Series) (err error) {
	for _, c := range s.Chunks {
		if _, known := tierOf(c.Resolution()); c.Downsampled() && !known {
			return fmt.Errorf("%s has windows of %d ms, which is not a known width", s.Labels, c.Resolution())
		}
		if b.pieces, err = chunk.Cut(b.pieces[:0], c, func(t int64) int64 { return b.periodOf(t).end - 1 }); err != nil {
			return fmt.Errorf("cut a chunk of %s: %w", s.Labels, err)
		}
		for _, piece := range b.pieces {
			p := b.periodOf(piece.MinT)
			list := b.pending[p]
			if n := len(list); n == 0 || list[n-1].Fingerprint != s.Fingerprint || !bytes.Equal(list[n-1].Labels, s.Labels) {
				list = append(list, chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels})
				b.pending[p] = list
				b.bytes += 2 * int64(unsafe.Sizeof(s)) // Twice, since slices grow by doubling.
			}
			last := &list[len(list)-1]
			last.Chunks = append(last.Chunks, piece)
			if b.bytes += 2 * int64(unsafe.Sizeof(c)); len(b.pieces) > 1 {
				b.bytes += int64(len(piece.Data))
			}
		}
		if b.bytes >= importBytes {
			if err := b.store(ctx); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// store writes what is missing of the pending series, the newest period first.
func (b *backfill) store(ctx context.Context) error {
	for _, p := range slices.SortedFunc(maps.Keys(b.pending), func(x, y period) int { return cmp.Compare(y.start, x.start) }) {
		if err := b.compare(ctx, p, b.pending[p]); err != nil {
			return err
		}
		delete(b.pending, p)
		if len(b.out.parts) >= backfillParts {
			if err := b.out.write(ctx); err != nil {
				return err
			}
		}
	}
	b.bytes = 0
	return b.out.write(ctx)
}

// errTooMuch stops a selection that exceeds its memory.
var errTooMuch = errors.New("too many samples to compare at once")

// compare collects what is missing of the series of one period. It reads this node's samples of as many series at a time as fit
// into compareBytes, halving their number until they do.
func (b *backfill) compare(ctx context.Context, p period, list []chunk.Series) error {
	comparison := chunk.Comparison{Mint: b.within.Mint, Maxt: b.within.Maxt, MaxWidth: max(p.width, b.maxWidth)}
	defer func() { b.db.metrics.ignored.Add(float64(comparison.Ignored)) }()
	for _, s := range list { // The pieces of overlapping chunks are out of order.
		slices.SortStableFunc(s.Chunks, func(x, y chunk.Chunk) int { return cmp.Compare(x.MinT, y.MinT) })
	}
	for n, limit := len(list), b.limit; len(list) > 0; {
		n = min(n, len(list))
		own, used, err := b.own(ctx, p, list[:n], limit)
		if errors.Is(err, errTooMuch) {
			n /= 2
			continue
		}
		if err != nil {
			return err
		}
		for i, s := range list[:n] {
			list[i] = chunk.Series{} // A part may be built before the end of the list, and needs the memory.
			if err := b.collect(ctx, p, s, chunksOf(own, s), &comparison); err != nil {
				return err
			}
		}
		if list = list[n:]; n == 1 {
			limit = max(limit, 2*used) // So much is needed for any selection here.
		}
		if used <= limit/2 {
			n *= 2
		}
	}
	return b.out.finishAll(ctx)
}

// own selects at least this node's samples that share a window with those of the series, and returns the memory that this took.
// The limit does not apply to a single series.
func (b *backfill) own(ctx context.Context, p period, list []chunk.Series, limit int64) ([]chunk.Series, int64, error) {
	span, width := hull(list[0].Chunks), p.width
	for _, s := range list {
		h := hull(s.Chunks)
		span, width = chunk.Interval{MinT: min(span.MinT, h.MinT), MaxT: max(span.MaxT, h.MaxT)}, max(width, chunk.Coarsest(s.Chunks))
	}
	span = span.Widen(width)
	withHead := span.MaxT >= b.oldest
	if !withHead && len(b.db.parts.overlapping(span.MinT, span.MaxT)) == 0 {
		return nil, 0, nil
	}
	var used atomic.Int64
	sel := series.Selector{Mint: span.MinT, Maxt: span.MaxT, Matchers: matchersOf(list), Shards: &series.ShardSet{Bits: maxShardBits}, Bulk: true}
	sel.Take = func(bytes int64) error {
		if used.Add(bytes) > limit && len(list) > 1 {
			return errTooMuch
		}
		if b.take != nil {
			return b.take(bytes)
		}
		return ctx.Err()
	}
	for _, s := range list {
		sel.Shards.Add(s.Fingerprint.Shard(maxShardBits))
	}
	own, err := b.db.selectSeries(ctx, sel, withHead)
	return own, used.Load(), err
}

// matchersOf returns a matcher for each label that has few values in the series. Shards alone narrow a selection only if the
// series are adjacent by fingerprint, as in a restore. Those of a Prometheus block are adjacent by labels, so every request of an
// import would read all earlier ones.
func matchersOf(list []chunk.Series) (ms []*labels.Matcher) {
	for name := range list[0].Labels.All() {
		values := valuesOf(list, string(name))
		if len(values) == 1 {
			ms = append(ms, &labels.Matcher{Type: labels.MatchEqual, Name: string(name), Value: values[0]})
		} else if len(values) > 1 {
			for i, v := range values {
				values[i] = regexp.QuoteMeta(v)
			}
			if m, err := labels.NewMatcher(labels.MatchRegexp, string(name), strings.Join(values, "|")); err == nil { // It is optional.
				ms = append(ms, m)
			}
		}
	}
	return ms
}

// valuesOf returns the sorted values of a label, or nil if they are too many or a series lacks it.
func valuesOf(list []chunk.Series, name string) []string {
	seen, size := map[string]bool{}, 0
	for _, s := range list {
		value := s.Labels.Get(name)
		if seen[string(value)] {
			continue
		}
		seen[string(value)] = true
		if size += len(value); len(value) == 0 || size > matcherBytes || len(seen) > matcherValues && name != model.MetricNameLabel {
			return nil
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// chunksOf returns the chunks that a sorted list has of a series.
func chunksOf(list []chunk.Series, s chunk.Series) []chunk.Chunk {
	i, ok := slices.BinarySearchFunc(list, s, func(x, y chunk.Series) int {
		return series.Compare(x.Fingerprint, x.Labels, y.Fingerprint, y.Labels)
	})
	if !ok {
		return nil
	}
	return list[i].Chunks
}

// hull returns the time range of chunks, which are sorted by MinT. There must be at least one.
func hull(chunks []chunk.Chunk) chunk.Interval {
	h := chunk.Interval{MinT: chunks[0].MinT, MaxT: chunks[0].MaxT}
	for i := range chunks {
		h.MaxT = max(h.MaxT, chunks[i].MaxT)
	}
	return h
}

// collect adds what is missing of a series to the parts to be written.
func (b *backfill) collect(ctx context.Context, p period, s chunk.Series, own []chunk.Chunk, comparison *chunk.Comparison) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.Chunks, err = b.missing(s, own, comparison); err != nil {
		return fmt.Errorf("compare samples of %s: %w", s.Labels, err)
	}
	if !b.keepRaw {
		if s.Chunks, err = chunk.PackStarts(s.Chunks); err != nil {
			return fmt.Errorf("encode chunks of %s: %w", s.Labels, err)
		}
	}
	switch {
	case len(s.Chunks) == 0:
	case p.width == 0:
		err = b.out.add(ctx, s)
	default:
		err = b.addDue(ctx, p, s, own, &comparison.Ignored)
	}
	if err == nil && b.out.bytes >= importBytes {
		err = b.out.write(ctx)
	}
	return err
}

// missing returns the chunks that a series adds to this node's own, and reports the samples that are left out.
func (b *backfill) missing(s chunk.Series, own []chunk.Chunk, comparison *chunk.Comparison) (missing []chunk.Chunk, err error) {
	missing, comparison.LeftOut = s.Chunks, chunk.LeftOut{}
	if len(own) > 0 || b.within != series.Always() {
		missing, err = comparison.Missing(s.Chunks, own)
	}
	if err != nil || b.leftOut == nil {
		return missing, err
	}

	// The series may bring the window itself. A repeat then finds the same samples in both ways.
	among, err := chunk.DisplacedAmong(s.Chunks)
	if err != nil {
		return nil, err
	}
	replaced, err := chunk.ReplacedBy(s.Chunks, own)
	comparison.Displaced, comparison.Replaced = max(among, comparison.Displaced), max(replaced, comparison.Replaced)
	if comparison.LeftOut != (chunk.LeftOut{}) {
		b.leftOut(s.Fingerprint, comparison.LeftOut)
	}
	return missing, err
}

// addDue adds a series of a period that is due for downsampling.
func (b *backfill) addDue(ctx context.Context, p period, s chunk.Series, own []chunk.Chunk, ignored *int64) error {
	if interleaved(s.Chunks, own, p.width) {
		return b.addRaw(ctx, s)
	}

	if b.keepRaw {
		dense, others, err := splitDense(s.Chunks, p.width)
		if err != nil {
			return fmt.Errorf("import chunks of %s: %w", s.Labels, err)
		}
		s.Chunks = dense
		if err := b.addRaw(ctx, s); err != nil || len(others) == 0 {
			return err
		}
		s.Chunks = others
		ignored = new(int64) // Windows that overlap are those of two replicas, so nothing is lost.
	}

	tier, _ := tierOf(p.width)
	return b.out.addTo(ctx, keys.Part{Tier: tier, Start: p.start}, s, downsampleTo(p.width, ignored))
}

// interleaved reports whether raw samples of both lists may lie among each other in a window. Downsampling them apart would then
// give overlapping windows, of which only one is kept.
func interleaved(theirs, ours []chunk.Chunk, width int64) bool {
	if len(ours) == 0 {
		return false
	}
	if theirs = slices.DeleteFunc(slices.Clone(theirs), chunk.Chunk.Downsampled); len(theirs) == 0 {
		return false
	}
	span := hull(theirs)
	wide := span.Widen(width)
	before, after := false, false
	for _, c := range ours {
		if !c.Downsampled() && c.MinT <= wide.MaxT && c.MaxT >= wide.MinT {
			before, after = before || c.MinT <= span.MaxT, after || c.MaxT >= span.MinT
		}
	}
	return before && after
}

// addRaw adds a series of a month to the raw parts of its days.
func (b *backfill) addRaw(ctx context.Context, s chunk.Series) (err error) {
	var pieces []chunk.Chunk
	for _, c := range s.Chunks {
		if pieces, err = chunk.Cut(pieces, c, func(t int64) int64 { return floor(t, dayMillis) + dayMillis - 1 }); err != nil {
			return fmt.Errorf("cut a chunk of %s: %w", s.Labels, err)
		}
	}
	slices.SortStableFunc(pieces, func(x, y chunk.Chunk) int { return cmp.Compare(x.MinT, y.MinT) })
	s.Chunks = pieces
	return b.out.add(ctx, s)
}
