package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// toldOnTime fails the test unless an alert is sent by a time, and has not expired for the receiver since.
func (f *fleet) toldOnTime(name string, by time.Time) {
	f.t.Helper()
	told := f.told(name)
	require.NotEmpty(f.t, told)
	require.Less(f.t, told[0].at, by)
	for i, s := range told {
		require.Greater(f.t, s.EndsAt, s.at.UnixMilli(), "the alert is not resolved")
		if i > 0 {
			require.Less(f.t, s.at.UnixMilli(), told[i-1].EndsAt, "the alert does not expire before it is sent again")
		}
	}
	require.Greater(f.t, told[len(told)-1].EndsAt, time.Now().UnixMilli())
}

// Alerts fire and are sent even if nothing can be written, and report the error. They wait for that once, also for the
// samples of a recording rule of their group.
func TestAlertsThatCanNotBeWritten(t *testing.T) {
	for _, group := range []string{alerting, alerting + "  - {record: recorded, expr: down}\n"} {
		bubble.Test(t, func(t *testing.T) {
			f := newFleet(t, 1, group)
			f.answers["down"] = always(one(1))
			var full atomic.Bool
			f.edit = func(o *options) {
				o.Append = func(ctx context.Context, samples []ruler.Sample) error {
					if full.Load() {
						return &ruler.TemporaryError{Err: errors.New("the disk is full")}
					}
					return f.append(ctx, samples)
				}
			}
			begin := time.Now()
			f.startAll()
			time.Sleep(58 * time.Second) // They fire after a minute.
			full.Store(true)
			time.Sleep(2 * time.Minute)
			f.toldOnTime("Down", begin.Add(130*time.Second))
			for range 10 {
				time.Sleep(time.Minute)
				view, _ := f.nodes[0].ledger.View()
				require.Equal(t, "the disk is full", view.Groups[0].Rules[0].Err)
				require.Less(t, time.Since(time.UnixMilli(view.Groups[0].At)), arrives+6*time.Second, "only the first write is retried for long")
			}
			f.toldOnTime("Down", begin.Add(130*time.Second))
			full.Store(false)
			time.Sleep(11 * time.Second)
			view, _ := f.nodes[0].ledger.View()
			require.Empty(t, view.Groups[0].Rules[0].Err)
			require.NotEmpty(t, f.timestamps(`{__name__="ALERTS", alertname="Down", alertstate="firing", instance="a"}`))
		})
	}
}

// While nothing can be stored, the series of an alert pass out of the lookback. It resolves only if they stay away afterwards.
func TestAlertsOutlastFullDisks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lookback, grace = 5 * time.Minute, 5 * time.Minute
		f := newFleet(t, 1, alerting)
		var full, missing atomic.Bool
		f.answers["down"] = func(at int64) (promql.Vector, error) {
			if missing.Load() {
				return nil, nil
			}
			return always(one(1))(at)
		}
		f.edit = func(o *options) {
			o.Append = func(ctx context.Context, samples []ruler.Sample) error {
				if full.Load() {
					return &ruler.TemporaryError{Err: errors.New("the disk is full")}
				}
				return f.append(ctx, samples)
			}
		}
		f.startAll()
		time.Sleep(2 * time.Minute)
		fired := time.Now()

		full.Store(true)
		time.Sleep(lookback)
		missing.Store(true)
		time.Sleep(2 * grace)
		full.Store(false)
		time.Sleep(grace - time.Minute)
		f.toldOnTime("Down", fired)

		time.Sleep(2 * time.Minute)
		told := f.told("Down")
		require.Less(t, told[len(told)-1].EndsAt, time.Now().UnixMilli(), "the alert is resolved after the grace period")
	})
}

