package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// A day whose samples have passed the retention is downsampled: rewritten with windows of some minutes in place of the samples in them.
// The new part replaces those of the day as that of a seal does, so that a crash leaves the day as it was or downsampled. When all days
// of a month (UTC) are downsampled they become one part. When a month passes the retention of its windows, it is downsampled to wider ones.
// Samples that are written for such a day later stay raw until no more arrive (see rawDay), and then take the same way.

const (
	// downsampleAfter is how long after the end of the retention a day is downsampled, so that samples that were on their way are in it.
	downsampleAfter = 24 * time.Hour
	// downsampleRetry is the delay after a failed attempt to downsample.
	downsampleRetry = 10 * time.Minute
	// downsampleBudget is how long one round of maintenance goes on downsampling, if many days are due.
	downsampleBudget = time.Second
	// downsampledShare is the most that windows take of the size of raw samples, for an estimate of the space needed.
	downsampledShare = 2
)

// downsampler rewrites old days with windows in place of samples, and merges them into months.
type downsampler struct {
	db *DB

	retryAt map[int64]int64 // time of the next attempt after a failure, by the start of the day or month
}

// Tier is how long old samples are kept as windows of some width.
type Tier struct {
	// Width of the windows: 5 or 15 minutes, or an hour.
	Width time.Duration
	// Retention is the age at which they become those of the next tier, or are dropped. 0 deletes the windows that exist.
	Retention time.Duration
}

// widths are those of windows, by their tier in keys, in milliseconds.
var widths = map[keys.Tier]int64{
	keys.M5: (5 * time.Minute).Milliseconds(), keys.M15: (15 * time.Minute).Milliseconds(), keys.H1: time.Hour.Milliseconds(),
}

func tierOf(width int64) (keys.Tier, bool) {
	for tier, w := range widths {
		if w == width {
			return tier, true
		}
	}
	return 0, false
}

// downsamplePolicy decides what is due for downsampling at one moment, and to which width.
type downsamplePolicy struct {
	tiers []Tier
	now   int64 // ms
	// unproven is how far now is ahead of the time that has certainly been reached.
	unproven int64
	// Days that end by passed are downsampled for their age, and those that end by before to free space.
	before, passed int64
	retry          map[int64]int64 // time of the next attempt after a failure, by the start of the day or month
	raw            rawDays
	imports        importBursts
	onTrial        bool // the clock is not trusted yet
}

// downsampleJob is a time range whose parts become one with windows.
type downsampleJob struct {
	start, end int64 // of whole days, in ms
	width      int64
	samples    bool // there are samples, not only windows
}

// widthAt returns the width of windows of which the last sample was made at a time.
func (f *downsamplePolicy) widthAt(end int64) int64 {
	for _, t := range f.tiers {
		if f.now-f.unproven-end <= (t.Retention + downsampleAfter).Milliseconds() {
			return t.Width.Milliseconds()
		}
	}
	return f.tiers[len(f.tiers)-1].Width.Milliseconds()
}

// waits reports whether the raw samples of a day must stay raw for now, however old they are.
func (f *downsamplePolicy) waits(start int64) bool {
	d := f.raw[start]
	return d.arriving(f.now) || f.onTrial && d.guarded
}

// month is a month as seen by next.
type month struct {
	parts          int
	bytes, largest int64 // of all parts, and of the largest one
	width          int64 // of its widest windows
	busy           bool  // it has raw samples, has just received some, or is being imported
	guarded        bool  // one of its days is
}

// months describes the months that have samples, by their start.
func (f *downsamplePolicy) months(parts []retained) map[int64]month {
	months := map[int64]month{}
	for _, p := range parts {
		if p.overflow {
			continue
		}
		m := months[monthOf(p.start)]
		m.parts, m.width, m.busy = m.parts+1, max(m.width, p.width), m.busy || p.width == 0
		m.bytes, m.largest = m.bytes+p.bytes, max(m.largest, p.bytes)
		months[monthOf(p.start)] = m
	}
	for start, d := range f.raw {
		m := months[monthOf(start)]
		m.busy, m.guarded = true, m.guarded || d.guarded
		months[monthOf(start)] = m
	}
	for start := range f.imports {
		if m := months[monthOf(start)]; f.imports.arriving(start, f.now) && !mergeDuringImport(m.parts, m.bytes, m.largest) {
			m.busy = true
			months[monthOf(start)] = m
		}
	}
	return months
}

