package dashboards

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"uid": "a/b", "title": "Nodes", "tags": ["x", 1], "panels": []}`))
	f.Add([]byte(`{"metadata": {"name": "n"}, "spec": {"rows": [{}]}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, body, err := parse("team/nodes.json", text); err == nil {
			require.True(t, json.Valid(body))
			require.NotEmpty(t, s.UID)
			require.NotRegexp(t, notInUID, s.UID)
			require.LessOrEqual(t, len(s.Tags), maxTags)
		}
	})
}