// The only group can't be evaluated for long: one node keeps trying, and repeats firing alerts.
func TestOneGroupThatFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, alerting)
		var broken atomic.Bool
		f.answers["down"] = func(int64) (promql.Vector, error) {
			if broken.Load() {
				return nil, &ruler.TemporaryError{Err: errNoLeader}
			}
			return one(1), nil
		}
		begin := time.Now()
		f.startAll()
		time.Sleep(90 * time.Second)
		view, _ := f.nodes[0].ledger.View()
		lease := view.Groups[0].Lease
		broken.Store(true)
		time.Sleep(20 * time.Minute)
		f.toldOnTime("Down", begin.Add(80*time.Second))
		view, _ = f.nodes[0].ledger.View()
		require.Equal(t, lease, view.Groups[0].Lease)
	})
}

// More groups fail than can be evaluated concurrently: a healthy one is still on time.
func TestFailingGroupsLeaveTurns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		groups := []string{counting}
		for i := range 10 {
			groups = append(groups, strings.NewReplacer("counting", fmt.Sprint("failing", i), "counted", "failed", "count", "fail").Replace(counting))
		}
		f := newFleet(t, 1, groups...)
		f.answers["count"] = always(one(1))
		f.answers["fail"] = func(int64) (promql.Vector, error) { return nil, &ruler.TemporaryError{Err: errNoLeader} }
		var latest atomic.Int64
		f.edit = func(o *options) {
			o.Concurrency = 2
			o.Append = func(ctx context.Context, samples []ruler.Sample) error {
				latest.Store(max(latest.Load(), time.Now().UnixMilli()-samples[0].At))
				return f.append(ctx, samples)
			}
		}
		f.startAll()
		time.Sleep(5 * time.Minute)
		require.Greater(t, len(f.timestamps(`{__name__="counted", instance="a"}`)), 55)
		require.Less(t, latest.Load(), (arrives + time.Second).Milliseconds())
	})
}

// A node that starts with many groups does not send more concurrent queries than usual.
func TestManyGroupsAreRecalled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var groups []string
		for i := range 100 {
			groups = append(groups, strings.Replace(counting, "name: counting", fmt.Sprint("name: g", i), 1))
		}
		f := newFleet(t, 1, groups...)
		f.answers["count"] = always(one(1))
		var running, most atomic.Int64
		f.edit = func(o *options) {
			o.Concurrency = 3
			o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
				most.Store(max(most.Load(), running.Add(1)))
				defer running.Add(-1)
				return f.query(ctx, expr, at)
			}
		}
		f.startAll()
		time.Sleep(time.Minute)
		f.kill(0)
		f.start(0)
		time.Sleep(time.Minute)
		require.EqualValues(t, 3, most.Load())
	})
}

// Rules are reloaded repeatedly, each time between a commit and its answer.
func TestReloadsDelayNoAlert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, alerting)
		f.answers["down"] = always(one(1))
		f.edit = func(o *options) {
			o.Propose = func(ctx context.Context, c []byte) ([]byte, error) {
				result, err := f.propose(ctx, f.nodes[0], c)
				if strings.Contains(string(c), `"evaluated"`) {
					f.nodes[0].Apply(ruler.Settings{Files: f.files})
					if !sleepFor(ctx, 100*time.Millisecond) {
						return nil, ctx.Err()
					}
				}
				return result, err
			}
		}
		begin := time.Now()
		f.startAll()
		time.Sleep(3 * time.Minute)
		f.toldOnTime("Down", begin.Add(75*time.Second))

		f.kill(0)
		back := time.Now()
		f.start(0)
		time.Sleep(time.Millisecond)
		f.nodes[0].Apply(ruler.Settings{Files: f.files}) // Before the first evaluation.
		time.Sleep(7 * time.Second)
		told := f.told("Down")
		require.Greater(t, told[len(told)-1].at, back, "the alert is sent again, since the first notice may be lost")
	})
}