// dayJob returns the job for a day of a month. The month will get the widest windows of its days, so a clock on trial only
// decides the width for a month that had no samples.
func (f *downsamplePolicy) dayJob(start int64, m month) downsampleJob {
	width := f.widthAt(monthEnd(start))
	if f.onTrial && (m.width > 0 || m.guarded) {
		width = f.tiers[0].Width.Milliseconds()
	}
	return downsampleJob{start, start + dayMillis, max(width, m.width), true}
}

// next returns what to downsample next: a day with raw samples, the oldest first, else the oldest month that has only windows, if it
// has several parts or windows that are too narrow by now.
func (f *downsamplePolicy) next(parts []retained) (job downsampleJob, ok bool) {
	if len(f.tiers) == 0 {
		return downsampleJob{}, false
	}
	months, folded := f.months(parts), map[int64]bool{}
	for _, p := range parts {
		if p.width > 0 {
			folded[floor(p.start, dayMillis)] = true
		}
	}
	aged := func(start int64) bool { return start+dayMillis <= f.passed && !f.waits(start) }
	for _, p := range parts {
		start := floor(p.start, dayMillis)
		forSpace := start+dayMillis <= f.before && !folded[start]
		if p.width == 0 && (forSpace || aged(start)) && f.retry[start] <= f.now {
			return f.dayJob(start, months[monthOf(start)]), true
		}
	}
	for _, start := range slices.Sorted(maps.Keys(f.raw)) {
		if f.raw[start].inHead && aged(start) && f.retry[start] <= f.now {
			return f.dayJob(start, months[monthOf(start)]), true
		}
	}
	if f.onTrial {
		return downsampleJob{}, false
	}
	for _, p := range parts {
		start := monthOf(p.start)
		m, end := months[start], monthEnd(start)
		width := max(m.width, f.widthAt(end))
		if !m.busy && (m.parts > 1 || width > m.width) && end <= f.passed && f.retry[start] <= f.now {
			return downsampleJob{start, end, width, false}, true
		}
	}
	return downsampleJob{}, false
}

