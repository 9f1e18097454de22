package merge

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxCorrectionBytes is the size of the corrections in one deletion. A cluster has room for two such pending deletions, and
	// for those of users.
	maxCorrectionBytes = 1 << 20
	// maxImportBytes is about the size of the series in one import.
	maxImportBytes = 8 << 20
)

// Merger merges the other site's samples into this site.
type Merger struct {
	opts Options

	// turn is held from reading this site's samples until they have been changed. It guards nextPause.
	turn      chan struct{}
	nextPause time.Time

	pending atomic.Pointer[pending]
}

// pending is what Merge leaves for Finish. Corrections are made together, because each step may flush the heads of all nodes.
type pending struct {
	span      series.Span
	conflicts []contested
	seen      map[series.Fingerprint]bool // all series of the other site
}

// New returns a Merger. It starts nothing.
func New(opts Options) *Merger { return &Merger{opts: opts, turn: make(chan struct{}, 1)} }

// Profile returns the current profile of this site.
func (m *Merger) Profile() Profile {
	p := m.opts.Describe()
	_, p.Revision = m.opts.State.Paused()
	return p
}

// Merge takes a sorted batch of the series that the other site has in a time range of at most a day. It keeps those that may
// conflict, with their memory, until Finish. Ranges must be merged from the oldest to the newest, and may be merged again.
func (m *Merger) Merge(ctx context.Context, f Fork, of feed.TimeRange, batch []chunk.Series) (err error) {
	p := m.takePending(of.Span)
	if f.Wins || f.KeepsDeletions {
		if batch, err = m.withoutDeleted(batch, f.Since, of.Span); err != nil {
			return err
		}
	}
	conflicts, err := m.storeUncontested(ctx, f, of.Span, batch)
	if err != nil {
		return err
	}

	p.conflicts = append(p.conflicts, conflicts...)
	for _, s := range batch {
		p.seen[s.Fingerprint] = true
	}
	m.pending.Store(p)
	return nil
}

// Import stores a sorted batch of an import at a site that was promoted when it had its primary's samples up to since. It does
// nothing and returns false if the batch can be stored as it is.
func (m *Merger) Import(ctx context.Context, since int64, batch []chunk.Series) (stored bool, err error) {
	span := series.Span{Mint: math.MaxInt64, Maxt: math.MinInt64}
	for _, s := range batch {
		for _, c := range s.Chunks {
			span = series.Span{Mint: min(span.Mint, c.MinT), Maxt: max(span.Maxt, c.MaxT)}
		}
	}
	if span.Maxt < since-margin {
		return false, nil
	}

	f := Fork{Since: since, Wins: true, imported: true}
	conflicts, err := m.storeUncontested(ctx, f, span, batch)
	if err != nil {
		return false, err
	}
	if err := m.markRestored(conflicts, since, span); err != nil {
		return false, err
	}
	return true, m.mergeContested(ctx, decider{fork: f, span: sinceFork(f, span)}, conflicts)
}

// sinceFork returns the part of a span in which the histories may conflict. A push that was under way at the fork is a little
// older than that.
func sinceFork(f Fork, span series.Span) series.Span {
	return series.Span{Mint: max(span.Mint, f.Since-margin), Maxt: min(span.Maxt, math.MaxInt64-day)}
}

// storeUncontested stores the samples of a batch that can't conflict with this site's, and returns the series that have others.
func (m *Merger) storeUncontested(ctx context.Context, f Fork, span series.Span, batch []chunk.Series) (conflicts []contested, err error) {
	span = sinceFork(f, span)
	if span.Mint > span.Maxt {
		return nil, m.importAll(ctx, batch)
	}

	classes := m.newClassifier(f, shardsOf(batch))
	var plain []chunk.Series
	for _, s := range batch {
		if c := classes.classOf(s); !c.ordinary() {
			conflicts = append(conflicts, contested{s, c})
			if s.Chunks, err = chunk.Clip(s.Chunks, math.MinInt64, span.Mint-1); err != nil {
				return nil, fmt.Errorf("decode the other site's samples of %s: %w", s.Labels, err)
			}
		}
		if len(s.Chunks) > 0 {
			plain = append(plain, s)
		}
	}
	return conflicts, m.importAll(ctx, plain)
}

