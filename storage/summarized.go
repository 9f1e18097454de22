package storage

import (
	"context"
	"errors"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/summaries"
)

// A selection that allows summaries takes those of its whole parts from a cache. Package summaries describes the steps.

// errPartReplaced ends an attempt to select summaries. The successor of a part overlaps the summaries of the other parts that it
// replaces, and their samples can no longer be read.
var errPartReplaced = errors.New("a part was replaced during the selection")

// maxSummaryAttempts is how often a selection tries to use summaries before it reads all samples.
const maxSummaryAttempts = 3

// wholePart is a part whose samples may be summarized.
type wholePart struct {
	index   int // in partSelection.parts
	deleted *deletions
	expired expiry.History
	// series has all selected series, if this selection has summarized them. Their deleted and expired samples are not hidden yet.
	series []chunk.Series
}

// wholeParts returns the raw parts that lie within the span of the selector's summaries, and their cached summaries.
func (s *partSelection) wholeParts() ([]wholePart, *summaries.Selection) {
	if !s.sel.Summaries.Allowed() || s.sel.SkipChunks {
		return nil, nil
	}
	within := s.sel.Summaries.Intersect(series.Span{Mint: s.sel.Mint, Maxt: s.sel.Maxt})

	var whole []wholePart
	var ids []summaries.PartID
	for i, p := range s.parts {
		if m := p.Meta(); widths[m.Part.Tier] == 0 && within.Contains(p.span()) {
			whole = append(whole, wholePart{index: i, deleted: p.deletionsOf(s.stones), expired: s.policies.hiding(p)})
			ids = append(ids, p.summaryID())
		}
	}
	if len(whole) == 0 {
		return nil, nil
	}
	return whole, s.db.summaries.Select(&s.sel, ids)
}

// summarizedSelection selects from parts of which some are whole.
type summarizedSelection struct {
	*partSelection
	whole     []wholePart
	summaries *summaries.Selection
}

// selectSummarized returns runs with the series of the head and of all parts.
func (s *summarizedSelection) selectSummarized(ctx context.Context, head []chunk.Series) ([][]chunk.Series, error) {
	runs, err := s.readUncached(ctx)
	if err != nil {
		return nil, err
	}
	s.summaries.Admit()

	runs = append([][]chunk.Series{head}, runs...)
	if err := takeJoin(s.sel, runs); err != nil {
		return nil, err
	}
	joined, err := s.summaries.Join(joinRuns(runs), s.isAltered)
	if err != nil {
		return nil, err
	}
	if err := s.resolveDeletions(len(joined.Series)); err != nil {
		return nil, err
	}

	runs, err = s.readMissing(ctx, joined.Missing)
	return append([][]chunk.Series{joined.Series}, runs...), err
}

// readUncached summarizes the whole parts that are not cached, and returns the series of the parts that are not whole.
func (s *summarizedSelection) readUncached(ctx context.Context) ([][]chunk.Series, error) {
	const notWhole = -1
	var toRead, numbers []int
	next := 0
	for i := range s.parts {
		number := notWhole
		if next < len(s.whole) && s.whole[next].index == i {
			number = next
			next++
		}
		if number == notWhole || !s.summaries.IsCached(number) {
			toRead, numbers = append(toRead, i), append(numbers, number)
		}
	}

	return s.each(ctx, toRead, func(n int, p *part, sel series.Selector) ([]chunk.Series, error) {
		if numbers[n] == notWhole {
			return s.selectPart(p, sel)
		}
		return nil, s.summarize(numbers[n], p, sel)
	})
}

func (s *summarizedSelection) summarize(number int, p *part, sel series.Selector) error {
	all, err := selectListed(s.db, p, sel)
	if err != nil {
		return err
	}
	s.whole[number].series = all
	if err := s.summaries.Summarize(number, all); err != nil {
		return s.db.readError("select from", p, err)
	}
	return nil
}

// selectListed selects from a raw part that must still exist. It hides no samples.
func selectListed(db *DB, p *part, sel series.Selector) ([]chunk.Series, error) {
	p.use.RLock()
	defer p.use.RUnlock()
	if p.gone {
		return nil, errPartReplaced
	}
	all, err := db.selectWindows(p.Part, sel)
	if err != nil {
		return nil, db.readError("select from", p, err)
	}
	return all, nil
}

// resolveDeletions is DB.resolveDeletions for all whole parts that still exist.
func (s *summarizedSelection) resolveDeletions(count int) error {
	for number := range s.whole {
		w := &s.whole[number]
		listed := s.parts[w.index]
		for p := range listed.current {
			if p != listed {
				break
			}
			resolved, err := s.db.resolveDeletions(p, w.deleted, count, s.sel.Take)
			if err != nil {
				return s.db.readError("select from", p, err)
			}
			w.deleted = resolved
		}
	}
	return nil
}

// isAltered implements summaries.Altered.
func (s *summarizedSelection) isAltered(number int, one *chunk.Series, mint int64) bool {
	w := &s.whole[number]
	return w.deleted.selects(*one) || len(w.expired) > 0 && w.expired.Cutoff(one.Labels) > mint
}

// readMissing returns the samples of the series that have no usable summary in a whole part.
func (s *summarizedSelection) readMissing(ctx context.Context, missing [][]chunk.Series) ([][]chunk.Series, error) {
	var toRead, numbers []int
	for number := range missing {
		if len(missing[number]) > 0 {
			toRead, numbers = append(toRead, s.whole[number].index), append(numbers, number)
		}
	}

	return s.each(ctx, toRead, func(n int, p *part, sel series.Selector) (run []chunk.Series, err error) {
		w, wanted := &s.whole[numbers[n]], missing[numbers[n]]
		run = w.series
		if s.summaries.IsCached(numbers[n]) {
			if run, err = selectListed(s.db, p, narrowedTo(sel, wanted)); err != nil {
				return nil, err
			}
		}

		run = slices.DeleteFunc(run, func(one chunk.Series) bool {
			_, isWanted := slices.BinarySearchFunc(wanted, one, chunk.CompareSeries)
			return !isWanted
		})
		if run, err = hideExpired(run, w.expired); err == nil {
			run, err = w.deleted.hide(run)
		}
		if err != nil {
			return nil, s.db.readError("select from", p, err)
		}
		return run, nil
	})
}

// narrowedTo restricts a selector to the prefixes of some of its series, if they are few.
func narrowedTo(sel series.Selector, wanted []chunk.Series) series.Selector {
	const few = 256
	if len(wanted) > few {
		return sel
	}
	sel.Shards, sel.ReadAhead = &series.ShardSet{Bits: series.PrefixBits}, nil
	for i := range wanted {
		sel.Shards.Add(wanted[i].Fingerprint.Shard(series.PrefixBits))
	}
	return sel
}

// evictSummaries frees the summaries that are no longer needed.
func (db *DB) evictSummaries() {
	existing := map[summaries.PartID]bool{}
	for _, p := range db.parts.snapshot() {
		existing[p.summaryID()] = true
	}
	db.summaries.Evict(func(id summaries.PartID) bool { return existing[id] })
}
