package ruler_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A restart is logged once, not for each group.
func TestLogOfARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var groups []string
		for i := range 20 {
			groups = append(groups, fmt.Sprintf("- {name: g%d, interval: 5s, rules: [{alert: A, expr: always}]}\n", i))
		}
		f := newFleet(t, 1, groups...)
		s := newSender(f)
		f.answers["always"] = always(one(1))
		var log bytes.Buffer
		f.edit = func(o *options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }
		f.startAll()
		s.run(0, 2*time.Minute, 1000)
		f.kill(0)
		log.Reset()
		time.Sleep(30 * time.Second)
		f.start(0)
		s.run(0, 2*time.Minute, 1000)
		f.kill(0)
		require.Equal(t, 1, strings.Count(log.String(), "Resumed rule evaluation after an outage"))
		require.Less(t, strings.Count(log.String(), "\n"), len(groups), log.String())
	})
}

func TestLogOfAFailedRuleHasItsTime(t *testing.T) {
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: "{name: g, rules: [{record: r, expr: x}]}"}, rules.Options{})
	require.NoError(t, err)
	var log bytes.Buffer
	s := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		Logger:  slog.New(slog.NewTextHandler(&log, nil)),
		Queries: ruler.QueryFunc(func(context.Context, string, int64) (promql.Vector, error) { return nil, errors.New("many-to-many") }),
		Append:  func(context.Context, []ruler.Sample) error { return nil },
	})
	at := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	require.Len(t, s.Evaluate(t.Context(), at.UnixMilli()), 1)
	require.Contains(t, log.String(), "at=2026-03-01T03:00:00.000Z")
}
