package dirimport

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// maxSnapshotSkew is how much earlier than another one a replica may end, and still count as a copy of the same time.
const maxSnapshotSkew = int64(time.Hour / time.Millisecond)

// explanations say why a source lacks samples.
var explanations = map[coverage.Cause]string{
	coverage.Isolated:      "it could not reach most voters, which may have accepted writes without it",
	coverage.Lost:          "it has lost samples",
	coverage.Dropped:       "some of its shards have deleted days that others still have",
	coverage.OnDownNode:    "only a node that was down may have them",
	coverage.Copying:       "it had yet to copy them from its other site",
	coverage.RegionDown:    "one of its regions was unavailable",
	coverage.ClockDisputed: "the clocks of its nodes differed",
}

// policy returns what the import does about samples that its source lacks.
func (o *Options) policy() coverage.Policy {
	if o.AllowMissing {
		return coverage.AllowMissing
	}
	return coverage.Import
}

// reportMissing lists what --allow-missing accepts, or only warns of it with that flag.
func (im *importer) reportMissing(text string) {
	if im.AllowMissing {
		im.warn("the import lacks %s", text)
	} else {
		im.losses.add("%s. Add --allow-missing to accept that", text)
	}
}

// reportCoverage reports what a source lacks within the time range of the import, with one line for each cause. That range includes
// what a resumed import has skipped.
func (im *importer) reportCoverage(source string, covered coverage.Coverage) {
	var causes []coverage.Cause
	times := map[coverage.Cause][]extent{}
	for _, m := range covered.Missing {
		if im.Span != nil && !m.Overlaps(*im.Span) {
			continue
		}
		if times[m.Cause] == nil {
			causes = append(causes, m.Cause)
		}
		times[m.Cause] = append(times[m.Cause], extent{Span: m.Span})
	}

	for _, cause := range causes {
		text := fmt.Sprintf("samples %s that may be missing from %s (%s)", describeTimes(total(times[cause]).Span), source, cause)
		if explanation := explanations[cause]; explanation != "" {
			text += ": " + explanation
		}
		if im.policy().Accepts(cause) {
			im.reportMissing(text)
		} else {
			im.losses.add("%s", text)
		}
	}
}

// describeTimes is like between, for a time range that may be unbounded.
func describeTimes(span series.Span) string {
	hasStart, hasEnd := span.Mint > 0, span.Maxt < math.MaxInt64
	switch {
	case hasStart && hasEnd:
		return between(span)
	case hasStart:
		return "since " + date(span.Mint)
	case hasEnd:
		return "until " + date(span.Maxt)
	}
	return "of any time"
}

// reportSources reports what the running server and the directories of Barograph lack.
func (im *importer) reportSources() {
	if im.source != nil {
		im.reportCoverage("the source", im.source.Coverage())
		if im.source.MissedWindows() {
			im.reportMissing("the contents of the source's downsampled windows, which remote read cannot carry")
		}
	}

	for _, s := range im.stores {
		uncovered := s.lacks.Replica.Filter(func(m coverage.Missing) bool { return !im.otherReplicasHave(s, m.Span) })
		im.reportCoverage(s.path, s.lacks.Cluster.Merge(uncovered))

		// What a site has yet to copy is in the state of its cluster, which a directory alone does not yield.
		if s.belongsToSite() {
			im.reportMissing(fmt.Sprintf("whatever %s had yet to copy from its other site, which only its running server or a snapshot can tell", s.path))
		}
	}
}

// otherReplicasHave reports whether each shard of a store is also in the store of another node that lacks nothing of a time range.
func (im *importer) otherReplicasHave(s *store, span series.Span) bool {
	if s.replica == nil || len(s.replica.Shards) == 0 {
		return false
	}
	end := min(span.Maxt, total(s.extents()).Maxt, im.began.UnixMilli())

	unmatched := slices.Clone(s.replica.Shards)
	for _, other := range im.stores {
		lacking := other.lacks.Replica.Filter(func(m coverage.Missing) bool { return m.Overlaps(span) })
		if !isWholePeer(s.replica, other.replica) || !lacking.Complete() || total(other.extents()).Maxt+maxSnapshotSkew < end {
			continue
		}
		unmatched = slices.DeleteFunc(unmatched, func(shard int) bool {
			_, isHeld := slices.BinarySearch(other.replica.Shards, shard)
			return isHeld
		})
	}
	return len(unmatched) == 0
}

// isWholePeer reports whether other is another node of the same cluster, and was not catching up.
func isWholePeer(own, other *catalog.Snapshot) bool {
	if other == nil || other.CatchingUp {
		return false
	}
	return other.ClusterID == own.ClusterID && other.ShardCount == own.ShardCount && other.NodeID != own.NodeID
}

// DescribeLeftOut says what the server has left out although it has accepted the samples, with one phrase for each reason.
func DescribeLeftOut(r bulk.Result) (reasons []string) {
	if r.Displaced > 0 {
		verb := "overlap"
		if r.Displaced == 1 {
			verb = "overlaps"
		}
		reasons = append(reasons, fmt.Sprintf("%s that %s downsampled windows and cannot be added to them, for example of %s",
			counted(r.Displaced, "sample"), verb, oneLine(r.FirstDisplaced)))
	}
	if r.Replaced > 0 {
		reasons = append(reasons, fmt.Sprintf("the earlier samples of %s that more numerous samples have replaced, for example of %s",
			counted(r.Replaced, "downsampled window"), oneLine(r.FirstReplaced)))
	}
	if c := r.Conflicts; c.Samples > 0 {
		reasons = append(reasons, fmt.Sprintf("%s whose timestamps already have other values, for example of %s. To replace those values, "+
			"delete them and run this command again. POST /api/v1/admin/tsdb/delete_series?match[]=SELECTOR&start=%s&end=%s, with a selector of "+
			"the corrected series, deletes ALL their samples in that time: if the input lacks some of them, delete the single timestamps instead",
			counted(c.Samples, "sample"), oneLine(c.First), cli.ExactTime(c.Mint), cli.ExactTime(c.Maxt)))
	}
	return reasons
}

// ReportLeftOut fails a command if the server has left out samples that it had accepted, unless the user allows that.
func ReportLeftOut(s cli.Streams, command string, result bulk.Result, allowMissing bool) error {
	var errs []error
	for _, reason := range DescribeLeftOut(result) {
		if allowMissing {
			fmt.Fprintf(s.Err, "warning: the %s lacks %s\n", command, reason)
		} else {
			errs = append(errs, fmt.Errorf("%s: the server has left out %s. Add --allow-missing to keep what the server has", command, reason))
		}
	}
	return errors.Join(errs...)
}
