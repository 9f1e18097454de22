package textimport

import (
	"context"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// retention finds the samples that retention rules have already expired. The write path would accept them, although no query
// returns them. The zero value finds none.
type retention struct {
	policy expiry.Policy
	latest int64 // of the policy's cutoffs
	scope  *scope.Scope
	rules  *relabeling.Rules

	cutoffs map[ingest.Key]int64 // of the series in the current batch
}

func newRetention(ctx context.Context, policy expiry.Policy, rules *relabeling.Rules) retention {
	return retention{policy: policy, latest: policy.Latest(), scope: scope.Of(ctx), rules: rules, cutoffs: map[ingest.Key]int64{}}
}

// expired returns an error if the sample that a line has at time t has expired.
func (im *importer) expired(key ingest.Key, src *sourceLine, t int64) error {
	r := &im.retention
	if len(r.policy.Rules) == 0 || t >= r.latest {
		return nil
	}

	cutoff, known := r.cutoffs[key]
	if !known {
		cutoff = expiry.Never
		if stored := im.storedLabels(src); stored != nil {
			cutoff = r.policy.Cutoff(stored)
		}
		r.cutoffs[key] = cutoff
	}
	if t >= cutoff {
		return nil
	}
	return fmt.Errorf("before %s: %s", time.UnixMilli(cutoff).UTC().Format(time.RFC3339), ingest.Clip(string(src.text)))
}

// storedLabels returns the labels of a line's series after the scope and relabeling. It returns nil if the series is dropped or
// invalid, which the write path reports.
func (im *importer) storedLabels(src *sourceLine) series.Labels {
	r := &im.retention
	pairs, err := im.appendPairs(nil, src)
	if err == nil && r.scope != nil {
		pairs, err = r.scope.Force(pairs)
	}
	if err != nil {
		return nil
	}

	ls, err := series.FromPairs(nil, pairs)
	if err != nil {
		return nil
	}
	if r.rules != nil {
		ls = r.rules.Preview(ls)
	}
	if !ls.Matches(r.scope.Matchers()) {
		return nil
	}
	return ls
}
