package group

import (
	"fmt"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
)

const testInterval Schedule = 10_000

func newTestGroup() *Group {
	opts := &Options{Hasher: ingest.NewHasher(), Overlaps: NewOverlaps(), Lists: new(grouping.File), ListsTurns: func() bool { return true }}
	return New(opts, grouping.Of(map[string]string{"job": "j"}), NewView(nil), nil)
}

// put takes a text through all steps, and reports whether its pattern was known.
func put(t *testing.T, g *Group, now int64, text string) (known bool) {
	t.Helper()
	limits := check.Limits{MaxSeries: 100_000, Take: func(int64) error { return nil }}
	p := &Push{Body: check.Body{Data: []byte(text), Group: g.Key, Names: model.LegacyValidation, Limits: limits}, Replaces: true, Arrived: now}
	require.NoError(t, p.Scan(g.opts.Hasher, g.view))
	known = g.Knows(p)

	require.NoError(t, g.Read(p))
	g.Stage(p, now, testInterval)
	g.Claim()
	p.Outcome = Stored
	g.Commit(testInterval)
	g.Saved()
	g.Acknowledge(now)
	return known
}

// idle does what is due at a time.
func idle(g *Group, now int64) {
	g.Finish(g.AddDue(new(exposition.Batch), Timing{Now: now, Every: testInterval}))
	g.Saved()
	g.Shrink(now)
}

func TestPackedGroupsAreSmall(t *testing.T) {
	const series = 100
	var text []byte
	for i := range series {
		text = fmt.Appendf(text, "# HELP flink_task_metric%d metric%[1]d (scope: task)\n# TYPE flink_task_metric%[1]d gauge\n"+
			"flink_task_metric%[1]d{job_id=\"0123456789abcdef0123456789abcdef\",tm_id=\"127_0_0_1:34567_9a8b7c\",} 1.0\n", i)
	}
	g := newTestGroup()
	put(t, g, 1, string(text))
	require.Equal(t, Packed, g.State())
	p := g.packed
	require.Less(t, p.column.Bytes()+8*len(p.values)+4*len(p.shape.sources)+len(p.rest), 80*series)
}

// A job that pushes less often than its group is repeated is not parsed each time. After a long silence, no shapes are kept.
func TestRarePushesKeepTheirPattern(t *testing.T) {
	const minute = 60_000
	g, now := newTestGroup(), int64(1)
	require.False(t, put(t, g, now, "a 1\n"))
	for range 3 {
		now += 20 * minute
		idle(g, now)
		require.True(t, put(t, g, now, "a 2\n"))
		require.Equal(t, Packed, g.State())
	}

	require.False(t, put(t, g, now, "b 1\n"))
	idle(g, now+14*minute)
	require.Equal(t, Open, g.State(), "its pushes may differ again")
	idle(g, now+16*minute)
	require.Equal(t, Packed, g.State())
	require.True(t, put(t, g, now+17*minute, "b 2\n"))
}

func TestTextsThatHaveAPattern(t *testing.T) {
	for text, has := range map[string]bool{
		"":                                true,
		"# HELP a \n# any comment\na 1\n": true,
		"\ufeff  a{x=\"1 2\"} 1 \r\n":     true,
		"# TYPE s summary\ns_count 1\n":   true,
		"a 1\npush_time_seconds 2\n":      false,
		"  # HELP a is 1\na 1\n":          false,
		"a{x=\"1\"}1\n":                   false,
	} {
		g := newTestGroup()
		require.False(t, put(t, g, 1, text))
		require.Equal(t, has, put(t, g, 2, text), "%q", text)
	}
}

// A client that writes the same series in another order each time does not fill the memory with shapes.
func TestShapesAreLimited(t *testing.T) {
	const series = 50
	g := newTestGroup()
	for first := range series {
		var text []byte
		for i := range series {
			text = fmt.Appendf(text, "m%d 1\n", (first+i)%series)
		}
		put(t, g, int64(1+first), string(text))
		require.LessOrEqual(t, g.shapes.members, 2*shapesPerMember*(series+check.OwnSeries))
	}
	require.Len(t, g.members, series+check.OwnSeries)
}