// After an outage the evaluations of the last minutes are made up for; older ones are skipped and counted.
func TestCatchUpIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, counting)
		f.answers["count"] = always(one(1))
		var reg *prometheus.Registry
		f.edit = func(o *options) {
			reg = prometheus.NewRegistry()
			o.Registerer, o.CatchUp = reg, 2*time.Minute
		}
		f.startAll()
		time.Sleep(time.Minute)
		f.kill(0)
		time.Sleep(10 * time.Minute)
		f.start(0)
		back := time.Now()
		time.Sleep(2 * time.Minute) // Rules wait for samples for a minute, which does not make them late.

		ts := f.timestamps(`{__name__="counted", instance="a"}`)
		var gap, after int
		for i, at := range ts[1:] {
			if step := int(at-ts[i]) / 5000; step > 1 {
				require.Zero(t, gap, "there is only one gap")
				gap, after = step-1, len(ts)-1-i
				require.GreaterOrEqual(t, at, back.Add(-2*time.Minute).UnixMilli())
				require.Less(t, at, back.Add(-2*time.Minute+6*time.Second).UnixMilli())
			}
		}
		require.InDelta(t, 98, gap, 2) // of 8 minutes, and of the seconds in which samples may come
		require.InDelta(t, gap, metric(t, reg, "barograph_rule_group_iterations_missed_total"), 0)
		require.InDelta(t, gap+after, metric(t, reg, "barograph_rule_group_iterations_total"), 1)
		require.InDelta(t, 0.01, metric(t, reg, "barograph_rule_group_last_rule_duration_sum_seconds"), 1e-9)
	})
}

// metric returns the sum of a counter or gauge over its labels.
func metric(t *testing.T, reg *prometheus.Registry, name string) (sum float64) {
	t.Helper()
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// Groups that one node can't carry are spread over the others, without missing or duplicate timestamps.
func TestGroupsAreSpread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var groups []string
		for i := range 6 {
			groups = append(groups, strings.NewReplacer("name: counting", fmt.Sprint("name: g", i), "counted", fmt.Sprint("counted", i)).Replace(counting))
		}
		f := newFleet(t, 3, groups...)
		f.answers["count"] = always(one(1))
		f.edit = func(o *options) {
			processor := make(chan struct{}, 1)
			o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
				processor <- struct{}{}
				defer func() { <-processor }()
				if !sleepFor(ctx, 700*time.Millisecond) {
					return nil, ctx.Err()
				}
				return f.query(ctx, expr, at)
			}
		}
		f.startAll()
		time.Sleep(15 * time.Minute)
		owners := map[string]int{}
		view, _ := f.nodes[0].ledger.View()
		for i, g := range view.Groups {
			owners[g.Node]++
			ts := f.timestamps(fmt.Sprintf(`{__name__="counted%d", instance="a"}`, i))
			require.Greater(t, len(ts), 170)
			for i := range ts[1:] {
				require.EqualValues(t, 5000, ts[i+1]-ts[i])
			}
		}
		require.Greater(t, len(owners), 1, "%v", owners)
	})
}

const crowded = `
- name: crowded
  interval: 5s
  rules:
  - {alert: Many, expr: many}
  - {alert: Few, expr: few}
  - {alert: Down, expr: down}
`

// sized returns n alerts with labels of some length.
func sized(n, bytes int) promql.Vector {
	all := make(promql.Vector, n)
	for i := range all {
		all[i] = promql.Sample{Metric: labels.FromStrings("i", fmt.Sprint(i), "x", strings.Repeat("x", bytes)), F: 1}
	}
	return all
}

// crowd returns a fleet whose rules find as many alerts as the test sets.
func crowd(t *testing.T, bytes int) (f *fleet, many, few *atomic.Int64) {
	f, many, few = newFleet(t, 1, counting, crowded), &atomic.Int64{}, &atomic.Int64{}
	f.edit = func(o *options) { o.Resend = 15 * time.Second }
	f.answers["count"], f.answers["down"] = always(one(1)), always(one(1))
	f.answers["many"] = func(int64) (promql.Vector, error) { return sized(int(many.Load()), bytes), nil }
	f.answers["few"] = func(int64) (promql.Vector, error) { return sized(int(few.Load()), 1), nil }
	return f, many, few
}

// crowdedStatus returns the status of these rules.
func (f *fleet) crowdedStatus() []ruler.RuleStatus {
	status := f.nodes[0].Status()
	g := status[slices.IndexFunc(status, func(g ruler.GroupStatus) bool { return g.Name == "crowded" })]
	require.Less(f.t, time.Since(g.Began), 6*time.Second)
	return g.Rules
}

