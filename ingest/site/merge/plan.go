package merge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Times in milliseconds.
const (
	day = int64(24 * time.Hour / time.Millisecond)
	// margin is how far around a span samples are read, to find the neighbours of those in it.
	margin = 3 * maxSpacing
	// maxForkAge is how long before a span the fork may be for pushes to be replayed from there. Beyond that, this site's last
	// value before the span stands for them.
	maxForkAge = 7 * day
)

var errUnreadable = errors.New("some shards have no replica that is up to date")

// contested is a series, with the other site's chunks, whose histories can't just be joined.
type contested struct {
	chunk.Series
	class class
}

// plan has the changes for many series.
type plan struct {
	decider
	store feed.Store
	clock *wallclock.Clock

	corrections chunk.Corrections
	additions   []chunk.Series
	// tails are the series whose outdated repeats may go on after followed. Their corrections are not yet among the others.
	tails    map[series.Fingerprint]*edit
	followed int64

	own, theirs history // buffers
}

// makePlan plans all but the end of the tails, where gateways may still add repeats.
func (m *Merger) makePlan(ctx context.Context, d decider, all []contested) (*plan, error) {
	p := &plan{decider: d, store: m.opts.Store, clock: m.opts.State.Clock, tails: map[series.Fingerprint]*edit{}, followed: d.span.Maxt}
	if err := p.mergeSpan(ctx, all); err != nil {
		return nil, err
	}
	return p, p.followTails(ctx, m.settledUntil())
}

// settledUntil returns a time up to which no gateway stores repeats any more, although it backdates those that it has missed.
func (m *Merger) settledUntil() int64 { return m.opts.State.Clock.Now().UnixMilli() - margin }

// complete follows the tails to the present, and sorts the plan.
func (p *plan) complete(ctx context.Context) error {
	// Other clocks may be ahead.
	if err := p.followTails(ctx, p.clock.Now().UnixMilli()+maxSpacing); err != nil {
		return err
	}
	for fp := range p.tails {
		p.finish(fp)
	}

	slices.SortStableFunc(p.corrections, func(a, b chunk.Correction) int { return cmp.Compare(a.Fingerprint, b.Fingerprint) })
	slices.SortFunc(p.additions, chunk.CompareSeries)
	return nil
}

// nearby returns the span of this site's samples that nearly always suffices to decide on a series.
func (d decider) nearby(c class) series.Span {
	span := series.Span{Mint: d.span.Mint - margin - 2*c.repeats.longestInterval(), Maxt: d.span.Maxt + margin}
	if d.mayBeBuffered(c) {
		span.Maxt = max(span.Maxt, d.hole.Outage.Maxt+margin)
	}
	return span
}

// needed returns the span of this site's samples that the decision may depend on.
func (d decider) needed(c class) series.Span {
	span := d.nearby(c)
	if c.repeats != nil && !d.forkIsOld() {
		span.Mint -= max(0, d.span.Mint-d.fork.Since)
	}
	if c.expires && d.hole != nil && d.hole.Running {
		span.Mint = min(span.Mint, max(d.hole.Outage.Mint, d.span.Mint-maxForkAge))
	}
	return span
}

func (d decider) forkIsOld() bool { return d.span.Mint-d.fork.Since > maxForkAge }

