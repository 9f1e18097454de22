package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// fillPatience is how long recording rules wait for a hole while the other site cannot be read.
	fillPatience = 2 * time.Minute
	// deletionPatience is how long after a fill a deletion may be recorded that has begun before it.
	deletionPatience = 2 * time.Minute
)

// filler copies what an active site has missed. A single goroutine uses it.
type filler struct {
	*Site
	// current is the piece in progress, and left are its partitions that have not been read.
	current piece
	left    feed.Partitions
	// pushed is the last catalog of the other site with its pushed groups. It is nil between fills.
	pushed *catalog.Catalog
	// month is the progress in a month of the history. It survives the filling of an outage.
	month   monthProgress
	failing stopwatch

	// stored covers what was filled recently, last at storedAt. deleted is the last deletion that has been checked against it.
	stored   series.Span
	storedAt time.Time
	deleted  uint64
}

// runFills fills holes while this node leads, until ctx ends.
func (s *Site) runFills(ctx context.Context) {
	f := &filler{Site: s}
	for backoff.Sleep(ctx, tickInterval) {
		outages, current := s.opts.Active.Outages()
		if !s.decides() || !current || s.cursor().Site.Pair.Since == 0 {
			s.fillErr.Store(nil)
			continue
		}

		err := errors.Join(f.deleteAgain(ctx), f.primeIfDue(ctx, outages), f.fillNext(ctx))
		failingFor := f.failing.observe(err != nil, time.Now())
		err = errors.Join(err, f.releaseRules(ctx, failingFor >= fillPatience))
		if err == nil || ctx.Err() != nil {
			s.fillErr.Store(nil)
			continue
		}

		s.metrics.fillFailures.Inc()
		if s.fillErr.Swap(&err) == nil {
			s.opts.Logger.Warn("Could not copy missing samples from the other site; retrying", "err", err)
		}
		backoff.Sleep(ctx, probeInterval)
	}
}

// fillNext copies the next piece, if one is due.
func (f *filler) fillNext(ctx context.Context) error {
	if tried, err := f.fillGap(ctx); tried {
		return err
	}

	pair, now := f.cursor().Site.Pair, f.opts.Clock.Now()
	if _, due := nextPiece(pair, now, math.MinInt64); !due {
		return nil
	}
	other, err := f.partner()
	if err != nil {
		return err
	}
	peer := f.connect(other)
	if len(pair.Holes) == 0 && pair.History.Mint == standby.UnknownStart {
		return f.findStart(ctx, peer)
	}

	raw := f.rawFrom(other)
	if month, ok := nextMonth(pair, raw); ok {
		return f.fillMonth(ctx, peer, f.hole(piece{Span: month}, other))
	}

	next, due := nextPiece(pair, now, raw)
	if !due {
		return nil
	}
	return f.fillPiece(ctx, other, next)
}

// rawFrom returns the time from which both sites have raw samples.
func (f *filler) rawFrom(other *Status) int64 {
	return f.opts.Clock.Now().Add(-min(f.opts.Retention().Samples, other.RawRetention)).UnixMilli()
}

// fillPiece copies a piece, or what an earlier attempt has left of it.
func (f *filler) fillPiece(ctx context.Context, other *Status, next piece) (err error) {
	peer, hole := f.connect(other), f.hole(next, other)
	if next != f.current {
		if f.left, err = f.differing(ctx, peer, next); err != nil {
			return err
		}
		f.current = next
	}

	// Otherwise the repeats of a group that was deleted here would look like samples that this site has missed.
	if hole.Outage != (series.Span{}) {
		if hole.Groups, err = f.pushedGroups(ctx, peer); err != nil {
			return err
		}
	}
	if err := f.copy(ctx, peer, hole, &f.left); err != nil {
		return fmt.Errorf("samples from %s on: %w", time.UnixMilli(next.Mint).UTC().Format(time.RFC3339), err)
	}
	if hole.Running {
		if err := f.opts.Merger.EndSuperseded(ctx, hole); err != nil {
			return fmt.Errorf("end superseded series of pushed groups: %w", err)
		}
	}
	if next.isNewest(f.cursor().Site.Pair) {
		if err := f.adoptGroups(ctx, peer); err != nil {
			return err
		}
	}

	f.current = piece{}
	return f.finish(ctx, peer, next)
}

// pushedGroups returns those of the other site. Only what has changed since the last piece crosses the link.
func (f *filler) pushedGroups(ctx context.Context, peer *standby.Peer) ([]catalog.PushedGroup, error) {
	_, current, err := peer.WithPushed().UpdateCatalog(ctx, cmp.Or(f.pushed, &catalog.Catalog{}))
	if err != nil {
		return nil, fmt.Errorf("read the pushed groups of the other site: %w", err)
	}
	f.pushed = current
	return current.PushedGroups, nil
}

// adoptGroups has this site repeat the groups whose samples it has just copied.
func (f *filler) adoptGroups(ctx context.Context, peer *standby.Peer) error {
	groups, err := f.pushedGroups(ctx, peer)
	if err != nil {
		return err
	}
	return f.opts.Merger.AdoptGroups(ctx, groups)
}

// finish commits that a piece has been copied.
func (f *filler) finish(ctx context.Context, peer *standby.Peer, done piece) error {
	lost, err := peer.Losses(ctx)
	if err != nil {
		return fmt.Errorf("read the losses of the other site: %w", err)
	}

	err = f.change(ctx, func(m *standby.Cursor) error {
		*m = m.WithLosses(lost, done.Span)
		p := &m.Site.Pair
		removePiece(p, done)
		if len(p.Holes) == 0 && p.History == nil && !done.running {
			p.FilledAt = f.opts.Clock.Now().UnixMilli()
		}
		return nil
	})
	if err == nil && f.cursor().Site.Pair.Complete() {
		f.pushed = nil
		f.opts.Logger.Info("This site has copied all that it had missed from the other site")
	}
	return err
}

