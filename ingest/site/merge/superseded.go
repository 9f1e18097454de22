package merge

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Fill merges one series at a time, and learns of its end from a stale marker. But a site writes none for a series that it has never
// had. So if a push has added a series at one site, and the other site has then replaced that metric or the group, or deleted it,
// only the rest of the group shows that the series has ended.

// pushTimeMetric is a series that every group has until it is deleted.
const pushTimeMetric = "push_time_seconds"

// groupMember summarizes a pushed series within a hole. A time is 0 if there is no such sample.
type groupMember struct {
	labels series.Labels
	class  class
	// pushed is the time of the last real push, ended that of the last stale marker, and alive that of the last value.
	pushed, ended, alive int64
	// put is the time of the last PUT, if the series is pushTimeMetric.
	put int64
}

func (g *groupMember) metric() string { return string(g.labels.Get(model.MetricNameLabel)) }

// EndSuperseded ends the pushed series that a newer push or deletion of their group would have ended at a single site. The hole must
// have been filled.
func (m *Merger) EndSuperseded(ctx context.Context, h Hole) error {
	diverged := m.divergedGroups(h.Groups)
	if len(diverged) == 0 {
		return nil
	}
	members, err := m.readMembers(ctx, h, slices.Concat(diverged...))
	if err != nil {
		return err
	}

	// Each end is merged as if the other site had written a stale marker.
	var ends []contested
	knowsPuts := h.MarksPuts && m.opts.Describe().MarksPuts
	for _, group := range diverged {
		for fp, t := range supersededIn(group, members, knowsPuts) {
			marker, err := history{{T: t, V: math.Float64frombits(value.StaleNaN)}}.encode()
			if err != nil {
				return fmt.Errorf("encode a stale marker: %w", err)
			}
			ended := chunk.Series{Fingerprint: fp, Labels: members[fp].labels, Chunks: marker}
			ends = append(ends, contested{ended, class{repeats: members[fp].class.repeats}})
		}
	}
	return m.mergeContested(ctx, decider{fork: h.fork(), span: h.Span, hole: &h}, ends)
}

// divergedGroups returns the series that either site has in each group whose lists differ.
func (m *Merger) divergedGroups(theirs []catalog.PushedGroup) (diverged [][]series.Fingerprint) {
	other := make(map[grouping.Group][]byte, len(theirs))
	for _, g := range theirs {
		other[grouping.Group(g.Key)] = g.List
	}
	for key, list := range m.opts.Lists.All() {
		if !slices.Equal(list, other[key]) {
			diverged = append(diverged, slices.Concat(seriesOf(list), seriesOf(other[key])))
		}
		delete(other, key)
	}
	for _, list := range other {
		diverged = append(diverged, seriesOf(list))
	}
	return diverged
}

// seriesOf returns the series of an encoded list. They include pushTimeMetric, which the list loses once Fill has ended it.
func seriesOf(encoded []byte) []series.Fingerprint {
	list, err := grouping.DecodeList(encoded)
	if err != nil || len(list.Stay) == 0 {
		return nil
	}
	pushTime := labels.NewBuilder(list.Common.Labels(new(labels.ScratchBuilder))).Set(model.MetricNameLabel, pushTimeMetric)
	return append(list.Stay, series.FromLabels(nil, pushTime.Labels()).Fingerprint())
}

// readMembers summarizes this site's samples of some series. Those without any are nil in the result.
func (m *Merger) readMembers(ctx context.Context, h Hole, wanted []series.Fingerprint) (map[series.Fingerprint]*groupMember, error) {
	of := feed.TimeRange{Mint: h.Mint - margin, Maxt: h.Maxt}
	members := make(map[series.Fingerprint]*groupMember, len(wanted))
	for _, fp := range wanted {
		members[fp] = nil
		of.Partitions = of.Partitions.With(partitionOf(fp))
	}

	classes := m.newClassifier(h.fork(), of.Partitions.Shards())
	var samples history
	err := scan(ctx, m.opts.Store, of, func(s chunk.Series) (err error) {
		if _, ok := members[s.Fingerprint]; !ok {
			return nil
		}
		if samples, err = decode(samples, s.Chunks, of.Span); err != nil {
			return fmt.Errorf("decode this site's samples of %s: %w", s.Labels, err)
		}
		members[s.Fingerprint] = summarize(slices.Clone(s.Labels), classes.classOf(s), samples)
		return nil
	})
	return members, err
}

func summarize(ls series.Labels, c class, samples history) *groupMember {
	member := &groupMember{labels: ls, class: c}
	for _, s := range samples {
		if s.Stale() {
			member.ended = s.T
			continue
		}
		member.alive = s.T
		if c.repeats.intervalAt(s.T) == 0 {
			member.pushed = s.T
		}

		// Only an accepted push stores its own time as the value.
		if grouping.MarksPut(s.T) && s.V == float64(s.T)/1000 {
			member.put = s.T
		}
	}
	return member
}

// supersededIn returns the series of a group that should have ended, and when. Without knowsPuts, each push counts as a POST.
func supersededIn(group []series.Fingerprint, members map[series.Fingerprint]*groupMember, knowsPuts bool) map[series.Fingerprint]int64 {
	var deleted, put int64
	replaced := map[string]int64{} // by metric
	var candidates []series.Fingerprint
	for _, fp := range group {
		switch member := members[fp]; {
		case member == nil:
		case member.metric() == pushTimeMetric:
			deleted, put = member.ended, member.put
		case len(member.class.repeats) == 1: // Otherwise its pushes may be those of another group.
			replaced[member.metric()] = max(replaced[member.metric()], member.pushed)
			candidates = append(candidates, fp)
		}
	}

	ends := map[series.Fingerprint]int64{}
	for _, fp := range candidates {
		member := members[fp]
		end := replaced[member.metric()]
		if knowsPuts {
			end = max(end, put)
		}
		if !member.class.expires { // A group with a TTL also ends at a site that its pushes don't reach.
			end = max(end, deleted)
		}

		// The series of one push may have the timestamps of different sites.
		isLater := end > member.pushed+member.class.repeats.longestInterval()
		if isLater && member.alive > member.ended {
			ends[fp] = end
		}
	}
	return ends
}