func (p *plan) mergeSpan(ctx context.Context, all []contested) error {
	of := feed.TimeRange{Span: p.span}
	pending := make(map[string]*contested, len(all))
	first, last := feed.LastPrefix, feed.Prefix(0)
	for _, s := range all {
		if earlier := pending[string(s.Labels)]; earlier != nil { // A long series may come in pieces.
			s.Chunks = chunk.JoinSorted(earlier.Chunks, s.Chunks)
		}
		pending[string(s.Labels)] = &s

		needed := p.needed(s.class)
		of.Span = series.Span{Mint: min(of.Mint, needed.Mint), Maxt: max(of.Maxt, needed.Maxt)}
		of.Partitions = of.Partitions.With(partitionOf(s.Fingerprint))
		first, last = min(first, feed.PrefixOf(s.Fingerprint)), max(last, feed.PrefixOf(s.Fingerprint))
	}

	// A partition of a month arrives in many batches, and must not be read once for each.
	err := scan(ctx, p.store.Between(first, last), of, func(own chunk.Series) error {
		s := pending[string(own.Labels)]
		if s == nil {
			return nil
		}
		delete(pending, string(own.Labels))
		return p.mergeSeries(s, own.Chunks)
	})
	if err != nil {
		return err
	}

	// Only the other site has the rest.
	for _, s := range pending {
		if err := p.mergeSeries(s, nil); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) mergeSeries(s *contested, own []chunk.Chunk) error {
	switch {
	case p.hole != nil:
		return p.fillSeries(s, own)
	case isDownsampled(own, p.span) || isDownsampled(s.Chunks, p.span):
		p.add(s.Series, s.Chunks)
		return nil
	}
	return p.mergeRaw(s, own, p.span)
}

// mergeRaw merges the raw samples that the other site has within a part of the span.
func (p *plan) mergeRaw(s *contested, own []chunk.Chunk, within series.Span) (err error) {
	if p.theirs, err = decode(p.theirs, s.Chunks, within); err != nil {
		return fmt.Errorf("decode the other site's samples of %s: %w", s.Labels, err)
	}

	var e *edit
	for _, span := range slices.Compact([]series.Span{p.nearby(s.class), p.needed(s.class)}) {
		if p.own, err = decode(p.own, own, span); err != nil {
			return fmt.Errorf("decode this site's samples of %s: %w", s.Labels, err)
		}
		e = p.decide(s.class, p.own, p.theirs)
		if !e.tentative {
			break
		}
	}

	chunks, err := e.additions.encode()
	if err != nil {
		return fmt.Errorf("encode the merged samples of %s: %w", s.Labels, err)
	}
	e.additions = nil
	p.add(s.Series, chunks)

	p.tails[s.Fingerprint] = e
	if e.tail == nil {
		p.finish(s.Fingerprint)
	}
	return nil
}

func isDownsampled(chunks []chunk.Chunk, span series.Span) bool {
	return slices.ContainsFunc(chunks, func(c chunk.Chunk) bool {
		return c.Downsampled() && span.Overlaps(series.Span{Mint: c.MinT, Maxt: c.MaxT})
	})
}

func (p *plan) add(s chunk.Series, chunks []chunk.Chunk) {
	if len(chunks) > 0 {
		s.Chunks = chunks
		p.additions = append(p.additions, s)
	}
}

// finish moves the corrections of a series to the plan.
func (p *plan) finish(fp series.Fingerprint) {
	for _, c := range p.tails[fp].corrections {
		c.Fingerprint = fp
		p.corrections = append(p.corrections, c)
	}
	delete(p.tails, fp)
}

// followTails corrects outdated repeats up to the next push, or up to end. Most stop soon, so it reads little at first, and at most
// a day at a time.
func (p *plan) followTails(ctx context.Context, end int64) error {
	for length := margin; len(p.tails) > 0 && p.followed < end; length = min(4*length, day) {
		of := feed.TimeRange{Mint: p.followed + 1, Maxt: min(p.followed+length, end)}
		p.followed = of.Maxt
		for fp := range p.tails {
			of.Partitions = of.Partitions.With(partitionOf(fp))
		}

		err := scan(ctx, p.store, of, func(s chunk.Series) (err error) {
			e := p.tails[s.Fingerprint]
			if e == nil {
				return nil
			}
			if p.own, err = decode(p.own, s.Chunks, of.Span); err != nil {
				return fmt.Errorf("decode this site's samples of %s: %w", s.Labels, err)
			}
			e.correctTail(p.own)
			if e.tail == nil {
				p.finish(s.Fingerprint)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func partitionOf(fp series.Fingerprint) feed.Partitions {
	return feed.OnePartition(fp.Shard(feed.PartitionBits))
}

// scan calls visit with each series of a time range, which is valid during the call. It fails unless it can read all of them.
func scan(ctx context.Context, store feed.Store, of feed.TimeRange, visit func(chunk.Series) error) error {
	for piece := range store.Pieces(of) {
		set, missing, err := store.Read(ctx, piece.Partitions.Shards(), piece.Mint, piece.Maxt)
		if err != nil {
			return fmt.Errorf("read this site's samples: %w", err)
		}
		if missing != nil {
			err = fmt.Errorf("read this site's samples: %w", errUnreadable)
		}
		if set != nil {
			for err == nil && set.Next() {
				err = visit(set.At())
			}
			err = errors.Join(err, set.Err(), set.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
