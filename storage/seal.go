package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/keys"
)

const dayMillis = int64(24 * time.Hour / time.Millisecond)

const (
	// overlayShare and overlayParts decide when a day's overlay is large: if it has at least 1/overlayShare of the size of
	// the day, or more than overlayParts parts. A small overlay waits longer, since merging it rewrites the whole day.
	overlayShare = 8
	overlayParts = 32
	// manyWait and fewWait are how long a day waits after it got a second part, so that samples that arrive late together
	// are merged together.
	manyWait = time.Hour
	fewWait  = 6 * time.Hour
	// sealRetry is the delay after a failed attempt to seal a day.
	sealRetry = 10 * time.Minute
)

// sealer merges the parts of a day into one, so that queries of the day read one index and each sample once.
type sealer struct {
	db *DB

	waits map[int64]dayWait // of the days with several parts, by their start
}

// day is a day as seen by sealable.
type day struct {
	start          int64 // ms
	parts          int
	bytes, largest int64 // of all parts, and of the largest one
	wait           dayWait
	width          int64 // of its widest windows, in ms; 0 if it has none
	importing      bool  // imports for it keep arriving
}

// dayWait is the state of a day with more than one part.
type dayWait struct {
	since int64 // when the second part was first seen
	retry int64 // time of the next attempt
}

// sealable returns the oldest day that should be sealed: it ended more than after ago, and its parts have waited long enough
// or are too many. days must be sorted from oldest to newest.
func sealable(days []day, now, after int64) (d day, ok bool) {
	for _, d := range days {
		if d.parts < 2 || now < d.start+dayMillis+after || now < d.wait.retry {
			continue
		}
		if d.importing && !mergeDuringImport(d.parts, d.bytes, d.largest) {
			continue
		}
		wait := fewWait
		if (d.bytes-d.largest)*overlayShare >= d.largest {
			wait = manyWait
		}
		if d.parts > overlayParts || now-d.wait.since >= wait.Milliseconds() {
			return d, true
		}
	}
	return day{}, false
}

// days returns the days that have parts, the oldest first, and starts the wait of those with several parts.
func (s *sealer) days(now int64) []day {
	var days []day
	waits := map[int64]dayWait{}
	parts := s.db.parts.snapshot()
	for i, p := range parts {
		if isOverflow(parts, i) {
			continue
		}
		m := p.Meta()
		start := floor(m.Part.Start, dayMillis)
		if n := len(days); n == 0 || days[n-1].start != start {
			days = append(days, day{start: start, importing: s.db.arrivals.imports.arriving(start, now)})
		}
		d := &days[len(days)-1]
		d.width = max(d.width, widths[m.Part.Tier])
		d.parts++
		d.bytes, d.largest = d.bytes+m.Bytes, max(d.largest, m.Bytes)
		if d.parts == 2 {
			wait, known := s.waits[start]
			if !known {
				wait.since = now
			}
			d.wait, waits[start] = wait, wait
		}
	}
	s.waits = waits
	return days
}

// runDue seals one day, if one is due.
func (s *sealer) runDue(ctx context.Context, now int64) error {
	// Merging a day that has windows downsamples its raw samples, so it must wait as long as they do.
	policy := s.db.downsampler.policy(nil, now)
	days := slices.DeleteFunc(s.days(now), func(d day) bool { return d.width > 0 && policy.waits(d.start) })

	after := s.db.opts.SealAfter.Milliseconds()
	if d, ok := sealable(days, now, after); ok {
		return s.retryLater(ctx, d.start, now, s.mergeDay(ctx, d))
	}

	// A day that can't be sealed yet is the one that queries read most, so many imported parts are merged among themselves.
	for _, d := range days {
		isRecent := d.width == 0 && now < d.start+dayMillis+after
		if !isRecent || d.parts <= overlayParts || now < d.wait.retry {
			continue
		}

		imported := slices.DeleteFunc(s.db.partsFrom(d.start, d.start+dayMillis), (*part).flushed)
		bytes, largest := int64(0), int64(0)
		for _, p := range imported {
			bytes, largest = bytes+p.bytes(), max(largest, p.bytes())
		}
		if len(imported) > overlayParts && (!d.importing || mergeDuringImport(len(imported), bytes, largest)) {
			return s.retryLater(ctx, d.start, now, s.sealParts(ctx, d.start, imported))
		}
	}
	return nil
}