// There is no room for more alerts of a rule, which reports that. Firing alerts are still sent and resolved, and the other
// rules and groups are evaluated normally.
func TestNoRoomForAlerts(t *testing.T) {
	testenv.NoRace(t)
	bubble.Test(t, func(t *testing.T) {
		f, many, few := crowd(t, 9000)
		// The ledger is filled by a group that no node can parse, so it never changes.
		quarter := strings.Repeat("x", ledger.MaxBytes/4-5000)
		fill := ledger.Command{Carry: &ledger.Record{
			Namespace: "x", Name: "x", YAML: "x", Origin: ledger.FromAPI,
			Alerts: []ledger.Change{{Rule: 1, Put: []ledger.Alert{{Labels: ledger.LabelSet{"a", quarter, "b", quarter, "c", quarter, "d", quarter}}}}},
		}}
		command := fill.Encode()
		for _, n := range f.nodes {
			_, err := ledger.DecodeResult(n.ledger.Apply(command), 0)
			require.NoError(t, err)
		}
		begin := time.Now()
		many.Store(1)
		f.startAll()
		time.Sleep(20 * time.Second)
		many.Store(20)
		time.Sleep(20 * time.Second)
		few.Store(1)
		time.Sleep(90 * time.Second) // Alerts expire after a minute.

		f.toldOnTime("Down", begin.Add(15*time.Second))
		f.toldOnTime("Few", begin.Add(55*time.Second))
		f.toldOnTime("Many", begin.Add(15*time.Second))
		status := f.crowdedStatus()
		require.Contains(t, status[0].Err, "19 alerts are left out or not updated")
		require.Len(t, status[0].Alerts, 1)
		require.Empty(t, status[1].Err)
		require.Greater(t, len(f.timestamps(`{__name__="counted", instance="a"}`)), 23)

		few.Store(0)
		many.Store(0)
		time.Sleep(11 * time.Second)
		for _, name := range []string{"Few", "Many"} {
			told := f.told(name)
			last := told[len(told)-1]
			require.LessOrEqual(t, last.EndsAt, last.at.UnixMilli(), "it is resolved")
		}
	})
}

// More alerts change than one command can have: the rest follows with the next evaluation.
func TestManyAlertsAtOnce(t *testing.T) {
	testenv.NoRace(t)
	bubble.Test(t, func(t *testing.T) {
		f, many, few := crowd(t, 100_000)
		f.edit = func(o *options) {
			o.Resend = 15 * time.Second
			o.Append = func(context.Context, []ruler.Sample) error { return nil } // These samples are many, and are not checked.
		}
		begin := time.Now()
		f.startAll()
		time.Sleep(10 * time.Second)
		many.Store(100)
		few.Store(1)
		status := f.crowdedStatus()
		for i := 0; i < 60 && status[0].Err == ""; i++ {
			time.Sleep(100 * time.Millisecond)
			status = f.crowdedStatus()
		}
		require.Regexp(t, "^[34].* alerts wait for the next evaluation: ", status[0].Err)
		require.Greater(t, len(status[0].Alerts), 50)
		require.Empty(t, status[1].Err)
		time.Sleep(16 * time.Second)
		f.toldOnTime("Down", begin.Add(15*time.Second))
		f.toldOnTime("Few", begin.Add(20*time.Second))
		status = f.crowdedStatus()
		require.Empty(t, status[0].Err)
		require.Len(t, status[0].Alerts, 100)

		many.Store(0)
		time.Sleep(11 * time.Second)
		require.Empty(t, f.crowdedStatus()[0].Alerts)
		firing := map[string]bool{}
		for _, s := range f.told("Many") {
			firing[s.Labels.Get("i")] = s.EndsAt > s.at.UnixMilli()
		}
		require.Len(t, firing, 100)
		for _, fires := range firing {
			require.False(t, fires)
		}
	})
}
