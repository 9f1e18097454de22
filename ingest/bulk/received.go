package bulk

import (
	"slices"

	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/scope"
)

// receivedHeader with the value "true" marks a request whose samples the server has already accepted as text or by remote write.
const receivedHeader = "Barograph-Received"

// relabel gives sorted series the labels under which the write path has stored them, in their memory, and leaves out those that it has
// dropped. take accounts for the memory of the new labels.
func (v *validator) relabel(rules *relabeling.Rules, s *scope.Scope, all []chunk.Series, take func(int64) error) ([]chunk.Series, error) {
	kept := all[:0]
	for _, one := range all {
		one.Labels = rules.Preview(one.Labels)
		if len(one.Labels) == 0 || !one.Labels.Matches(s.Matchers()) {
			continue
		}
		if err := take(int64(cap(one.Labels))); err != nil {
			return nil, err
		}
		one.Fingerprint = one.Labels.Fingerprint()
		one.Chunks = slices.Clip(one.Chunks) // Joining must not overwrite the chunks of the next series.
		kept = append(kept, one)
	}
	v.relabelled = true
	return sortSeries(kept), nil
}