// monthOf returns the start of the month (UTC) that has t.
func monthOf(t int64) int64 {
	y, m, _ := time.UnixMilli(t).UTC().Date()
	return time.Date(y, m, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
}

// monthEnd returns the end of the month (UTC) that has t.
func monthEnd(t int64) int64 { return time.UnixMilli(monthOf(t)).UTC().AddDate(0, 1, 0).UnixMilli() }

// Folding returns times such that of a day that ends in one, some replicas may have been downsampled and others not, if all have the
// same options: clocks differ a little, and a node may have been away.
func (db *DB) Folding(now time.Time) series.Span {
	r := db.retention.Load()
	if len(r.keeps()) == 0 {
		return series.Span{Maxt: -1}
	}
	due := now.Add(-r.Raw - downsampleAfter)
	return series.Span{Mint: due.Add(-12 * time.Hour).UnixMilli(), Maxt: due.Add(time.Hour).UnixMilli()}
}

// policy returns what may be downsampled now. If the parts take too much space that is any sealed day.
func (d *downsampler) policy(parts []retained, now int64) downsamplePolicy {
	policy := d.trustingPolicy(parts, now)
	policy.unproven, policy.onTrial = now-d.db.opts.Clock.Reached(time.UnixMilli(now)).UnixMilli(), d.db.clockWatch.onTrial()

	// The days that a jump makes look old are only guarded once observe has seen it.
	if jumps, _ := d.db.opts.Clock.Jumps(); jumps != d.db.clockWatch.jumps {
		policy.passed = math.MinInt64
	}
	if policy.passed != math.MinInt64 {
		policy.passed -= policy.unproven
	}
	return policy
}

// trustingPolicy is policy for a time that is known to be right.
func (d *downsampler) trustingPolicy(parts []retained, now int64) downsamplePolicy {
	r := d.db.retention.Load()
	policy := downsamplePolicy{
		tiers: r.keeps(), now: now, before: math.MinInt64, passed: now - (r.Raw + downsampleAfter).Milliseconds(),
		retry: d.retryAt, raw: d.db.arrivals.raw, imports: d.db.arrivals.imports,
	}
	if oversize(parts, r.Bytes) > 0 {
		policy.before = now - d.db.opts.SealAfter.Milliseconds()
	}
	return policy
}

// runDue downsamples days and months that are due, until downsampleBudget is used up or one fails.
func (d *downsampler) runDue(ctx context.Context, now func() time.Time) error {
	for begin := time.Now(); ; {
		parts := retainedOf(d.db.parts.snapshot())
		policy := d.policy(parts, now().UnixMilli())
		job, ok := policy.next(parts)
		if !ok {
			break
		}

		if err := d.flushAndDownsample(ctx, job, now); err != nil {
			if ctx.Err() == nil && !restartable(err) {
				d.retryAt[job.start] = now().Add(downsampleRetry).UnixMilli()
			}
			return err
		}
		delete(d.retryAt, job.start)

		// Above the size limit, retention decides in each round how more space is freed.
		if time.Since(begin) >= downsampleBudget || oversize(parts, d.db.retention.Load().Bytes) > 0 {
			break
		}
	}
	return nil
}

// flushAndDownsample downsamples a day including its samples in the head, or a month.
func (d *downsampler) flushAndDownsample(ctx context.Context, job downsampleJob, now func() time.Time) error {
	if d.db.arrivals.raw[job.start].inHead {
		if err := d.db.flusher.flush(ctx, d.db.endedBefore(now())); err != nil {
			return fmt.Errorf("flush before downsampling: %w", err)
		}
		d.db.observe(now())
	}

	if err := d.downsample(ctx, job); err != nil {
		return err
	}

	if raw, ok := d.db.arrivals.raw[job.start]; ok {
		d.db.arrivals.raw[job.start] = rawDay{last: raw.last} // Further samples begin a new wait.
	}
	d.db.observe(now())
	return nil
}

// rebuildDays rewrites one part whose windows of a day are corrupt, if there is any.
func (d *downsampler) rebuildDays(ctx context.Context, now time.Time) error {
	for _, p := range d.db.parts.snapshot() {
		name := p.Meta().Part
		if !p.daysCorrupt.Load() || now.UnixMilli() < d.retryAt[name.Start] {
			continue
		}

		job := rewriteJob{inputs: []*part{p}, as: name, spare: d.db.reserve()}
		err := d.db.rewriter.room(job.inputs, job.spare)
		if err == nil {
			_, err = d.db.rewriter.rewrite(ctx, job)
		}
		if err != nil {
			d.retryAt[name.Start] = now.Add(downsampleRetry).UnixMilli()
			return fmt.Errorf("rebuild the daily windows of part %s: %w", name, err)
		}
		return d.db.rewriter.dropInputs(ctx)
	}
	return nil
}

// Downsample downsamples all days and months that are due, including their samples in the head. It trusts the clock, and does not
// wait for more samples.
func (db *DB) Downsample(ctx context.Context) error {
	now := db.opts.Clock.Now()
	if err := db.flushDueDays(ctx, now); err != nil {
		return err
	}

	var errs []error // An error in one day must not stop the others.
	skipped, done := map[int64]int64{}, map[downsampleJob]bool{}
	for ctx.Err() == nil {
		var job downsampleJob
		var due bool
		err := db.withRewriting(ctx, func() error {
			parts := retainedOf(db.parts.snapshot())
			f := db.downsampler.trustingPolicy(parts, now.UnixMilli())
			f.retry, f.raw, f.imports = skipped, nil, nil
			job, due = f.next(parts)
			if !due {
				return nil
			}
			if done[job] { // Its parts have arrived since. Following an import would never end.
				skipped[job.start] = math.MaxInt64
				return nil
			}

			takesAll := len(db.partsFrom(job.start, job.end)) < block.MaxReplaces
			err := db.downsampler.downsample(ctx, job)
			done[job] = err == nil && takesAll
			return err
		})
		if err != nil {
			errs = append(errs, err)
			skipped[job.start] = math.MaxInt64
		}
		if !due {
			return errors.Join(errs...)
		}
	}
	return ctx.Err()
}

// flushDueDays flushes the head if it has samples of days that are due for downsampling.
func (db *DB) flushDueDays(ctx context.Context, now time.Time) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()

	f := db.downsampler.trustingPolicy(nil, now.UnixMilli())
	if len(f.tiers) == 0 || floor(db.head.OldestSample(), dayMillis) > f.passed-dayMillis {
		return nil
	}
	if err := db.flusher.flush(ctx, db.endedBefore(now)); err != nil {
		return fmt.Errorf("flush before downsampling: %w", err)
	}
	return nil
}

