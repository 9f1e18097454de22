package discover

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzTargets parses a target file in both formats. Discovery tells groups apart by their sources.
func FuzzTargets(f *testing.F) {
	f.Add([]byte(`[{"targets": ["a:1"], "labels": {"job": "x"}}, {"targets": []}]`))
	f.Add([]byte("- targets: [a:1]\n---\n- targets: [b:2]\n- null\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, path := range []string{"t.json", "t.yml"} {
			documents, err := parseTargets(path, text)
			sources := map[string]bool{}
			for _, d := range documents {
				if err != nil || d.err != nil {
					continue
				}
				for _, g := range d.groups {
					require.NotContains(t, sources, g.Source)
					sources[g.Source] = true
				}
			}
		}
	})
}
