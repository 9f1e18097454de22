package ruler_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const injectedPanic = "an injected bug"

func TestPanicInARuleIsLoggedOnceAndNotRetried(t *testing.T) {
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: "{name: g, rules: [{record: r, expr: x}]}"}, rules.Options{})
	require.NoError(t, err)
	var log strings.Builder
	s := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		Queries: ruler.QueryFunc(func(context.Context, string, int64) (promql.Vector, error) { panic(injectedPanic) }),
		Logger:  slog.New(slog.NewTextHandler(&log, nil)),
	})

	failed := s.Evaluate(t.Context(), 0)
	require.Len(t, failed, 1)
	require.Equal(t, panics.Err.Error(), failed[0].Text)
	require.Equal(t, 1, strings.Count(log.String(), "stack="))
	require.Contains(t, log.String(), `rule=r panic="`+injectedPanic)
}

// The second node takes the group over, and first queries the series that its rules had.
func TestPanicFailsOnlyItsRule(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, "- {name: g, interval: 5s, rules: [{record: broken, expr: bug}, {record: fine, expr: always}]}\n")
		f.answers["bug"] = func(int64) (promql.Vector, error) { panic(injectedPanic) }
		f.answers["always"] = always(one(1))
		f.edit = func(o *options) {
			o.Last = func(context.Context, labels.Labels, int64, int64) ([]ruler.Sample, error) { panic(injectedPanic) }
		}
		f.startAll()
		time.Sleep(time.Minute)
		f.kill(0)
		time.Sleep(time.Minute)

		view, _ := f.nodes[1].ledger.View()
		require.Equal(t, panics.Err.Error(), view.Groups[0].Rules[0].Err)
		require.Empty(t, view.Groups[0].Rules[1].Err)
		recorded := f.timestamps(`{__name__="fine", instance="a"}`)
		require.Greater(t, len(recorded), 20)
	})
}

func TestGroupThatIgnoresItsTimeoutIsOverdue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const timeout = time.Minute
		f := newFleet(t, 1,
			"- {name: stuck, interval: 5s, rules: [{record: a, expr: hangs}]}\n",
			"- {name: fine, interval: 5s, rules: [{record: b, expr: always}]}\n")
		began, release := make(chan struct{}, 1), make(chan struct{})
		f.answers["always"] = always(one(1))
		f.answers["hangs"] = func(int64) (promql.Vector, error) {
			select {
			case began <- struct{}{}:
			default:
			}
			<-release
			return nil, nil
		}
		f.edit = func(o *options) { o.Timeout, o.Concurrency = timeout, 4 }
		f.startAll()

		<-began
		time.Sleep(timeout + time.Second)
		justAfterTimeout := f.nodes[0].Overdue()
		time.Sleep(10 * time.Second)
		later := f.nodes[0].Overdue()
		close(release)
		time.Sleep(time.Second)

		require.Empty(t, justAfterTimeout)
		require.Equal(t, []rules.Key{{Namespace: "rules.yml", Name: "stuck"}}, later)
		require.Empty(t, f.nodes[0].Overdue())
	})
}
