package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"unsafe"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Select returns the matching series with their chunks that overlap the time range, without deleted and expired samples.
// Chunks may have samples outside of the range. The whole result is in memory, encoded; sel.Take limits it.
func (db *DB) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	found, err := db.selectSeries(ctx, sel, true)
	if err != nil {
		return nil, err
	}
	return chunk.SetOf(found), nil
}

// selectSeries is Select. It reads only parts unless withHead is set.
func (db *DB) selectSeries(ctx context.Context, sel series.Selector, withHead bool) ([]chunk.Series, error) {
	if err := db.beginRead(); err != nil {
		return nil, err
	}
	defer db.reading.RUnlock()
	labelsOnly, limit := sel.SkipChunks, sel.Limit
	// All tombstones: chunks extend beyond the range, and a caller that joins the results of several ranges reads all their
	// samples.
	stones := db.deletes.all()
	if len(overlapping(stones, sel.Mint, sel.Maxt)) > 0 {
		sel.SkipChunks = false // Only the samples tell whether a series is deleted in the range.
	}
	if sel.SkipChunks {
		stones = nil
	} else {
		// With a limit, head and parts could each return other series, which would then lack samples.
		sel.Limit = 0
	}
	runs, err := db.selectRuns(ctx, sel, stones, withHead)
	for attempt := 1; errors.Is(err, errPartReplaced); attempt++ {
		if attempt == maxSummaryAttempts {
			sel.Summaries = series.Summaries{}
		}
		runs, err = db.selectRuns(ctx, sel, stones, withHead)
	}
	if err != nil {
		return nil, err
	}
	if err := takeJoin(sel, runs); err != nil {
		return nil, err
	}
	found := joinRuns(runs)
	if labelsOnly {
		for i := range found {
			found[i].Chunks = nil
		}
	}
	if limit > 0 && len(found) > limit {
		found = found[:limit]
	}
	return found, nil
}

// selectRuns returns sorted runs that have the selected series together.
func (db *DB) selectRuns(ctx context.Context, sel series.Selector, stones []*tombstone, withHead bool) (runs [][]chunk.Series, err error) {
	// The head first: what it drops meanwhile is already in the parts.
	var head []chunk.Series
	policies := db.policies.Load()
	if withHead {
		if head, err = selectUnexpired(sel, policies.hidingFrom(sel.Mint), series.Always(), db.head.Select); err != nil {
			return nil, fmt.Errorf("select from head: %w", err)
		}
	}

	s := db.listParts(sel, stones, policies)
	if whole, cached := s.wholeParts(); len(whole) > 0 {
		return (&summarizedSelection{partSelection: s, whole: whole, summaries: cached}).selectSummarized(ctx, head)
	}
	all := make([]int, len(s.parts))
	for i := range all {
		all[i] = i
	}
	runs, err = s.each(ctx, all, func(_ int, p *part, sel series.Selector) ([]chunk.Series, error) { return s.selectPart(p, sel) })
	return append([][]chunk.Series{head}, runs...), err
}

// partSelection selects from the parts in the time range of a selector.
type partSelection struct {
	db       *DB
	sel      series.Selector
	stones   []*tombstone
	policies *policies

	parts          []*part
	oldestInHead   int64
	readSuccessors sync.Map
}

func (db *DB) listParts(sel series.Selector, stones []*tombstone, policies *policies) *partSelection {
	s := &partSelection{db: db, sel: sel, stones: stones, policies: policies}
	s.oldestInHead = db.head.OldestSample() // What the head drops after this is in the parts below.
	s.parts = db.parts.overlapping(sel.Mint, sel.Maxt)
	return s
}

// selectorFor returns the selector for one of the parts.
func (s *partSelection) selectorFor(index int) series.Selector {
	sel := s.sel
	sel.Days = sel.Days && alone(s.parts, index, s.oldestInHead)
	return sel
}

// each calls read concurrently for the parts with these indexes, and returns its results. n is the position among the indexes.
func (s *partSelection) each(
	ctx context.Context, indexes []int, read func(n int, p *part, sel series.Selector) ([]chunk.Series, error),
) ([][]chunk.Series, error) {
	if len(indexes) == 0 {
		return nil, nil
	}
	parts := make([]*part, len(indexes))
	for n, i := range indexes {
		parts[n] = s.parts[i]
	}
	ahead := s.db.shareReadAhead(s.sel, parts)

	// Nobody waits for a copy, and each of its readers would need memory for symbols.
	maxReaders := maxReadersOfOne
	if s.sel.Bulk || len(s.sel.Matchers) == 0 {
		maxReaders = 1
	}

	runs := make([][]chunk.Series, len(parts))
	return runs, s.db.readers.each(ctx, len(parts), maxReaders, func(n int) (err error) {
		if err := ctx.Err(); err != nil {
			return err
		}
		sel := s.selectorFor(indexes[n])
		if len(parts) >= maxReadersOfOne {
			sel.Workers = nil // The readers divide the work already.
		}
		if ahead != nil {
			sel.ReadAhead = &ahead[n]
		}
		runs[n], err = read(n, parts[n], sel)
		return err
	})
}

