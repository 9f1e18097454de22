package share

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzReport(f *testing.F) {
	f.Add(Report{View: 1, Generation: 2, Applied: 3}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := DecodeReport(b); err == nil {
			encoded := r.Append(nil)
			require.Equal(t, b[:len(encoded)], encoded)
		}
	})
}

// FuzzNodeState covers gossip and notifications, which have the same contents.
func FuzzNodeState(f *testing.F) {
	f.Add(NodeState{Groups: true, View: 3}.Append(nil))
	f.Add(NodeState{Scrapes: true, Targets: true, Jobs: 1, Discoveries: "\x01\x02\x00\x03\x01"}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := DecodeNodeState(b); err == nil {
			again, err := DecodeNodeState(s.Append(nil))
			require.NoError(t, err)
			require.Equal(t, s, again)
		}
	})
}

func FuzzJobs(f *testing.F) {
	ours := []Job{{Name: "node", Config: 1, Targets: 2, Sum: 3}}
	f.Add([]byte(`[{"name": "node", "config": 1, "targets": -2}, {"name": "flink"}, null]`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var theirs []Job
		if json.Unmarshal(b, &theirs) == nil {
			require.Empty(t, Compare("a", theirs, "b", theirs))
			require.Len(t, Compare("a", ours, "b", theirs), len(Compare("b", theirs, "a", ours)))
		}
	})
}
