package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// openMerger prepares merging the history of another site into this one. It starts nothing.
func (s *stack) openMerger(*scope) error {
	opts := merge.Options{
		Standby: s.duties.Mirrors, Describe: s.mergeProfile, Lists: s.pushLists(), Deletions: s.lastingDeletions,
		Expires: s.pushExpires(),
		Store:   s.feedStore(), Import: s.imports.Import,
		Correct: func(ctx context.Context, _ series.Span, encoded []byte) error { return s.db.Correct(ctx, 0, encoded) },
		State:   s.states.merge, Propose: s.peers.Propose, Logger: s.logger,
	}
	if s.member != nil {
		opts.Correct = s.member.replicas.Correct
	}
	s.merger = merge.New(opts)
	return nil
}

// pushExpires returns merge.Options.Expires.
func (s *stack) pushExpires() func(job string) bool {
	var settings atomic.Pointer[push.Settings]
	s.watchConfig(func(f *config.File) {
		next := f.Barograph.Push.Settings()
		next.EnsureDefaults()
		_ = next.Validate() // This compiles the patterns, which were validated when the file was loaded.
		settings.Store(&next)
	})
	return func(job string) bool { return settings.Load().Expires(job) }
}

// lastingDeletions returns the deletions of this cluster's users, except for those of a drill that has become a failover.
func (s *stack) lastingDeletions() []catalog.Deletion {
	drillEnd := s.states.standby.Cursor().Site.Fork.DrillEnd
	return slices.DeleteFunc(s.states.deletions.Own(), func(d catalog.Deletion) bool { return d.At < drillEnd })
}

// mergeImport is bulk.HandlerOptions.Merge.
func (s *stack) mergeImport(ctx context.Context, batch []chunk.Series) (stored bool, err error) {
	t := s.takeover()
	if t.At == 0 || t.Until == 0 {
		return false, nil
	}
	return s.merger.Import(ctx, t.Until, batch)
}

// ruleSites implements ruler.Sites.
type ruleSites struct{ *stack }

func (s ruleSites) Paired() bool               { return s.duties.Pairs }
func (s ruleSites) OtherSite() ruler.OtherSite { return ruler.OtherSite(s.site.Load().Coverage()) }

func (s ruleSites) MergedUntil() (until int64) {
	for _, resigned := range s.states.standby.Cursor().Site.Merged {
		until = max(until, resigned)
	}
	return until
}

// mergeProfile describes the samples that this site generates or elects.
func (s *stack) mergeProfile() merge.Profile {
	p := merge.Profile{PushInterval: time.Duration(s.file.Load().Barograph.Push.Interval).Milliseconds()}
	p.MarksPuts = s.duties.Pairs && s.gate(protocol.MarkedPuts)()
	if elections := s.pairs.Load(); elections != nil {
		p.PairLabel, p.Pairs = elections.Clusters()
	}

	view, _ := s.states.rules.View()
	for _, g := range view.Groups {
		// A group that is paused or invalid has no results.
		if parsed, _, err := s.ruling.Load().Group(g.Key); err == nil {
			p.RuleGroups = append(p.RuleGroups, ruleResults(parsed, g.Since))
		}
	}

	for _, o := range view.Outages {
		p.Outages = append(p.Outages, series.Span{Mint: o.Begin, Maxt: o.End})
	}
	// The ledger forgets old outages, but the former primary may return at any time.
	if t := s.takeover(); t.At != 0 && t.Until != 0 {
		p.Outages = append(p.Outages, series.Span{Mint: 0, Maxt: t.At})
	}
	return p
}

func ruleResults(g *rules.Group, since int64) merge.RuleGroup {
	interval := g.Interval.Milliseconds()
	phase := (g.Next(interval) - g.QueryOffset.Milliseconds()) % interval
	results := merge.RuleGroup{Interval: interval, Phase: phase, Since: since}
	for _, r := range g.Rules {
		if r.Kind == rules.Alerting {
			results.Alerts = append(results.Alerts, r.Name)
		} else {
			results.Records = append(results.Records, r.Name)
		}
	}
	return results
}

var errMerging = errors.New("samples are being merged with those of another site")

// settledRuleQuery is ruleQuery, but never sees samples that are half merged.
func (s *stack) settledRuleQuery(ctx context.Context, engine instantEngine, expr string, at int64) (vector promql.Vector, err error) {
	if !s.states.merge.BetweenPauses(ctx, func() { vector, err = ruleQuery(ctx, engine, expr, at) }) {
		return nil, &ruler.TemporaryError{Err: errMerging}
	}
	return vector, err
}