// findStart limits the history to the time for which the other site has samples, and this one keeps them.
func (f *filler) findStart(ctx context.Context, peer *standby.Peer) error {
	changes, _, err := peer.Changes(ctx, nil) // Without a stamp, all of its samples count as unverified.
	if err != nil {
		return fmt.Errorf("find the first sample of the other site: %w", err)
	}
	start := f.opts.Clock.Now().Add(-f.opts.Retention().Longest).UnixMilli()
	if len(changes.Unverified) == 1 {
		start = max(start, changes.Unverified[0].Mint)
	}

	// Its samples may begin that late only because it has lost the earlier ones.
	lost, err := peer.Losses(ctx)
	if err != nil {
		return fmt.Errorf("read the losses of the other site: %w", err)
	}

	return f.change(ctx, func(m *standby.Cursor) error {
		if h := m.Site.Pair.History; h != nil {
			*m = m.WithLosses(lost, series.Span{Mint: h.Mint, Maxt: min(start, h.Maxt)})
			m.Site.Pair.History = &series.Span{Mint: min(start, h.Maxt), Maxt: h.Maxt}
		}
		return nil
	})
}

// differing returns the partitions of a piece that have to be read. A former standby has nearly all of the history.
func (f *filler) differing(ctx context.Context, peer *standby.Peer, p piece) (feed.Partitions, error) {
	all := feed.TimeRange{Span: p.Span, Partitions: feed.AllPartitions()}
	if p.outage != (series.Span{}) {
		return all.Partitions, nil
	}
	return f.compare(ctx, peer, all)
}

// compare returns the partitions of a time range in which the other site may have samples that this one lacks.
func (f *filler) compare(ctx context.Context, peer *standby.Peer, all feed.TimeRange) (feed.Partitions, error) {
	own, _, err := f.opts.Store.Digests(ctx, all)
	if err != nil || own.Some().Empty() {
		return all.Partitions, err
	}
	theirs, readable, err := peer.Digests(ctx, all)
	if err != nil {
		return all.Partitions, err
	}
	return own.Differ(theirs).And(theirs.Some()).With(all.Partitions.Without(readable)), nil
}

func (f *filler) hole(p piece, other *Status) merge.Hole {
	local := localSeries(f.opts.Active.SelfJob, f.opts.Active.LoopbackTargets(), other.urls)
	return merge.Hole{
		Span: p.Span, Outage: p.outage, Running: p.running, Local: local,
		PushInterval: other.Profile.PushInterval, MarksPuts: other.Profile.MarksPuts,
	}
}

// copy fills some partitions of a hole, and removes those that are done from left.
func (f *filler) copy(ctx context.Context, peer *standby.Peer, h merge.Hole, left *feed.Partitions) error {
	for !left.Empty() {
		rest, err := f.copyPage(ctx, peer, h, standby.Page{Span: h.Needed(), Partitions: *left})
		if err != nil {
			return err
		}
		*left = rest.Partitions
	}
	return nil
}

// copyPage fills a hole with one response, and returns what is left to read.
func (f *filler) copyPage(ctx context.Context, peer *standby.Peer, h merge.Hole, page standby.Page) (standby.Page, error) {
	if !f.decides() {
		return page, errSuperseded
	}

	f.noteStored(h.Span)
	rest, err := peer.ReadPage(ctx, page, func(batch []chunk.Series) error { return f.opts.Merger.Fill(ctx, h, batch) })
	f.storedAt = time.Now()
	if err := errors.Join(err, f.deleteAgain(ctx)); err != nil {
		return page, err
	}

	if rest == page {
		return page, errUnreadable
	}
	return rest, nil
}

// noteStored is called before samples of a span are read and stored.
func (f *filler) noteStored(span series.Span) {
	if f.storedAt.IsZero() {
		f.stored, f.deleted = span, f.opts.Deletions.Last()
	}
	f.stored = series.Span{Mint: min(f.stored.Mint, span.Mint), Maxt: max(f.stored.Maxt, span.Maxt)}
}

// deleteAgain repeats the deletions that may have run between the reading and the storing of samples.
func (f *filler) deleteAgain(ctx context.Context) error {
	if f.storedAt.IsZero() {
		return nil
	}
	deletions, last := f.opts.Deletions.Since(f.deleted)
	for _, d := range deletions {
		if !d.Overlaps(f.stored) {
			continue
		}
		d.Span = series.Span{Mint: max(d.Mint, f.stored.Mint), Maxt: min(d.Maxt, f.stored.Maxt)}
		if err := f.opts.Delete(ctx, &d); err != nil {
			return fmt.Errorf("delete samples that were copied during their deletion: %w", err)
		}
	}

	f.deleted = last
	if time.Since(f.storedAt) >= deletionPatience {
		f.storedAt = time.Time{}
	}
	return nil
}

// releaseRules lets recording rules make up for the outages, once their holes are filled or cannot be for now.
func (f *filler) releaseRules(ctx context.Context, givenUp bool) error {
	return f.change(ctx, func(m *standby.Cursor) error {
		if p := &m.Site.Pair; p.Filled < p.Queued && (len(p.Holes) == 0 || givenUp) {
			p.Filled, p.FilledAt = p.Queued, f.opts.Clock.Now().UnixMilli()
		}
		return nil
	})
}