// Finish completes the merge of a time range. All that the other site has in these partitions must have been passed to Merge on
// this node, with the same span, since the last Finish or error: the loser takes any other series to be missing there.
func (m *Merger) Finish(ctx context.Context, f Fork, of feed.TimeRange) error {
	p := m.takePending(of.Span)
	d := decider{fork: f, span: sinceFork(f, of.Span), outages: f.Other.Outages}
	if d.span.Mint > d.span.Maxt {
		return nil
	}
	if f.Wins {
		d.outages = m.opts.Describe().Outages
		return m.mergeContested(ctx, d, p.conflicts)
	}

	// The loser may have generated series that the winner has not, such as the alerts of a drill.
	classes := m.newClassifier(f, of.Partitions.Shards())
	err := scan(ctx, m.opts.Store, feed.TimeRange{Span: d.span, Partitions: of.Partitions}, func(s chunk.Series) error {
		if c := classes.classOf(s); (c.repeats != nil || c.rule != nil) && !p.seen[s.Fingerprint] {
			p.conflicts = append(p.conflicts, contested{chunk.Series{Fingerprint: s.Fingerprint, Labels: slices.Clone(s.Labels)}, c})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return m.mergeContested(ctx, d, p.conflicts)
}

// takePending removes what Merge has left for Finish, and returns it if it belongs to the span.
func (m *Merger) takePending(span series.Span) *pending {
	if p := m.pending.Swap(nil); p != nil && p.span == span {
		return p
	}
	return &pending{span: span, seen: map[series.Fingerprint]bool{}}
}

func (m *Merger) mergeContested(ctx context.Context, d decider, all []contested) error {
	if len(all) == 0 {
		return nil
	}
	return m.inTurn(ctx, func() error {
		recent := d.span.Maxt > m.settledUntil()
		p, err := m.makePlan(ctx, d, all)
		if err != nil {
			return err
		}
		if m.opts.Standby || len(p.corrections) == 0 && len(p.tails) == 0 {
			return m.apply(ctx, p)
		}

		return m.duringPause(ctx, func(ctx context.Context) error {
			// The gateways may have stored more outdated repeats in the span since the plan was made.
			if recent && len(p.tails) > 0 {
				if p, err = m.makePlan(ctx, d, all); err != nil {
					return err
				}
			}
			return m.apply(ctx, p)
		})
	})
}

// inTurn calls change while nothing else on this node merges.
func (m *Merger) inTurn(ctx context.Context, change func() error) error {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
		return change()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (m *Merger) apply(ctx context.Context, p *plan) error {
	if err := p.complete(ctx); err != nil {
		return err
	}

	for rest := p.corrections; len(rest) > 0; {
		encoded, n, err := rest.Encode(maxCorrectionBytes)
		if err != nil {
			return fmt.Errorf("encode corrections: %w", err)
		}
		span := rest[:n].Span()
		if err := m.correct(ctx, span, encoded); err != nil {
			return fmt.Errorf("correct this site's samples: %w", err)
		}
		m.opts.Logger.Info("Corrected samples that the other site's history supersedes",
			"ranges", n, "from", time.UnixMilli(span.Mint).UTC(), "to", time.UnixMilli(span.Maxt).UTC())
		rest = rest[n:]
	}

	return m.importAll(ctx, p.additions)
}

// importAll stores sorted series, in imports of a bounded size.
func (m *Merger) importAll(ctx context.Context, all []chunk.Series) error {
	first, bytes := 0, 0
	for i, s := range all {
		bytes += len(s.Labels)
		for _, c := range s.Chunks {
			bytes += len(c.Data)
		}
		if bytes < maxImportBytes && i < len(all)-1 {
			continue
		}
		if err := m.opts.Import(ctx, all[first:i+1]); err != nil {
			return fmt.Errorf("store merged samples: %w", err)
		}
		first, bytes = i+1, 0
	}
	return nil
}
