package ruler_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	counting = `
- name: counting
  interval: 5s
  rules:
  - record: counted
    expr: count
`
	alerting = `
- name: alerting
  interval: 5s
  rules:
  - alert: Down
    expr: down
    for: 1m
    annotations: {summary: "{{ $labels.instance }} has {{ $value }}"}
`
)

func always(v promql.Vector) func(int64) (promql.Vector, error) {
	return func(int64) (promql.Vector, error) { return v, nil }
}

// The evaluating node is killed every 20 s, and another one returns. No timestamp is missing or duplicated, and the alert
// fires, is sent and resolved on time.
func TestFailovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, counting, alerting)
		f.answers["count"] = func(at int64) (promql.Vector, error) { return one(float64(at)), nil }
		begin := time.Now()
		from, to := begin.Add(47*time.Second).UnixMilli(), begin.Add(199*time.Second).UnixMilli()
		f.answers["down"] = func(at int64) (promql.Vector, error) {
			if at >= from && at < to {
				return one(7), nil
			}
			return nil, nil
		}
		f.startAll()
		for round := range 15 {
			time.Sleep(17 * time.Second)
			victim := round % 3
			f.kill(victim)
			time.Sleep(3*time.Second + 500*time.Millisecond)
			f.start(victim)
		}
		time.Sleep(20 * time.Second)

		ts := f.timestamps(`{__name__="counted", instance="a"}`)
		require.Greater(t, len(ts), 60)
		for i := range ts[1:] {
			require.EqualValues(t, 5000, ts[i+1]-ts[i])
		}
		require.Less(t, time.Since(time.UnixMilli(ts[len(ts)-1])), arrives+6*time.Second)

		told := f.told("Down")
		require.NotEmpty(t, told)
		fired := told[0].StartsAt
		require.GreaterOrEqual(t, fired, from+60_000)
		require.Less(t, fired, from+66_000)
		require.WithinDuration(t, time.UnixMilli(fired), told[0].at, 10*time.Second)
		resolvedAt, repeats := int64(0), 0
		var last time.Time
		for _, s := range told {
			require.Equal(t, fired, s.StartsAt)
			require.Equal(t, "a has 7", s.Annotations.Get("summary"))
			if s.EndsAt <= s.at.UnixMilli() {
				if resolvedAt == 0 {
					resolvedAt = s.EndsAt
					require.WithinDuration(t, time.UnixMilli(to), s.at, 11*time.Second)
				}
				require.Equal(t, resolvedAt, s.EndsAt)
				continue
			}
			require.Zero(t, resolvedAt, "a resolved alert does not fire again")
			if !last.IsZero() && s.at.Sub(last) < 50*time.Second {
				repeats++
			}
			last = s.at
		}
		require.GreaterOrEqual(t, resolvedAt, to)
		require.Less(t, resolvedAt, to+6_000)
		require.LessOrEqual(t, repeats, 15)
	})
}

// All nodes are down for a while: `for` durations and firing alerts continue, nothing is resolved while samples are missing,
// and alerts whose cause is gone are resolved after the grace period.
func TestOutage(t *testing.T) {
	testenv.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, alerting)
		var gone atomic.Bool
		f.answers["down"] = func(int64) (promql.Vector, error) {
			if gone.Load() {
				return nil, nil
			}
			return one(1), nil
		}
		f.startAll()
		time.Sleep(90 * time.Second)
		told := f.told("Down")
		require.NotEmpty(t, told)
		for i := range f.nodes {
			f.kill(i)
		}
		time.Sleep(20 * time.Minute)
		gone.Store(true)
		f.startAll()
		time.Sleep(4 * time.Minute)
		for _, s := range f.told("Down") {
			require.Greater(t, s.EndsAt, s.at.UnixMilli(), "the alert is not resolved")
			require.Equal(t, told[0].StartsAt, s.StartsAt)
		}
		require.Greater(t, len(f.told("Down")), len(told)+3, "the alert is sent repeatedly")
		time.Sleep(2 * time.Minute)
		all := f.told("Down")
		require.LessOrEqual(t, all[len(all)-1].EndsAt, all[len(all)-1].at.UnixMilli())
	})
}

// An incomplete query changes nothing.
func TestIncompleteQueries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, counting, alerting)
		f.answers["count"] = always(one(1))
		var broken atomic.Bool
		f.answers["down"] = func(int64) (promql.Vector, error) {
			if broken.Load() {
				return nil, &ruler.TemporaryError{Err: errNoLeader}
			}
			return one(1), nil
		}
		f.startAll()
		time.Sleep(90 * time.Second)
		broken.Store(true)
		time.Sleep(10 * time.Minute)
		told := f.told("Down")
		for i, s := range told {
			require.Greater(t, s.EndsAt, s.at.UnixMilli(), "the alert is not resolved")
			if i > 0 {
				require.Less(t, s.at.UnixMilli(), told[i-1].EndsAt, "the alert does not expire before it is sent again")
			}
		}
		require.Greater(t, told[len(told)-1].EndsAt, time.Now().UnixMilli())
		view, _ := f.nodes[0].ledger.View()
		require.Contains(t, view.Groups[0].Rules[0].Err, errNoLeader.Error())
		require.Less(t, time.Since(time.UnixMilli(view.Groups[1].At)), arrives+6*time.Second, "other groups are not delayed")
	})
}

