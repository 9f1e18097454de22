package repair

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// reportTimeout limits a call of Replica.Unrecoverable, which may wait for a Raft leader.
const reportTimeout = 30 * time.Second

// unrecoverable returns the shards of which acknowledged samples may be on no replica, after all were compared. forgot says that
// this node has lost samples, and lacks whether another one has a gap.
func (m met) unrecoverable(p *placement.Placement, self placement.NodeID, forgot bool, lacks func(placement.NodeID) bool) (lost []series.Shard) {
	for _, s := range own(p, self) {
		someForgot, someWhole := forgot, false
		complete, _ := p.Replicas(s)
		for _, r := range complete {
			switch {
			case r.Node == self:
			case !m[meeting{s, r.Node}]:
				someForgot = true
			case !lacks(r.Node):
				someWhole = true
			}
		}

		if someForgot && !someWhole && !m.enough(p, self, []series.Shard{s}, forgot) {
			lost = append(lost, s)
		}
	}
	return lost
}

// lossReport reports the unrecoverable shards of one attempt at a gap. A report covers all earlier times, and the latest period
// is repaired first, so each shard is reported once.
type lossReport struct {
	*Repairer
	reported []series.Shard
}

// add reports the shards that the comparisons of a period leave unrecoverable.
func (l *lossReport) add(ctx context.Context, m met, span series.Span, forgot bool) error {
	p := l.opts.Cluster.Placement()
	lacking := l.opts.Replica.Incomplete(span)
	lost := m.unrecoverable(p, l.opts.Self, forgot, func(id placement.NodeID) bool { return slices.Contains(lacking, id) })
	lost = slices.DeleteFunc(lost, func(s series.Shard) bool { return slices.Contains(l.reported, s) })
	if len(lost) == 0 {
		return nil
	}

	l.opts.Logger.Error("Too many replicas have lost samples of the same time range; samples that none of them has are lost",
		"shards", len(lost), "to", time.UnixMilli(span.Maxt).UTC())
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if err := l.opts.Replica.Unrecoverable(ctx, setOf(p.Bits, lost), span.Maxt); err != nil {
		return fmt.Errorf("report the loss: %w", err)
	}
	l.reported = append(l.reported, lost...)
	return nil
}

// coversAll reports whether all of this node's shards were reported.
func (l *lossReport) coversAll() bool {
	return len(l.reported) > 0 && len(l.reported) >= len(own(l.opts.Cluster.Placement(), l.opts.Self))
}

// writeOff turns a gap of forgotten samples into one of missed samples, once all shards were reported. Queries then merge the
// replicas. Otherwise they would fail until the whole history is compared, which can take hours.
func (r *Repairer) writeOff(g Gap) error {
	return r.update(func(s *state) {
		others := slices.DeleteFunc(slices.Clone(s.Gaps), func(o Gap) bool { return equalGaps(o, g) })
		g.Forgot = false
		s.Gaps = withGap(others, g)
	})
}
