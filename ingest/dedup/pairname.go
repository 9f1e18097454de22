package dedup

import (
	"slices"
	"strings"

	"github.com/barograph-db/barograph/ingest"
)

// The name of a pair is the value of its cluster label. If its writer has a scope, the name begins with scopeMark and the
// ID of the scope. No other name does, since label values are valid UTF-8, which never contains that byte.
const (
	scopeMark        = "\xff"
	scopePrefixBytes = len(scopeMark) + len(ingest.ScopeID{})
)

// appendScopePrefix appends what the names of all pairs of a scope begin with, which is nothing without a scope.
func appendScopePrefix(dst []byte, id ingest.ScopeID) []byte {
	if id == (ingest.ScopeID{}) {
		return dst
	}
	return append(append(dst, scopeMark...), id[:]...)
}

// splitPair returns the scope prefix of a pair's name, and the value of its cluster label.
func splitPair(pair string) (prefix, cluster string) {
	if len(pair) < scopePrefixBytes || !strings.HasPrefix(pair, scopeMark) {
		return "", pair
	}
	return pair[:scopePrefixBytes], pair[scopePrefixBytes:]
}

// clusterOf returns the name under which the writer of a pair knows it.
func clusterOf(pair string) string {
	_, cluster := splitPair(pair)
	return cluster
}

// Clusters returns the name of the cluster label, and its sorted values in all known pairs.
func (e *Elections) Clusters() (label string, values []string) {
	e.table.mu.RLock()
	defer e.table.mu.RUnlock()
	for pair := range e.table.mu.pairs {
		values = append(values, clusterOf(pair))
	}
	slices.Sort(values)
	return e.opts.ClusterLabel, slices.Compact(values)
}
