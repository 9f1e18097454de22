package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	errUnreadable = errors.New("some shards cannot be read at the moment")
	errSuperseded = errors.New("the role or the Raft leader of this site has changed")
)

// runMerges fetches the writes of former primaries, or reconciles this standby with its primary, until ctx ends.
func (s *Site) runMerges(ctx context.Context) {
	for backoff.Sleep(ctx, tickInterval) {
		err := s.mergeIfDue(ctx)
		if err == nil || errors.Is(err, errSuperseded) || ctx.Err() != nil {
			s.mergeErr.Store(nil)
			continue
		}
		if s.mergeErr.Swap(&err) == nil {
			s.opts.Logger.Warn("Could not merge the histories of the sites; retrying", "err", err)
		}
		backoff.Sleep(ctx, probeInterval)
	}
}

func (s *Site) mergeIfDue(ctx context.Context) error {
	m, v := s.cursor(), s.watcher.view()
	if !s.mayMerge() || !v.detailed() || !s.active() && v.newFork(s.opts.ClusterID(), m) != nil {
		return nil
	}

	if m.IsPrimary() {
		if former := v.unmerged(m); former != nil && former.ReadOnly && !m.Site.Drill {
			return s.fetch(ctx, former)
		}
		return nil
	}
	if primary := v.source(m); primary != nil && (m.Site.Diverged || m.Site.Revision != primary.Revision) {
		return s.reconcile(ctx, primary)
	}
	return nil
}

// mayMerge reports whether this node leads, and runs in the role that its site has.
func (s *Site) mayMerge() bool {
	m := s.cursor()
	return s.decides() && m.IsPrimary() == s.writes() && m.Site.Phase != standby.HandingOver
}

// pass gives the samples of another site to the Merger, where they differ from this site's.
type pass struct {
	*Site
	peer    *standby.Peer
	catalog *catalog.Catalog // of the other site
	fork    merge.Fork
	adopted int64 // standby.Site.Adopted at the start
}

func (s *Site) newPass(ctx context.Context, other *Status) (*pass, error) {
	peer := s.connect(other)
	theirs, err := peer.Catalog(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the groups of the other site: %w", err)
	}

	state := s.cursor().Site
	since := cmp.Or(state.Fork.Until, other.Fork.Until)
	fork := merge.Fork{Since: since, Wins: s.writes(), Other: other.Profile, Groups: theirs.PushedGroups}
	fork.KeepsDeletions = len(s.OwnDeletions()) > 0
	return &pass{Site: s, peer: peer, catalog: theirs, fork: fork, adopted: state.Adopted}, nil
}

// over merges a backlog, the oldest times first, and calls done with each part that is finished. Times before raw may be
// downsampled, and are read by the day. It goes on after unreadable shards.
func (p *pass) over(ctx context.Context, todo feed.Backlog, raw int64, done func(feed.TimeRange) error) (result error) {
	for len(todo) > 0 {
		if !p.mayMerge() {
			return errSuperseded
		}
		next := oldestSlot(todo, raw)
		todo = todo.Without(next)

		left, err := p.merge(ctx, next)
		if err != nil {
			return fmt.Errorf("samples from %s on: %w", time.UnixMilli(next.Mint).UTC().Format(time.RFC3339), err)
		}
		if !left.Empty() {
			result = errUnreadable
		}
		next.Partitions = next.Partitions.Without(left)
		if err := done(next); err != nil {
			return err
		}
	}
	return result
}

// oldestSlot returns the part of a backlog that lies in its first slot.
func oldestSlot(todo feed.Backlog, raw int64) (first feed.TimeRange) {
	first.Mint = todo[0].Mint
	width := feed.Slot
	if first.Mint < raw {
		width = 24 * time.Hour
	}

	end := series.Aligned(first.Mint, width.Milliseconds()).Maxt
	for _, r := range todo {
		if r.Mint <= end {
			first.Maxt, first.Partitions = min(r.Maxt, end), first.Partitions.With(r.Partitions())
		}
	}
	return first
}

// merge merges one time range, and returns the partitions that could not be read.
func (p *pass) merge(ctx context.Context, of feed.TimeRange) (left feed.Partitions, _ error) {
	differing, left, err := p.compare(ctx, of)
	if err != nil {
		return left, err
	}

	for of.Partitions = differing; !of.Partitions.Empty(); {
		read, err := p.peer.ReadStored(ctx, of, func(batch []chunk.Series) error { return p.opts.Merger.Merge(ctx, p.fork, of, batch) })
		if err != nil || read.Empty() {
			return left.With(of.Partitions), err
		}
		if err := p.opts.Merger.Finish(ctx, p.fork, feed.TimeRange{Span: of.Span, Partitions: read}); err != nil {
			return left, err
		}
		of.Partitions = of.Partitions.Without(read)
	}
	return left, nil
}

// compare returns the partitions in which the standby has samples that may differ from the primary's. Where it has none, the
// primary is not read at all, so a site that was down for days costs little.
func (p *pass) compare(ctx context.Context, of feed.TimeRange) (differing, unreadable feed.Partitions, _ error) {
	ofStandby, ofPrimary := p.ownDigests, p.peer.Digests
	if p.fork.Wins {
		ofStandby, ofPrimary = ofPrimary, ofStandby
	}

	first, readable, err := ofStandby(ctx, of)
	if err != nil {
		return differing, unreadable, err
	}
	unreadable = of.Partitions.Without(readable)
	of.Partitions = first.Some().And(readable)
	if of.Partitions.Empty() {
		return differing, unreadable, nil
	}

	second, readable, err := ofPrimary(ctx, of)
	if err != nil {
		return differing, unreadable, err
	}
	return first.Differ(second).And(readable), unreadable.With(of.Partitions.Without(readable)), nil
}

func (p *pass) ownDigests(ctx context.Context, of feed.TimeRange) (_ *feed.Digests, readable feed.Partitions, _ error) {
	digests, missing, err := p.opts.Store.Digests(ctx, of)
	return digests, of.Partitions.Without(missing), err
}

// commit changes the cursor, unless the site's role has changed during the pass.
func (p *pass) commit(ctx context.Context, edit func(*standby.Cursor)) error {
	return p.change(ctx, func(m *standby.Cursor) error {
		if m.IsPrimary() != p.fork.Wins || m.Site.Adopted != p.adopted {
			return errSuperseded
		}
		edit(m)
		return nil
	})
}