// selectPart selects from a part or, if it is gone, from those of its successors that were not read already.
func (s *partSelection) selectPart(listed *part, sel series.Selector) (all []chunk.Series, err error) {
	for p := range listed.current {
		if p != listed {
			if _, read := s.readSuccessors.LoadOrStore(p, true); read {
				continue
			}
		}
		run, err := s.selectLocked(p, sel)
		if err != nil {
			return nil, err
		}
		all = joinRuns([][]chunk.Series{all, run})
	}
	return all, nil
}

// selectLocked selects from a part that is read-locked.
func (s *partSelection) selectLocked(p *part, sel series.Selector) ([]chunk.Series, error) {
	db := s.db
	m := p.Meta()
	deleted := p.deletionsOf(s.stones)
	expired, span := s.policies.hiding(p), series.Span{Mint: m.MinT, Maxt: m.MaxT}
	if sel.Days && p.hasDays() {
		run, err := selectUnexpired(sel, expired, span, func(sel series.Selector) ([]chunk.Series, error) { return p.days.Select(db.store, sel) })
		if err != nil && sel.Take != nil && sel.Take(0) != nil {
			return nil, err // The caller has ended the selection.
		}
		if err != nil {
			db.background("read windows of a day", err) // The part itself has the same.
			if errors.Is(err, block.ErrCorrupt) {
				p.daysCorrupt.Store(true)
			}
		} else {
			deleted, err = db.resolveDeletions(p, deleted, len(run), sel.Take)
			if err != nil {
				return nil, db.readError("select from", p, err)
			}
			if daysSuffice(run, sel, deleted) {
				setWidths(run, m)
				return run, nil
			}
		}
	}
	run, err := selectUnexpired(sel, expired, span, func(sel series.Selector) ([]chunk.Series, error) { return db.selectWindows(p.Part, sel) })
	if err == nil {
		deleted, err = db.resolveDeletions(p, deleted, len(run), sel.Take)
	}
	if err == nil {
		run, err = deleted.hide(run)
		setWidths(run, m)
	}
	if err != nil {
		return nil, db.readError("select from", p, err)
	}
	return run, nil
}

// readError adds the part's name to an error, and counts and reports a corrupt part. One unreadable series does not make it corrupt,
// since all others would be quarantined with it.
func (db *DB) readError(what string, p *part, err error) error {
	isCorrupt := errors.Is(err, block.ErrCorrupt) || errors.Is(err, chunk.ErrCorrupt)
	if isCorrupt && !errors.Is(err, errUnreadable) {
		db.metrics.corruptions.Inc()
		db.damaged(p.Meta(), err)
	}
	return fmt.Errorf("%s part %s: %w", what, p.Meta().Part, err)
}

// takeJoin calls Take for the memory of joining the runs: headers of series and, for series in several runs, of chunks.
func takeJoin(sel series.Selector, runs [][]chunk.Series) error {
	if sel.Take == nil || len(runs) == 1 {
		return nil
	}
	bytes := int64(0)
	for _, run := range runs {
		bytes += int64(len(run)) * int64(unsafe.Sizeof(chunk.Series{}))
		for i := range run {
			bytes += int64(len(run[i].Chunks)) * int64(unsafe.Sizeof(chunk.Chunk{}))
		}
	}
	return sel.Take(bytes)
}

// joinRuns merges runs sorted by series.Compare into one, pairwise, joining the chunks of equal series.
func joinRuns(runs [][]chunk.Series) []chunk.Series {
	runs = slices.DeleteFunc(runs, func(r []chunk.Series) bool { return len(r) == 0 })
	switch len(runs) {
	case 0:
		return nil
	case 1:
		return runs[0]
	}
	mid := len(runs) / 2
	return joinTwo(joinRuns(runs[:mid]), joinRuns(runs[mid:]))
}

func joinTwo(a, b []chunk.Series) []chunk.Series {
	out := make([]chunk.Series, 0, max(len(a), len(b)))
	var space []chunk.Chunk // shared by the lists of many series
	for len(a) > 0 && len(b) > 0 {
		switch c := series.Compare(a[0].Fingerprint, a[0].Labels, b[0].Fingerprint, b[0].Labels); {
		case c < 0:
			out, a = append(out, a[0]), a[1:]
		case c > 0:
			out, b = append(out, b[0]), b[1:]
		default:
			s := a[0]
			if n := len(s.Chunks) + len(b[0].Chunks); n > 0 {
				if n > cap(space)-len(space) {
					space = make([]chunk.Chunk, 0, max(n, min(n*min(len(a), len(b)), 1024)))
				}
				from := len(space)
				space = chunk.AppendJoined(space, s.Chunks, b[0].Chunks)
				s.Chunks = space[from:len(space):len(space)]
			}
			out, a, b = append(out, s), a[1:], b[1:]
		}
	}
	return append(append(out, a...), b...)
}

