package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// assetRule returns a rule that records the status of a host.
func assetRule(host, status string) string {
	return fmt.Sprintf("{record: asset_info, expr: count, labels: {host: %s, status: %s}}", host, status)
}

// assetFleet returns three nodes that have evaluated some groups for over a minute.
func assetFleet(t *testing.T, groups ...string) *fleet {
	f := newFleet(t, 3)
	f.files = []rules.Source{f.file("r.yml", groups...)}
	f.answers["count"] = always(one1)
	f.edit = func(o *options) { o.Last = f.last }
	f.startAll()
	time.Sleep(70 * time.Second)
	return f
}

// seriesCounts returns for how many seconds since a time a selector has had each number of series.
func (f *fleet) seriesCounts(selector string, since time.Time) map[int]int {
	seconds := map[int]int{}
	for at := since; at.Before(time.Now()); at = at.Add(time.Second) {
		found, err := f.stored(selector, at.UnixMilli())
		require.NoError(f.t, err)
		seconds[len(found)]++
	}
	return seconds
}

// When the labels of a rule change, its host has exactly one series at any time, and so has a host whose rule stays the same.
func TestSeriesOfRulesWithNewLabels(t *testing.T) {
	const observed = 120 // seconds
	a, b, tested := assetRule("a", "new"), assetRule("b", "new"), assetRule("a", "tested")
	together := []string{groupOf("one", "20s", a, b)}
	apart := []string{groupOf("one", "20s", a), groupOf("two", "20s", b)}
	reload := func(path string, groups ...string) func(*fleet) {
		return func(f *fleet) { f.reload(f.file(path, groups...)) }
	}
	setGroup := func(f *fleet, text string) {
		require.NoError(f.t, f.nodes[0].SetGroup(f.t.Context(), "", "team", []byte(strings.Replace(strings.TrimSpace(text), "- ", "  ", 1))))
	}

	for name, c := range map[string]struct {
		before []string
		change func(*fleet)
	}{
		"another value":        {together, reload("r.yml", groupOf("one", "20s", tested, b))},
		"a label less":         {together, reload("r.yml", groupOf("one", "20s", "{record: asset_info, expr: count, labels: {host: a}}", b))},
		"another group name":   {together, reload("r.yml", groupOf("renamed", "20s", tested, b))},
		"another file":         {together, reload("other.yml", groupOf("one", "20s", tested, b))},
		"another interval":     {together, reload("r.yml", groupOf("one", "7s", tested, b))},
		"the other rule moves": {together, reload("r.yml", groupOf("one", "20s", tested), groupOf("two", "30s", b))},
		"two groups change":    {apart, reload("r.yml", groupOf("one", "20s", tested), groupOf("two", "20s", assetRule("b", "tested")))},
		"into the rule API": {together, func(f *fleet) {
			f.reload()
			setGroup(f, groupOf("one", "20s", tested, b))
		}},
		"within the rule API": {apart[1:], func(f *fleet) { setGroup(f, groupOf("one", "20s", tested)) }},
		"its node dies": {together, func(f *fleet) {
			view, _ := f.nodes[0].ledger.View()
			for i, n := range f.nodes {
				if n.name == view.Groups[0].Node {
					f.kill(i)
				}
			}
			f.reload(f.file("r.yml", groupOf("one", "20s", tested, b)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := assetFleet(t, c.before...)
				if !f.there(`asset_info{host="a"}`) {
					setGroup(f, groupOf("one", "20s", a))
					time.Sleep(time.Minute)
				}

				changed := time.Now()
				c.change(f)
				time.Sleep(time.Until(changed.Add(observed * time.Second)))

				require.False(t, f.there(`asset_info{host="a", status="new"}`))
				require.Equal(t, map[int]int{1: observed}, f.seriesCounts(`asset_info{host="a"}`, changed))
				require.Equal(t, map[int]int{1: observed}, f.seriesCounts(`asset_info{host="b"}`, changed))
			})
		})
	}
}

// statusGroup returns a group whose rule gets a status from its labels, or from its expression.
func statusGroup(name, status string, inExpression bool) string {
	if inExpression {
		return groupOf(name, "5s", fmt.Sprintf("{record: asset_info, expr: %s}", status))
	}
	return groupOf(name, "5s", assetRule("a", status))
}