// retryLater returns the result of sealing a day, and delays the next attempt if that has failed.
func (s *sealer) retryLater(ctx context.Context, start, now int64, err error) error {
	if err != nil && ctx.Err() == nil && !restartable(err) {
		w := s.waits[start]
		w.retry = now + sealRetry.Milliseconds()
		s.waits[start] = w
	}
	return err
}

// Seal seals every day that has ended, including its samples in the head.
func (db *DB) Seal(ctx context.Context) error {
	now := db.opts.Clock.Now().UnixMilli()
	today := floor(now, dayMillis)
	var days []day
	err := db.withRewriting(ctx, func() error {
		if db.head.OldestSample() < today {
			if err := db.flusher.flush(ctx, today); err != nil {
				return fmt.Errorf("flush before seal: %w", err)
			}
		}
		days = db.sealer.days(now)
		return nil
	})
	if err != nil {
		return err
	}

	var errs []error // An error in one day must not stop the others.
	for _, d := range days {
		if err := ctx.Err(); err != nil {
			return err
		}
		if d.parts > 1 && d.start < today {
			errs = append(errs, db.withRewriting(ctx, func() error { return db.sealer.sealDay(ctx, d.start) }))
		}
	}
	return errors.Join(errs...)
}

// sealDay merges the parts that a day has now, if they are still several.
func (s *sealer) sealDay(ctx context.Context, start int64) error {
	for _, d := range s.days(s.db.opts.Clock.Now().UnixMilli()) {
		if d.start == start && d.parts > 1 {
			return s.mergeDay(ctx, d)
		}
	}
	return nil
}

// mergeDay merges the parts of a day: a day that was folded stays so.
func (s *sealer) mergeDay(ctx context.Context, d day) error {
	if d.width > 0 {
		return s.db.downsampler.downsample(ctx, downsampleJob{d.start, d.start + dayMillis, d.width, true})
	}
	return s.sealParts(ctx, d.start, s.db.partsFrom(d.start, d.start+dayMillis))
}

// sealParts merges raw parts of a day into one.
func (s *sealer) sealParts(ctx context.Context, start int64, old []*part) error {
	begin := time.Now()
	info := SealInfo{Day: time.UnixMilli(start).UTC().Format(time.DateOnly)}
	for _, p := range old {
		info.BytesIn += p.Meta().Bytes
	}

	// The reserve is for flushes and checkpoints, and sealing can wait.
	err := s.db.rewriter.room(old, s.db.reserve())
	var sealed *part
	if err == nil {
		sealed, err = s.db.rewriter.rewrite(ctx, rewriteJob{inputs: old, as: keys.Part{Tier: keys.Raw, Start: start}, spare: s.db.reserve()})
	}
	if err != nil {
		return fmt.Errorf("seal %s: %w", info.Day, err)
	}
	s.restartWaits(start, start+dayMillis)

	info.Parts, info.Duration = len(old), time.Since(begin)
	if sealed != nil {
		m := sealed.Meta()
		info.Series, info.Samples, info.BytesOut = m.Series, m.Samples, m.Bytes
	}
	s.db.metrics.sealed(info)
	if f := s.db.opts.Events.Sealed; f != nil {
		f(info)
	}
	return s.db.rewriter.dropInputs(ctx)
}

// restartWaits notes that the parts of a day or month have been merged, so that later ones wait for their own merge from the start.
func (s *sealer) restartWaits(start, end int64) {
	delete(s.waits, start)
	s.db.arrivals.imports.merged(start, end)
}

// partsFrom returns the parts that start in a range, as many as one can replace.
func (db *DB) partsFrom(start, end int64) (parts []*part) {
	for _, p := range db.parts.snapshot() {
		if at := p.Meta().Part.Start; start <= at && at < end && len(parts) < block.MaxReplaces {
			parts = append(parts, p)
		}
	}
	return parts
}
