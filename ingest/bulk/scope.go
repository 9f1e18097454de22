package bulk

import (
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// force applies a scope to sorted series, in their memory, and rejects those outside of it. New labels change the order of the
// series, and may make some of them equal; these are joined. take accounts for the memory of the new labels.
func (v *validator) force(s *scope.Scope, all []chunk.Series, take func(int64) error) ([]chunk.Series, error) {
	kept := all[:0]
	for _, one := range all {
		if !v.validLabels(one) { // It leaves the labels in v.pairs.
			continue
		}
		given := len(v.pairs)
		var err error
		if v.pairs, err = s.Force(v.pairs); err != nil {
			v.result.reject(ingest.OutOfScope, chunk.CountSamples(one.Chunks), func() string { return err.Error() + ": " + describeSeries(one.Labels) })
			continue
		}
		if len(v.pairs) > given {
			size := len(one.Labels)
			for _, p := range v.pairs[given:] {
				size += len(p.Name) + len(p.Value) + 4
			}
			if err := take(int64(size)); err != nil {
				return nil, err
			}
			if one.Labels, err = series.FromPairs(make(series.Labels, 0, size), v.pairs); err != nil {
				return nil, &ingest.Error{Reason: ingest.BadMessage, Err: err}
			}
			one.Fingerprint, v.relabelled = one.Labels.Fingerprint(), true
		}
		one.Chunks = slices.Clip(one.Chunks) // Joining must not overwrite the chunks of the next series.
		kept = append(kept, one)
	}
	if v.relabelled {
		kept = sortSeries(kept)
	}
	return kept, nil
}