// statusFleet returns three nodes that have evaluated a group for over a minute. It calls written after each write.
func statusFleet(t *testing.T, group string, written func([]ruler.Sample)) *fleet {
	f := newFleet(t, 3)
	f.files = []rules.Source{f.file("r.yml", group)}
	f.answers["count"] = always(one1)
	for _, status := range []string{"new", "tested"} {
		f.answers[status] = always(promql.Vector{{Metric: labels.FromStrings("status", status), F: 1}})
	}
	f.edit = func(o *options) {
		o.Last = f.last
		o.Append = func(ctx context.Context, samples []ruler.Sample) error {
			defer written(samples)
			return f.append(ctx, samples)
		}
	}

	f.startAll()
	time.Sleep(70 * time.Second)
	return f
}

// A group that gets another name and other labels leaves neither a gap nor an overlap, and neither does undoing that.
func TestRenameWithNewLabels(t *testing.T) {
	for _, inExpression := range []bool{false, true} {
		for _, undoAfter := range []time.Duration{0, 13 * time.Second, 20 * time.Second, time.Minute, 10 * time.Minute} {
			t.Run(fmt.Sprintf("in expression %t, undone after %s", inExpression, undoAfter), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					original := statusGroup("one", "new", inExpression)
					f := statusFleet(t, original, func([]ruler.Sample) {})

					changed := time.Now()
					f.reload(f.file("r.yml", statusGroup("renamed", "tested", inExpression)))
					if undoAfter > 0 {
						time.Sleep(undoAfter)
						f.reload(f.file("r.yml", original))
					}
					time.Sleep(time.Minute)

					since := changed.Add(-20 * time.Second)
					require.Equal(t, map[int]int{1: int(time.Since(since).Seconds())}, f.seriesCounts("asset_info", since))
					require.Equal(t, undoAfter == 0, f.there(`asset_info{status="tested"}`))

					// The rules run some seconds behind, so the first evaluation of the new one is for a time before the change.
					found, err := f.stored(`asset_info{status="tested"}`, changed.Add(-2*time.Second).UnixMilli())
					require.NoError(t, err)
					require.Len(t, found, 1)
				})
			})
		}
	}
}

// A group that was missing catches up, although another group that records the same metric has been edited meanwhile.
func TestMissingGroupCatchesUpBesideNamesake(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		missing, b := groupOf("one", "5s", assetRule("a", "new")), assetRule("b", "new")
		edited := groupOf("two", "5s", b, "{record: other, expr: count}")
		f := assetFleet(t, missing, groupOf("two", "5s", b))

		f.reload(f.file("r.yml", groupOf("two", "5s", b)))
		removed := time.Now()
		time.Sleep(40 * time.Second)
		f.reload(f.file("r.yml", edited))
		time.Sleep(5 * time.Second)
		f.reload(f.file("r.yml", missing, edited))
		time.Sleep(time.Minute)

		require.Equal(t, map[int]int{1: 85}, f.seriesCounts(`asset_info{host="a"}`, removed.Add(20*time.Second)))
	})
}

// A change is undone after its first evaluation has been written, and before that is committed.
func TestUndoOfUncommittedLabels(t *testing.T) {
	for _, inExpression := range []bool{false, true} {
		t.Run(fmt.Sprintf("in expression %t", inExpression), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				original, written := statusGroup("one", "new", inExpression), make(chan struct{})
				var once sync.Once
				f := statusFleet(t, original, func(samples []ruler.Sample) {
					if samples[0].Labels.Get("status") == "tested" {
						once.Do(func() {
							close(written)
							time.Sleep(time.Second)
						})
					}
				})

				changed := time.Now()
				f.reload(f.file("r.yml", statusGroup("one", "tested", inExpression)))
				<-written
				f.reload(f.file("r.yml", original))
				time.Sleep(time.Minute)

				require.Zero(t, f.seriesCounts("asset_info", changed.Add(-20*time.Second))[2])
				require.True(t, f.there(`asset_info{status="new"}`))
			})
		})
	}
}

