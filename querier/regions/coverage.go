package regions

import (
	"context"
	"math"
	"time"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// coverageHeader says that a client understands frameCoverage, or that a server sends it. Others are refused, since their partial
	// answers would pass for whole ones.
	coverageHeader = "Barograph-Coverage-Frame"
	// fromStandby begins the warning of a standby.
	fromStandby = "the response comes from its standby, which has samples up to "
)

// policy returns the policy with which the region reads.
func (q *wireRequest) policy() coverage.Policy {
	if q.incomplete {
		return coverage.PartialQuery
	}
	return coverage.Query
}

// standbyCoverage returns what this cluster lacks of its region because it is only a standby.
func (r *Regions) standbyCoverage() coverage.Coverage {
	if r.opts.Until == nil {
		return coverage.Coverage{}
	}

	until := r.opts.Until()
	return coverage.Lacking(coverage.Missing{
		Cause: coverage.RegionDown,
		Mint:  until.UnixMilli() + 1, Maxt: math.MaxInt64,
		Warning: fromStandby + until.UTC().Format(time.RFC3339),
	})
}

// cover adds the coverage to a response that is about to end.
func (r *reply) cover(c coverage.Coverage) {
	if !c.Complete() {
		r.buf = fields.AppendText(append(r.buf, frameCoverage), c.JSON())
	}
}

// adopt adds what a region's response lacks to the read of ctx. The region has applied the policy of queries, so adopt fails
// for a reader that accepts less, such as federation.
func (m *member) adopt(ctx context.Context, c coverage.Coverage) error {
	if err := coverage.PolicyOf(ctx).Check(c); err != nil {
		return err
	}

	for _, missing := range c.Missing {
		missing.Warning = m.request.passOn(m.name, missing.String())
		missing.Region = m.name
		coverage.Note(ctx, missing)
	}
	return nil
}

// absentLocked records that the region is left out, or replaced by a cluster that may lack samples.
func (m *member) absentLocked(warning error) {
	m.request.warnLocked(warning)
	m.absence = []coverage.Missing{{Cause: coverage.RegionDown, Span: series.Always(), Region: m.name, Warning: warning.Error()}}
}

// noteAbsence adds the region's absence, if any, to the read of ctx.
func (m *member) noteAbsence(ctx context.Context) {
	m.request.mu.Lock()
	defer m.request.mu.Unlock()
	coverage.Note(ctx, m.absence...)
}
