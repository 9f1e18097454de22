package feed

import "github.com/barograph-db/barograph/storage/coverage"

// Losses returns what readers must record, because no node of the cluster has it. They cannot learn this from Read, since they
// read only the times that have changed.
func (s Store) Losses() coverage.Coverage {
	if s.Coverage == nil {
		return coverage.Coverage{}
	}

	var lost []coverage.Missing
	for _, m := range s.Coverage().Missing {
		if coverage.Feed.Action(m.Cause) == coverage.Record {
			// Shards mean nothing to another cluster.
			lost = append(lost, coverage.Missing{Cause: m.Cause, Span: m.Span})
		}
	}
	return coverage.Lacking(lost...)
}