// The expression changes after an evaluation has been written, and before that is committed. The new one repeats the timestamp.
func TestNewExpressionAfterUncommittedEvaluation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var armed atomic.Bool
		written := make(chan struct{})
		f := statusFleet(t, statusGroup("one", "new", true), func([]ruler.Sample) {
			if armed.CompareAndSwap(true, false) {
				close(written)
				time.Sleep(time.Second)
			}
		})

		armed.Store(true)
		<-written
		changed := time.Now()
		f.reload(f.file("r.yml", statusGroup("one", "tested", true)))
		time.Sleep(time.Minute)

		require.Equal(t, map[int]int{1: 80}, f.seriesCounts("asset_info", changed.Add(-20*time.Second)))
		require.True(t, f.there(`asset_info{status="tested"}`))
	})
}

// If several groups get other names and labels at once, none ends the series of another before that has been evaluated.
func TestAmbiguousReplacementsLeaveNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := assetFleet(t, groupOf("one", "20s", assetRule("a", "new")), groupOf("two", "20s", assetRule("b", "new")))

		changed := time.Now()
		f.reload(f.file("r.yml", groupOf("three", "20s", assetRule("a", "tested")), groupOf("four", "20s", assetRule("b", "tested"))))
		time.Sleep(2 * time.Minute)

		for _, selector := range []string{`asset_info{host="a"}`, `asset_info{host="b"}`} {
			seconds := f.seriesCounts(selector, changed)
			require.Zero(t, seconds[0], selector)
			require.Less(t, seconds[2], 20, selector)
		}
	})
}

// A later rule of the group never reads both series, and ALERTS never has an alert with both its old and its new labels.
func TestReadersOfRulesWithNewLabels(t *testing.T) {
	group := func(status string) string {
		return groupOf("one", "20s", assetRule("a", status), "{record: assets, expr: count(asset_info)}",
			fmt.Sprintf("{alert: Up, expr: count, labels: {status: %s}}", status))
	}
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, group("new"))
		f.edit = func(o *options) { o.Last = f.last }
		f.answers["count"] = always(one1)
		f.answers["count(asset_info)"] = func(at int64) (promql.Vector, error) {
			found, err := f.stored("asset_info", at)
			return one(float64(len(found))), err
		}
		f.startAll()
		time.Sleep(70 * time.Second)

		changed := time.Now()
		f.reload(f.file("rules.yml", group("tested")))
		time.Sleep(2 * time.Minute)

		require.Equal(t, map[int]int{1: 120}, f.seriesCounts("ALERTS", changed))
		require.Equal(t, map[int]int{1: 120}, f.seriesCounts("ALERTS_FOR_STATE", changed))
		const counted = `{__name__="assets", instance="a"}`
		timestamps := f.timestamps(counted)
		require.Greater(t, timestamps[len(timestamps)-1], changed.UnixMilli())
		for _, at := range timestamps {
			found, err := f.stored(counted, at)
			require.NoError(t, err)
			require.InDelta(t, 1, found[0].F, 0)
		}
	})
}

// The new rule is recorded even if the old series can't be looked up. They end with its next evaluation then.
func TestReplacedSeriesAreLookedUpAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, groupOf("one", "20s", assetRule("a", "new")))
		f.answers["count"] = always(one1)
		var lookups atomic.Int64
		f.edit = func(o *options) {
			o.Last = func(ctx context.Context, with labels.Labels, mint, maxt int64) ([]ruler.Sample, error) {
				if lookups.Add(1) == 1 {
					return nil, errors.New("too few replicas")
				}
				return f.last(ctx, with, mint, maxt)
			}
		}
		f.startAll()
		time.Sleep(70 * time.Second)
		f.reload(f.file("rules.yml", groupOf("renamed", "20s", assetRule("a", "new"))))
		time.Sleep(2 * time.Minute)
		require.Zero(t, lookups.Load(), "no rule has been replaced")

		changed := time.Now()
		f.reload(f.file("rules.yml", groupOf("renamed", "20s", assetRule("a", "tested"))))
		time.Sleep(2 * time.Minute)
		require.Zero(t, f.seriesCounts("asset_info", changed)[0])
		require.LessOrEqual(t, f.seriesCounts("asset_info", changed)[2], 20)

		settled := lookups.Load()
		require.Greater(t, settled, int64(1))
		time.Sleep(10 * time.Minute)
		require.Equal(t, settled, lookups.Load())
	})
}
