package push_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest/limit"
	. "github.com/barograph-db/barograph/ingest/push"
)

// numbered repeats a format with the numbers from 0 to n-1.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func field(num protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, num, protowire.BytesType), content))
}

func delimit(message string) string { return string(protowire.AppendString(nil, message)) }

// A push that is too large is rejected before it is parsed, which shows in how little is allocated.
func TestLimitsAreCheckedBeforeParsing(t *testing.T) {
	histogram := func(content string) string {
		return delimit(field(1, "h") + "\x18\x04" + field(4, field(7, content)))
	}
	for _, c := range []struct{ name, path, contentType, body, want string }{
		{"labels", backup, textType, "a{" + numbered(`l%d="x",`, 10_000) + "} 1\n", "line 1 has 10000 labels, the limit is 128"},
		{"labels on several lines", backup, textType, "a{" + numbered("l%d=\"\n\",", 10_000) + "} 1\n", "a quote is not closed"},
		{"labels in the URL", backup + numbered("/l%d/x", 1000), textType, "a 1\n", "the URL has more than 128 labels"},
		{"value in the URL", backup + "/l/" + strings.Repeat("x", 9000), textType, "a 1\n", "label-value-too-long"},
		{"line", backup, textType, "a " + strings.Repeat("\x01", 1<<20) + "\n", "line-too-long"},
		{"series", backup, textType, numbered("a%d 1\n", 50_010), "50010 series, the limit is 50000"},
		{"families", backup, textType, numbered("# HELP a%d a\n", 60_000), "in_flight_bytes"},
		{"series with a long group", backup + "/l/" + strings.Repeat("x", 8000), textType, numbered("a%d 1\n", 5000), "in_flight_bytes"},
		{"length of a message", backup, protobufType, string(binary.AppendUvarint(nil, 1<<30)), "cut off"},
		{"metrics", backup, protobufType, delimit(strings.Repeat(field(4, ""), 50_010)), "50010 series, the limit is 50000"},
		{"labels of a metric", backup, protobufType, delimit(field(4, strings.Repeat(field(1, ""), 200_000))), "in_flight_bytes"},
		{"series with a long name", backup, protobufType, delimit(field(1, strings.Repeat("a", 8000)) + strings.Repeat(field(4, ""), 5000)), "in_flight_bytes"},
		{"buckets", backup, protobufType, histogram(strings.Repeat(field(3, ""), 200_000)), "in_flight_bytes"},
		{"spans", backup, protobufType, histogram(strings.Repeat(field(12, ""), 200_000)), "in_flight_bytes"},
		{"native buckets", backup, protobufType, histogram(field(13, strings.Repeat("\x00", 1<<20))), "in_flight_bytes"},
		{"labels of an exemplar", backup, protobufType, histogram(field(16, strings.Repeat(field(1, ""), 200_000))), "in_flight_bytes"},
	} {
		inWorld(t, Settings{MaxSeries: 50_000}, func(w *world) {
			require.NoError(t, w.options.Intake.Limits().Set(limit.Options{InFlightBytes: 16 << 20}))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			code, answer := w.ask("PUT", c.path, c.body, "Content-Type", c.contentType)
			runtime.ReadMemStats(&after)
			require.Contains(t, []int{400, 413}, code, c.name)
			require.Contains(t, answer, c.want, c.name)
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(5*len(c.body)+1<<20), c.name)
		})
	}
}

func TestLineWithTooManyLabelsLosesNothingElse(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		code, answer := w.ask("PUT", backup, "a{x=\""+strings.Repeat("=", 200)+"\"} 1\nb{"+numbered(`l%d="x",`, 129)+"} 1\nc 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "err-barograph-too-many-labels")
		require.Contains(t, answer, "line 2 has 129 labels")
		require.Equal(t, 2, strings.Count(w.show(`"a"`, `"b"`, `"c"`), "__name__"))
	})
}

func TestMaxSeries(t *testing.T) {
	inWorld(t, Settings{MaxSeries: 4, Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 400, w.push("PUT", backup, numbered("a{i=\"%d\"} 1\n", 5)))
		require.Equal(t, 200, w.push("PUT", backup, numbered("a{i=\"%d\"} 1\n", 4)))
		require.Equal(t, 200, w.push("POST", backup, numbered("a{j=\"%d\"} 1\n", 4)), "a push may replace all series")
		code, answer := w.ask("PUT", backup, "b 1\n")
		require.Equal(t, 400, code)
		require.Contains(t, answer, "8 series of earlier pushes have not ended yet")
		w.after(11 * time.Second)
		require.Equal(t, 400, w.push("POST", backup, "b 1\n"))
		require.Equal(t, 200, w.push("PUT", backup, "b 1\n"))
		require.InDelta(t, 3, w.metric("refused_total"), 0)
	})
	inWorld(t, Settings{MaxSeries: 4}, func(w *world) {
		w.See(target(t, "[{job_name: pushed, honor_labels: true, static_configs: [{targets: ['localhost:9091']}], "+
			"metric_relabel_configs: [{action: drop, source_labels: [__name__], regex: a}]}]"))
		require.Equal(t, 200, w.push("PUT", backup, numbered("a{i=\"%d\"} 1\n", 10)+"b 1\n"), "dropped series don't count")
	})
}
