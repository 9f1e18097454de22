package push_test

import (
	"context"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

// merge returns what a node without groups shows to a scraper, if other nodes have these texts.
func merge(t *testing.T, texts ...string) (merged string) {
	inWorld(t, Settings{}, func(w *world) {
		w.options.Others = func(context.Context, bool) (parts [][]byte, _ error) {
			for _, text := range texts {
				parts = append(parts, []byte(text))
			}
			return parts, nil
		}
		w.restart()
		merged = w.scrape(nil)
	})
	return merged
}

// The groups of several nodes are exposed like those of one node.
func TestMerge(t *testing.T) {
	a := `# HELP a One.
# TYPE a gauge
a{instance="",job="1"} 1 1000
# TYPE b gauge
b{instance="",job="1"} 1 1000
c{instance="",job="1",x=" }"} 1 1000
c{instance="",job="2"} 1 1000
# TYPE s summary
s{instance="",job="1",quantile="0.5"} 1 1000
s_sum{instance="",job="1"} 1 1000
`
	b := `# TYPE a gauge
a{instance="",job="1"} 2 2000
a{instance="",job="2"} 3 1000
# TYPE b counter
b{instance="",job="2"} 1 1000
# TYPE "d.e" counter
{"d.e",instance="",job="2"} 1 1000
# TYPE s summary
s_sum{instance="",job="2"} 1 1000
`
	want := `# HELP a One.
# TYPE a gauge
a{instance="",job="1"} 2 2000
a{instance="",job="2"} 3 1000
b{instance="",job="1"} 1 1000
b{instance="",job="2"} 1 1000
c{instance="",job="1",x=" }"} 1 1000
c{instance="",job="2"} 1 1000
# TYPE s summary
s{instance="",job="1",quantile="0.5"} 1 1000
s_sum{instance="",job="1"} 1 1000
s_sum{instance="",job="2"} 1 1000
`
	got := merge(t, a, b)
	quoted := "# TYPE \"d.e\" counter\n{\"d.e\",instance=\"\",job=\"2\"} 1 1000\n"
	require.Contains(t, got, quoted)
	require.Equal(t, want, strings.Replace(got, quoted, "", 1))
	require.Equal(t, a, merge(t, a))
	require.Empty(t, merge(t, "", ""))
	parser := expfmt.NewTextParser(model.UTF8Validation)
	_, err := parser.TextToMetricFamilies(strings.NewReader(got))
	require.NoError(t, err)
}

// Two groups may have metrics with the same name and different types: neither is rejected, and the exposed text is
// valid.
func TestGroupsOfDifferentTypes(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/1", "# TYPE a gauge\na 1\n# TYPE b gauge\nb 1\n"))
		require.Equal(t, 200, w.push("PUT", "/metrics/job/2", "# TYPE a counter\na 2\n# TYPE b histogram\nb_bucket{le=\"1\"} 1\nb_bucket{le=\"+Inf\"} 1\nb_sum 1\nb_count 1\n"))
		text, err := w.Part(w.t.Context(), false)
		require.NoError(t, err)
		require.NotContains(t, string(text), "# TYPE a")
		require.Contains(t, string(text), `a{instance="",job="2"} 2 `)
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(string(text)))
		require.NoError(t, err)
		require.Len(t, families["a"].GetMetric(), 2)
		_, err = w.Part(w.t.Context(), true)
		require.NoError(t, err)
	})
}