// downsample replaces the parts of a day or month by one with windows.
func (d *downsampler) downsample(ctx context.Context, job downsampleJob) error {
	begin := time.Now()
	info := SealInfo{Day: time.UnixMilli(job.start).UTC().Format(time.DateOnly)}

	// Estimate the size of the result, and find the times in which samples may become wider windows.
	old := d.db.partsFrom(job.start, job.end)
	width, need := int64(0), int64(storeMargin)
	changed := series.Span{Mint: job.start, Maxt: job.end - 1}
	for _, p := range old {
		m := p.Meta()
		info.BytesIn += p.bytes()
		if widths[m.Part.Tier] != job.width { // The part of a whole month begins on its first day.
			changed.Maxt = max(changed.Maxt, m.MaxT)
		}
		width = max(width, widths[m.Part.Tier])
		if m.Part.Tier == keys.Raw {
			need += m.Bytes / downsampledShare
		} else {
			need += p.bytes()
		}
	}

	tier, ok := tierOf(job.width)
	if !ok {
		return fmt.Errorf("fold %s: windows of %d ms are not known", info.Day, job.width)
	}

	// This frees space, so it may use the reserve.
	err := d.db.room(need)
	if err == nil {
		err = d.db.format.add(withWindows)
	}

	// A merge of windows that keep their width changes no result of a query.
	var rewritten []series.Span
	if job.samples || job.width != width {
		rewritten = append(rewritten, changed)
	}

	var folded *part
	if err == nil {
		folded, err = d.db.rewriter.rewrite(ctx, rewriteJob{
			inputs: old, as: keys.Part{Tier: tier, Start: job.start}, spare: storeMargin,
			finish: countingGivenUp(downsampleTo(job.width, &info.Ignored), job.width, &info.Displaced), changed: rewritten,
		})
	}
	if err != nil {
		return fmt.Errorf("fold %s: %w", info.Day, err)
	}
	d.db.sealer.restartWaits(job.start, job.end)

	info.Parts, info.Duration = len(old), time.Since(begin)
	if folded != nil {
		m := folded.Meta()
		info.Series, info.Samples, info.BytesOut = m.Series, m.Samples, folded.bytes()
	}
	d.db.changes.Add(rewritten...)
	d.db.metrics.folded(info)
	if f := d.db.opts.Events.Folded; f != nil {
		f(info)
	}
	return d.db.rewriter.dropInputs(ctx)
}

// downsampleTo is condense for windows of a width. It adds the number of samples that it leaves out to ignored.
func downsampleTo(width int64, ignored *int64) finisher {
	return func(s chunk.Series) (out, days []chunk.Chunk, err error) {
		chunks, err := chunk.Compact(make([]chunk.Chunk, 0, len(s.Chunks)), s.Chunks)
		if err == nil && s.Labels.IsDelta() {
			chunks, err = chunk.SumHistograms(chunks, width)
		}
		if err != nil {
			return nil, nil, err
		}
		if out, days, err = chunk.DownsampleTwice(chunks, width, dayMillis); err != nil {
			return nil, nil, err
		}
		n, err := ignoredSamples(chunks, out)
		if err != nil {
			return nil, nil, err
		}
		atomic.AddInt64(ignored, n)
		if out, err = chunk.WidenHistograms(out, width); err != nil {
			return nil, nil, err
		}
		if days, err = chunk.WidenHistograms(days, dayMillis); err != nil {
			return nil, nil, err
		}
		if s.Labels.IsDelta() {
			chunk.DropWindowStarts(out)
			chunk.DropWindowStarts(days)
		}
		omitWidths(out, width)
		omitWidths(days, width)
		out, err = chunk.Recode(make([]chunk.Chunk, 0, len(out)), out) // Few samples that were kept, from many days.
		return out, days, err
	}
}
