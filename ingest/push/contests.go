package push

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// contestReport describes the series that a group shares with groups of other nodes.
type contestReport struct {
	series  int
	example string
}

// Overlaps returns the number of this node's series that are in more than one group, and describes one of them:
//
//	{__name__="files", disk="a", job="backup"} is in the groups {job="backup"} and {disk="a", job="backup"}
func (g *Gateway) Overlaps() (n int, example string) {
	n, example = g.groupOpts.Overlaps.Describe()
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, report := range g.mu.contested {
		n += report.series
		example = max(example, report.example) // It must not change between calls.
	}
	return n, example
}

// settleContests lets a loaded group repeat a series that a group of another node has too only if it has the newer push. The
// series would otherwise alternate between their values. group.Overlaps does that for the groups of this node. Series that
// relabeling has merged get the newest value instead.
func (g *Gateway) settleContests(ctx context.Context, e *entry) error {
	contests := g.remoteContests(e)

	merged, mergedSeries := g.merged(), map[series.Fingerprint]bool{}
	pushed := map[grouping.Group]int64{}
	for other, contest := range contests {
		if merged != nil && (merged.Merges(e.Key) || merged.Merges(other)) {
			for _, fp := range contest.Series {
				mergedSeries[fp] = true
			}
			continue
		}

		var err error
		if pushed[other], err = g.lastPush(ctx, other); err != nil {
			return fmt.Errorf("read the time of the last push to %s: %w", other, err)
		}
	}

	e.Settle(contests, pushed)
	g.reportContests(e, contests)
	return g.takeOver(ctx, e, mergedSeries)
}

// remoteContests returns the series that a loaded group shares with each group of another node.
func (g *Gateway) remoteContests(e *entry) map[grouping.Group]group.Contest {
	switch rivals := grouping.NewRivals(g.opts.Lists, e.Key); {
	case rivals == nil:
		e.contests, e.contestsRevision = nil, 0
	case rivals.Revision != e.contestsRevision:
		e.contests, e.contestsRevision = e.Contests(rivals), rivals.Revision
	}

	remote := map[grouping.Group]group.Contest{}
	for other, contest := range e.contests {
		if mine, _ := g.mine(other.Hash()); !mine {
			contest.Series = slices.Clip(contest.Series) // AddTwins appends to it.
			remote[other] = contest
		}
	}
	if twins := g.twins(e.Key); twins != nil {
		e.AddTwins(remote, twins)
	}
	return remote
}

// reportContests records the contests of a group for Overlaps.
func (g *Gateway) reportContests(e *entry, contests map[grouping.Group]group.Contest) {
	var example string
	all := map[series.Fingerprint]bool{}
	for other, contest := range contests {
		for _, fp := range contest.Series {
			all[fp] = true
		}
		example = max(example, group.DescribeOverlap(contest.Example.String(), e.Key, other))
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if len(all) == 0 {
		delete(g.mu.contested, e)
	} else {
		g.mu.contested[e] = contestReport{series: len(all), example: example}
	}
}

// lastPush reads the time of the last accepted push to a group of another node. It returns 0 if that is not stored.
func (g *Gateway) lastPush(ctx context.Context, key grouping.Group) (pushed int64, _ error) {
	list, _ := grouping.DecodeList(g.opts.Lists.Get(key)) // A missing or damaged list has no series.
	selector := labels.NewBuilder(list.Common.Labels(new(labels.ScratchBuilder))).Set(model.MetricNameLabel, check.PushTime).Labels()

	now, every := g.now(), int64(g.every())
	err := g.opts.Select(scope.WithUser(ctx, nil), now-group.CatchUp-2*every, now+every, series.FromLabels(nil, selector), func(s Last) {
		_, isListed := slices.BinarySearch(list.Stay, series.FromLabels(nil, s.Labels).Fingerprint())
		if isListed && !group.Sample(s).Stale() {
			pushed = group.Milliseconds(s.V)
		}
	})
	return pushed, err
}
