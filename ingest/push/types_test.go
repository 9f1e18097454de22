package push_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/storage/frame"
)

const (
	untypedParts = "req_sum 5\nreq_count 2\n"
	summary      = "# TYPE req summary\n" + untypedParts
	gaugeCount   = "# TYPE req_count gauge\nreq_count 7\n"
)

// listed returns the types of the families that the API lists for the only group, each with its value or count.
func (w *world) listed() map[string]string {
	w.t.Helper()
	text, err := w.Part(w.t.Context(), JSONListing)
	require.NoError(w.t, err)
	var groups []map[string]json.RawMessage
	require.NoError(w.t, json.Unmarshal(text, &groups))
	require.Len(w.t, groups, 1)

	all := map[string]string{}
	for name, raw := range groups[0] {
		var family struct {
			Type    string
			Metrics []struct{ Value, Count string }
		}
		if json.Unmarshal(raw, &family) != nil || strings.HasPrefix(name, "push_") {
			continue // It is not a family that was pushed.
		}
		for _, m := range family.Metrics {
			all[name] = strings.TrimSpace(fmt.Sprint(all[name], " ", family.Type, " ", m.Value, m.Count))
		}
	}
	return all
}

// restartWithTypes restarts the gateway on a storage that has the metadata of these metrics, from any group.
func (w *world) restartWithTypes(types map[string]string) {
	w.options.Metadata = func(context.Context) (all []frame.Metadata, _ error) {
		for metric, typ := range types {
			all = append(all, frame.Metadata{Metric: metric, Type: typ})
		}
		return all, nil
	}
	w.restart()
}

func TestSeriesBecomePartsOfASummary(t *testing.T) {
	for _, before := range []string{untypedParts, gaugeCount} {
		inWorld(t, Settings{}, func(w *world) {
			require.Equal(t, 200, w.push("PUT", backup, before))
			require.Equal(t, 200, w.push("PUT", backup, summary))
			require.Equal(t, 200, w.push("POST", backup, summary), before)
			require.Equal(t, map[string]string{"req": "SUMMARY 2"}, w.listed())
			require.Equal(t, 400, w.push("POST", backup, gaugeCount), "a Pushgateway refuses it too")
		})
	}
}

func TestTypesOfOtherGroupsRefuseNoPushAfterARestart(t *testing.T) {
	types := map[string]string{"req": "summary", "req_count": "gauge"}
	for name, c := range map[string]struct {
		before, after  string
		loaded, pushed map[string]string
	}{
		"a summary": {summary, summary, map[string]string{"req": "SUMMARY 2"}, map[string]string{"req": "SUMMARY 2"}},
		"a gauge":   {gaugeCount, gaugeCount, map[string]string{"req_count": "UNTYPED 7"}, map[string]string{"req_count": "GAUGE 7"}},
		"series without a type": {
			untypedParts + "req_count{l=\"gone\"} 1\n", "req_count 3\n", nil, map[string]string{"req_count": "UNTYPED 3", "req_sum": "UNTYPED 5"},
		},
	} {
		inWorld(t, Settings{}, func(w *world) {
			require.Equal(t, 200, w.push("POST", backup, c.before))
			w.restartWithTypes(types)
			loaded := w.listed()
			if c.loaded != nil {
				require.Equal(t, c.loaded, loaded, name)
			}
			require.Equal(t, 200, w.push("POST", backup, c.after), name)
			require.Equal(t, c.pushed, w.listed(), name)
		})
	}
}

func TestProcessesDisagreeOnAType(t *testing.T) {
	for name, c := range map[string]struct {
		first, second string
		want          map[string]string
	}{
		"a gauge and a histogram": {
			"# TYPE x gauge\nx{p=\"1\"} 7\n", "# TYPE x histogram\nx_bucket{le=\"+Inf\"} 1\nx_sum 3\nx_count 1\n",
			map[string]string{"x": "UNTYPED 7", "x_bucket": "UNTYPED 1", "x_sum": "UNTYPED 3", "x_count": "UNTYPED 1"},
		},
		"a summary and a gauge": {
			summary, "# TYPE req_count gauge\nreq_count{p=\"1\"} 7\n",
			map[string]string{"req_sum": "UNTYPED 5", "req_count": "GAUGE 2 GAUGE 7"},
		},
	} {
		inWorld(t, Settings{}, func(w *world) {
			for range 2 {
				require.Equal(t, 200, w.push("PUT", sharedGroup, c.first))
				require.Equal(t, 200, w.push("PUT", sharedGroup, c.second))
			}
			require.Equal(t, c.want, w.listed(), name)
		})
	}
}

// A scraper that converts classic histograms needs the lines of each together, and its buckets in order.
func TestBucketsAreShownInOrder(t *testing.T) {
	histograms := func(bounds ...string) string {
		text := "# TYPE h histogram\n"
		for _, p := range []string{"a", "b"} {
			for _, bound := range bounds {
				text += fmt.Sprintf("h_bucket{p=%q,le=%q} 1\n", p, bound)
			}
			text += fmt.Sprintf("h_sum{p=%q} 1\nh_count{p=%q} 1\n", p, p)
		}
		return text
	}
	requireOrder := func(w *world, want ...string) {
		var lines []string
		for line := range strings.Lines(w.scrape(nil)) {
			if strings.HasPrefix(line, "h_") {
				lines = append(lines, line)
			}
		}
		perMetric := len(want) + 2
		require.Len(t, lines, 2*perMetric)
		for i, line := range lines {
			first := lines[i-i%perMetric]
			require.Equal(t, strings.Contains(first, `p="a"`), strings.Contains(line, `p="a"`), lines)
			if i%perMetric < len(want) {
				require.Contains(t, line, fmt.Sprintf("le=%q", want[i%perMetric]), lines)
			}
		}
	}
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, histograms("2.5", "10.5", "+Inf")))
		w.after(time.Second)
		require.Equal(t, 200, w.push("PUT", backup, histograms("0.5", "2.5", "10.5", "+Inf")))
		requireOrder(w, "0.5", "2.5", "10.5", "+Inf")

		w.restartWithTypes(map[string]string{"h": "histogram"})
		requireOrder(w, "0.5", "2.5", "10.5", "+Inf")
	})
}