// Changes returns the current stamp and the times for which a selection may give another result than at the stamp since. A
// selection made after the call includes all changes up to the returned stamp. Every acknowledged change is included,
// unless the context is from changes.ForMetrics and the change concerns other metrics.
func (db *DB) Changes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	if db.closed.Load() {
		return changes.Stamp{}, nil, ErrClosed
	}
	now, changed := db.changes.SinceFor(since, changes.MetricsOf(ctx))
	return now, changed, nil
}

// LabelNames returns the sorted label names of the matching series with samples in the time range. Parts know at most the
// days of a series, not its hours. sel.Limit limits the result.
func (db *DB) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	return db.labelQuery(ctx, sel, func(p *part) ([]string, error) {
		return p.LabelNames(db.store, sel)
	}, func(known []string) ([]string, error) {
		return db.head.LabelNames(sel, known)
	})
}

// LabelValues is LabelNames for the values of one label.
func (db *DB) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	return db.labelQuery(ctx, sel, func(p *part) ([]string, error) {
		return p.LabelValues(db.store, name, sel)
	}, func(known []string) ([]string, error) {
		return db.head.LabelValues(name, sel, known)
	})
}

// labelQuery joins the lists of the parts and of the head. fromHead gets the list of the parts and returns the rest.
func (db *DB) labelQuery(ctx context.Context, sel series.Selector,
	fromPart func(*part) ([]string, error), fromHead func(known []string) ([]string, error),
) ([]string, error) {
	if err := db.beginRead(); err != nil {
		return nil, err
	}
	defer db.reading.RUnlock()
	parts := db.parts.overlapping(sel.Mint, sel.Maxt)
	all, err := db.labelsOfParts(ctx, nil, parts, fromPart)
	if err != nil {
		return nil, err
	}
	found, err := fromHead(all)
	if err != nil {
		return nil, fmt.Errorf("labels of head: %w", err)
	}
	all = union(all, found)
	// A flush may have moved samples from the head to new parts meanwhile.
	if now := db.parts.overlapping(sel.Mint, sel.Maxt); !slices.Equal(now, parts) {
		now = slices.DeleteFunc(now, func(p *part) bool { return slices.Contains(parts, p) })
		if all, err = db.labelsOfParts(ctx, all, now, fromPart); err != nil {
			return nil, err
		}
	}
	if sel.Limit > 0 && len(all) > sel.Limit {
		all = all[:sel.Limit]
	}
	return all, nil
}

// labelsOfParts joins the lists of the parts with all.
func (db *DB) labelsOfParts(
	ctx context.Context, all []string, parts []*part, list func(*part) ([]string, error),
) ([]string, error) {
	// Where values come and go, joining each list with all before it would take quadratic time. So a list waits until those after it
	// are half as long.
	waiting := [][]string{all}
	for i, p := range parts {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		found, err := p.read(list)
		if err != nil {
			return nil, db.readError("labels of", p, err)
		}

		n, isLast := len(waiting), i == len(parts)-1
		for ; n > 0 && (isLast || len(waiting[n-1]) <= 2*len(found)); n-- {
			found = union(waiting[n-1], found)
		}
		waiting = append(waiting[:n], found)
	}
	return waiting[0], nil
}

// union merges two sorted lists without duplicates, and modifies neither. Mostly the first has all elements of the second.
func union(a, b []string) []string {
	i := 0
	for j, v := range b {
		for i < len(a) && a[i] < v {
			i++
		}
		if i < len(a) && a[i] == v {
			i++
			continue
		}
		out := make([]string, i, len(a)+len(b)-j)
		copy(out, a)
		for a, b = a[i:], b[j:]; len(a) > 0 && len(b) > 0; {
			switch {
			case a[0] < b[0]:
				out, a = append(out, a[0]), a[1:]
			case a[0] > b[0]:
				out, b = append(out, b[0]), b[1:]
			default:
				out, a, b = append(out, a[0]), a[1:], b[1:]
			}
		}
		return append(append(out, a...), b...)
	}
	return a
}

// read returns the union of what f lists for the parts that have p's samples now.
func (p *part) read(f func(*part) ([]string, error)) (all []string, err error) {
	for one := range p.current {
		found, err := f(one)
		if err != nil {
			return nil, err
		}
		all = union(found, all)
	}
	return all, nil
}

// Exemplars returns the stored exemplars of series that match all matchers of any of the sets.
func (db *DB) Exemplars(_ context.Context, mint, maxt int64, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	return db.head.Exemplars(mint, maxt, ms...)
}

// Metadata returns the metadata of each metric family.
func (db *DB) Metadata(context.Context) []frame.Metadata { return db.head.Metadata() }