// The first owner of a group dies before it has evaluated it: its timestamps still begin with that owner.
func TestFirstOwnerDies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, counting)
		f.answers["count"] = always(one(1))
		begin := time.Now()
		f.startAll()
		view, _ := f.nodes[0].ledger.View()
		for len(view.Groups) == 0 || view.Groups[0].Node == "" {
			time.Sleep(time.Millisecond)
			view, _ = f.nodes[0].ledger.View()
		}
		for i := range f.nodes {
			f.kill(i)
		}
		require.Empty(t, f.timestamps(`{__name__="counted", instance="a"}`))
		time.Sleep(time.Minute)
		f.startAll()
		time.Sleep(2 * time.Minute) // For one of them rules wait for samples.
		ts := f.timestamps(`{__name__="counted", instance="a"}`)
		require.Less(t, ts[0], begin.Add(7*time.Second).UnixMilli())
		for i := range ts[1:] {
			require.EqualValues(t, 5000, ts[i+1]-ts[i])
		}
	})
}

// Evaluations missed because others were slow for some seconds are made up for. A group that is always too slow skips
// timestamps instead of falling behind.
func TestSlowEvaluations(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, counting)
		f.answers["count"] = always(one(1))
		var takes atomic.Int64
		f.edit = func(o *options) {
			o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
				time.Sleep(time.Duration(takes.Load()))
				return f.query(ctx, expr, at)
			}
		}
		f.startAll()
		time.Sleep(17 * time.Second)
		takes.Store(int64(9 * time.Second))
		time.Sleep(44 * time.Second) // five evaluations
		takes.Store(0)
		time.Sleep(time.Minute)
		ts := f.timestamps(`{__name__="counted", instance="a"}`)
		require.Greater(t, len(ts), 21)
		for i := range ts[1:] {
			require.EqualValues(t, 5000, ts[i+1]-ts[i])
		}
		require.Less(t, time.Since(time.UnixMilli(ts[len(ts)-1])), arrives+6*time.Second)

		takes.Store(int64(12 * time.Second))
		time.Sleep(10 * time.Minute)
		ts = f.timestamps(`{__name__="counted", instance="a"}`)
		require.Less(t, time.Since(time.UnixMilli(ts[len(ts)-1])), arrives+30*time.Second)
	})
}

// The machine started with a clock that was hours ahead, and has set it since: rules continue at once, pending and firing
// alerts stay, and those whose cause is gone are resolved.
func TestClockWasAhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, counting, alerting)
		var over atomic.Bool
		f.answers["count"] = always(one(1))
		f.answers["down"] = func(int64) (promql.Vector, error) {
			if over.Load() {
				return nil, nil
			}
			return one(1), nil
		}
		f.startAll()
		time.Sleep(90 * time.Second)
		f.kill(0)
		view, _ := f.nodes[0].ledger.View()
		ahead := ledger.New()
		for _, g := range view.Groups {
			r := g.Record()
			for _, at := range []*int64{&r.Since, &r.At, &r.Began} {
				*at += (8 * time.Hour).Milliseconds()
			}
			for i := range r.Alerts {
				for j := range r.Alerts[i].Put {
					a := &r.Alerts[i].Put[j]
					for _, at := range []*int64{&a.ActiveAt, &a.FiredAt, &a.LastSentAt, &a.ValidUntil} {
						*at += (8 * time.Hour).Milliseconds()
					}
				}
			}
			c := ledger.Command{Carry: r}
			ahead.Apply(c.Encode())
		}
		f.nodes[0].ledger = ahead
		begin := time.Now()
		f.start(0)
		time.Sleep(2 * time.Minute)

		ts := f.timestamps(`{__name__="counted", instance="a"}`)
		last := begin.UnixMilli()
		for _, at := range ts {
			if at > last {
				require.LessOrEqual(t, at-last, int64(10_000))
				last = at
			}
		}
		require.Less(t, time.Since(time.UnixMilli(last)), arrives+6*time.Second)
		told := 0
		for _, s := range f.told("Down") {
			if s.at.After(begin) {
				told++
				require.Greater(t, s.EndsAt, s.at.UnixMilli(), "the alert fires")
				require.Less(t, s.EndsAt, s.at.Add(time.Hour).UnixMilli())
				require.Less(t, s.StartsAt, begin.UnixMilli(), "the alert has not started again")
			}
		}
		require.GreaterOrEqual(t, told, 2)
		over.Store(true)
		time.Sleep(time.Minute)
		all := f.told("Down")
		require.LessOrEqual(t, all[len(all)-1].EndsAt, all[len(all)-1].at.UnixMilli(), "the alert is resolved")
	})
}
