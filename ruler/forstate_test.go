package ruler_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// last implements Queries.Last.
func (f *fleet) last(_ context.Context, with labels.Labels, mint, maxt int64) (all []ruler.Sample, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, samples := range f.written {
		s := ruler.Sample{At: math.MinInt64}
		if s.Labels, err = parser.NewParser(parser.Options{}).ParseMetric(name); err != nil {
			return nil, err
		}
		for at, values := range samples {
			if at >= mint && at <= maxt && at > s.At {
				s.At, s.Value = at, values[0]
			}
		}
		matches := s.At >= mint
		with.Range(func(l labels.Label) { matches = matches && s.Labels.Get(l.Name) == l.Value })
		if matches {
			all = append(all, s)
		}
	}
	return all, nil
}

// An alert with `for: 30m` had been pending on a Prometheus for 20 minutes when that stopped. Three nodes start at minute 0,
// and the samples are imported at minute 3. The owner of the group dies at minute 6.
func TestAlertsResumeFromImportedSamples(t *testing.T) {
	const (
		noData = iota
		fine
		failing
	)
	// from returns an input that is first until a minute, and then failing.
	from := func(minute float64, first int) func(float64) int {
		return func(m float64) int {
			if m < minute {
				return first
			}
			return failing
		}
	}
	for _, c := range []struct {
		name     string
		expr     string                   // default: x > 0
		input    func(minute float64) int // default: failing
		stopped  time.Duration            // before the start of the nodes
		pending  time.Duration            // on Prometheus; default: 20 minutes
		instance string                   // on Prometheus; default: the same
		resolved bool                     // on Prometheus
		offset   time.Duration
		fires    int // minute
	}{
		{name: "continues", fires: 10},
		{name: "with a query offset", offset: 2 * time.Minute, fires: 10},
		{name: "the downtime does not count", stopped: 40 * time.Minute, fires: 10},
		{name: "was firing", pending: 2 * time.Hour, fires: 3},
		{name: "the first scrapes are missing", input: from(2, noData), fires: 12},
		{name: "was resolved", resolved: true, fires: 30},
		{name: "stopped too long ago", stopped: 58 * time.Minute, fires: 30},
		{name: "has other labels", instance: "b", fires: 30},
		{name: "was false after the move", input: from(2, fine), fires: 32},
		{name: "appears too late", input: from(7, noData), fires: 37},
		{name: "absent was false after the move", expr: "absent(x)", input: from(2, noData), fires: 32},
		{name: "disappeared after the move", input: func(m float64) int {
			if m > 1 && m < 2 {
				return noData
			}
			return failing
		}, fires: 32},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				if c.expr == "" {
					c.expr = "x > 0"
				}
				if c.pending == 0 {
					c.pending = 20 * time.Minute
				}
				if c.instance == "" {
					c.instance = "a"
				}
				if c.input == nil {
					c.input = from(0, failing)
				}
				began := time.Now()
				f := newFleet(t, 3, fmt.Sprintf("- {name: g, interval: 10s, query_offset: %s, rules: [{alert: A, expr: %q, for: 30m}]}\n",
					fmt.Sprint(c.offset.Seconds(), "s"), c.expr))
				when := func(states ...int) func(int64) (promql.Vector, error) {
					return func(at int64) (promql.Vector, error) {
						if slices.Contains(states, c.input(time.UnixMilli(at).Add(c.offset).Sub(began).Minutes())) {
							return one(1), nil
						}
						return nil, nil
					}
				}
				f.answers[c.expr], f.answers["x > bool 0"] = when(failing), when(fine, failing)
				f.edit = func(o *options) { o.Last = f.last }
				f.startAll()

				time.Sleep(3 * time.Minute)
				stopped := began.Add(-c.stopped)
				start := stopped.Add(-c.pending)
				state := ruler.Sample{
					Labels: labels.FromStrings("__name__", "ALERTS_FOR_STATE", "alertname", "A", "instance", c.instance),
					At:     stopped.Add(-c.offset).UnixMilli() - 1, Value: float64(start.Unix()),
				}
				imported := []ruler.Sample{state}
				if c.resolved {
					imported = append(imported, ruler.Sample{Labels: state.Labels, At: state.At + 1, Value: math.Float64frombits(value.StaleNaN)})
				}
				require.NoError(t, f.append(t.Context(), imported))

				time.Sleep(3 * time.Minute)
				view, _ := f.nodes[0].ledger.View()
				g := view.Groups[0]
				for _, alerts := range g.Alerts {
					if len(alerts) > 0 {
						require.Equal(t, c.fires < 30, alerts[0].ActiveAt == start.UnixMilli(), "the alert has the earlier start")
					}
				}
				f.kill(slices.IndexFunc(f.nodes, func(n *node) bool { return n.name == g.Node }))
				for len(f.told("A")) == 0 && time.Since(began) < time.Hour {
					time.Sleep(10 * time.Second)
				}
				require.NotEmpty(t, f.told("A"))
				require.InDelta(t, c.fires, time.UnixMilli(f.told("A")[0].StartsAt).Sub(began).Minutes(), 0.4)
			})
		})
	}
}

// A rule that replaces one with the same name but another expression does not resume from that rule's samples.
func TestAlertsDoNotResumeFromOwnSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const group = "- {name: %s, interval: 1m, rules: [{alert: A, expr: %s, for: 90m}]}\n"
		f := newFleet(t, 1, fmt.Sprintf(group, "g", "x"))
		f.answers["x"], f.answers["y"] = always(one(1)), always(one(1))
		f.edit = func(o *options) { o.Last = f.last }
		f.startAll()
		time.Sleep(20 * time.Minute)
		f.files[0].Groups = f.texts(fmt.Sprintf(group, "h", "y"))
		f.nodes[0].Apply(ruler.Settings{Files: f.files})
		time.Sleep(89 * time.Minute)
		require.Empty(t, f.told("A"))
		time.Sleep(3 * time.Minute)
		require.NotEmpty(t, f.told("A"))
	})
}
