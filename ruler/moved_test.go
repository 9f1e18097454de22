package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// groupOf is the text of a group with some rules.
func groupOf(name, interval string, rules ...string) string {
	return fmt.Sprintf("\n- name: %s\n  interval: %s\n  rules:\n  - %s\n", name, interval, strings.Join(rules, "\n  - "))
}

// file is a rule file.
func (f *fleet) file(path string, groups ...string) rules.Source {
	return rules.Source{Path: path, Groups: f.texts(groups...)}
}

// reload gives all living nodes other rule files, and nodes that start later, too.
func (f *fleet) reload(files ...rules.Source) {
	f.files = files
	for _, n := range f.nodes {
		if n.alive {
			n.Apply(ruler.Settings{Files: files})
		}
	}
}

// there reports whether a query finds a series now.
func (f *fleet) there(selector string) bool {
	found, err := f.stored(selector, time.Now().UnixMilli())
	require.NoError(f.t, err)
	return len(found) > 0
}

// agreed retries a change until there is a leader.
func (f *fleet) agreed(change func() error) {
	err := change()
	for ; errors.Is(err, errNoLeader); err = change() {
		time.Sleep(time.Second)
	}
	require.NoError(f.t, err)
}

const (
	recordAB = `{record: "a:b", expr: count}`
	recordCD = `{record: "c:d", expr: count}`
)

// Queried every second, a series exists without interruption while its rule moves between groups in any way, and ends two
// intervals after the rule's last sample once no group has it.
func TestSeriesOfRulesThatMove(t *testing.T) {
	api := func(f *fleet, text string) {
		require.NoError(f.t, f.nodes[0].SetGroup(context.Background(), "", "team", []byte(strings.Replace(strings.TrimSpace(text), "- ", "  ", 1))))
	}
	one := groupOf("one", "20s", recordAB)
	for name, move := range map[string]func(f *fleet){
		"a group has another name": func(f *fleet) { f.reload(f.file("r.yml", groupOf("two", "20s", recordAB))) },
		"a file has another path":  func(f *fleet) { f.reload(f.file("/etc/r.yml", one)) },
		"a rule is in another group": func(f *fleet) {
			f.reload(f.file("r.yml", groupOf("one", "20s", recordCD), groupOf("other", "20s", recordCD, recordAB)))
		},
		"another interval": func(f *fleet) { f.reload(f.file("r.yml", groupOf("two", "60s", recordAB))) },
		"the rule API, then no file": func(f *fleet) {
			api(f, one)
			time.Sleep(7 * time.Second)
			f.reload()
		},
		"no file, then the rule API": func(f *fleet) {
			f.reload()
			time.Sleep(7 * time.Second)
			api(f, one)
		},
		"the leader dies then": func(f *fleet) {
			f.reload(f.file("r.yml", groupOf("two", "20s", recordAB)))
			f.kill(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				f.files = []rules.Source{f.file("r.yml", one, groupOf("other", "20s", recordCD))}
				f.answers["count"] = always(one1)
				f.startAll()
				time.Sleep(70 * time.Second)
				move(f)
				for s := range 300 {
					require.True(t, f.there(`{__name__="a:b"}`), "second %d", s)
					time.Sleep(time.Second)
				}
				f.reload()
				for _, n := range f.nodes {
					if n.alive {
						_ = n.RemoveGroup(context.Background(), rules.Key{Namespace: "team"})
						break
					}
				}
				require.True(t, f.there(`{__name__="a:b"}`))
				time.Sleep(150 * time.Second)
				require.False(t, f.there(`{__name__="a:b"}`), "the series has ended")
			})
		})
	}
}

var one1 = one(1)

// Stale markers are written two intervals after the last sample, by the next leader too, and retried until that succeeds.
// Continued series get none.
func TestMarkersOfFormerRules(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.files = []rules.Source{f.file("r.yml", groupOf("one", "10s", recordAB, recordCD, `{alert: Up, expr: count}`))}
		f.answers["count"] = always(one1)
		var full atomic.Bool
		var refused atomic.Int64
		f.edit = func(o *options) {
			o.Append = func(ctx context.Context, samples []ruler.Sample) error {
				if full.Load() {
					refused.Add(1)
					return fmt.Errorf("the disk is full")
				}
				return f.append(ctx, samples)
			}
		}
		f.startAll()
		time.Sleep(65 * time.Second)
		ended := []string{
			`{__name__="a:b", instance="a"}`, `{__name__="ALERTS", alertname="Up", alertstate="firing", instance="a"}`,
			`{__name__="ALERTS_FOR_STATE", alertname="Up", instance="a"}`,
		}
		full.Store(true)
		f.reload(f.file("r.yml", groupOf("one", "10s", recordCD)))
		time.Sleep(50 * time.Second)
		require.Positive(t, refused.Load())
		f.kill(0)
		time.Sleep(20 * time.Second)
		full.Store(false)
		time.Sleep(90 * time.Second)
		for _, name := range ended {
			ts := f.timestamps(name)
			require.EqualValues(t, 20_000, ts[len(ts)-1]-ts[len(ts)-2], name)
			require.False(t, f.there(name))
		}
		require.True(t, f.there(`{__name__="c:d"}`))
		view, _ := f.nodes[1].ledger.View()
		require.Len(t, view.Removed, 1)
		require.True(t, view.Removed[0].Marked)
		time.Sleep(time.Hour)
		view, _ = f.nodes[1].ledger.View()
		require.Empty(t, view.Removed)
	})
}

// A firing or pending alert continues when its rule moves: by a reload or a restart, with both rules present for a while or
// neither. Nothing is resolved, and Alertmanager gets the same alert.
func TestAlertsOfRulesThatMove(t *testing.T) {
	const down = `{alert: Down, expr: "down", for: 2m, labels: {team: a}}`
	group := groupOf("alerting", "5s", down)
	single := func(text string) []byte { return []byte(strings.Replace(strings.TrimSpace(text), "- ", "  ", 1)) }
	reload := func(f *fleet, files ...rules.Source) { f.reload(files...) }
	restart := func(f *fleet, files ...rules.Source) {
		for i := range f.nodes {
			f.kill(i)
		}
		f.files = files
		time.Sleep(10 * time.Second)
		f.startAll()
	}
	type change = func(f *fleet, files ...rules.Source)
	for how, change := range map[string]change{"reload": reload, "restart": restart} {
		for name, move := range map[string]func(f *fleet){
			"path":  func(f *fleet) { change(f, f.file("/etc/r.yml", group)) },
			"group": func(f *fleet) { change(f, f.file("r.yml", groupOf("renamed", "7s", down))) },
			"file to API": func(f *fleet) {
				change(f)
				time.Sleep(15 * time.Second)
				require.NoError(f.t, f.nodes[0].SetGroup(context.Background(), "", "team", single(group)))
			},
			"API and file": func(f *fleet) {
				text := groupOf("api", "5s", `{alert: Down, for: 2m, expr: ' down ', labels: {'team': "a"}}`)
				require.NoError(f.t, f.nodes[0].SetGroup(context.Background(), "", "team", single(text)))
				time.Sleep(30 * time.Second)
				change(f)
			},
		} {
			t.Run(how+"/"+name, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					f := newFleet(t, 3)
					f.files = []rules.Source{f.file("r.yml", group)}
					var gone atomic.Bool
					f.answers["down"] = func(int64) (promql.Vector, error) {
						if gone.Load() {
							return nil, nil
						}
						return one1, nil
					}
					f.startAll()
					began := time.Now()
					time.Sleep(time.Minute)
					move(f) // The alert is pending.
					for len(f.told("Down")) == 0 {
						require.Less(t, time.Since(began), 4*time.Minute)
						time.Sleep(time.Second)
					}
					first := f.told("Down")[0]
					require.Greater(t, first.StartsAt, began.Add(2*time.Minute).UnixMilli())
					time.Sleep(time.Minute)
					f.reload(f.file("again.yml", groupOf("again", "5s", down)))
					_ = f.nodes[0].RemoveGroup(context.Background(), rules.Key{Namespace: "team"})
					time.Sleep(10 * time.Minute)
					for i, s := range f.told("Down") {
						require.Equal(t, first.StartsAt, s.StartsAt, "the alert is the same")
						require.Greater(t, s.EndsAt, s.at.UnixMilli(), "the alert is not resolved")
						if i > 0 {
							require.Less(t, s.at.UnixMilli(), f.told("Down")[i-1].EndsAt, "the alert does not expire before it is sent again")
						}
					}
					gone.Store(true)
					time.Sleep(time.Minute)
					all := f.told("Down")
					require.LessOrEqual(t, all[len(all)-1].EndsAt, all[len(all)-1].at.UnixMilli())
				})
			})
		}
	}
}

// Rules share alerts only if name, labels and expression are the same, and for an hour. The `for` duration does not count
// the time in between.
func TestAlertsOfOtherRules(t *testing.T) {
	const down = `{alert: Down, expr: down, for: 2m, labels: {team: a}}`
	for name, c := range map[string]struct {
		rule string
		away time.Duration
		kept bool
	}{
		"the same":           {down, 0, true},
		"another for":        {`{alert: Down, expr: down, for: 3m, labels: {team: a}}`, 0, true},
		"another name":       {`{alert: Up, expr: down, for: 2m, labels: {team: a}}`, 0, false},
		"other labels":       {`{alert: Down, expr: down, for: 2m, labels: {team: b}}`, 0, false},
		"another expression": {`{alert: Down, expr: down > 0, for: 2m, labels: {team: a}}`, 0, false},
		"half an hour later": {down, 30 * time.Minute, true},
		"too late":           {down, 61 * time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFleet(t, 1)
				f.files = []rules.Source{f.file("r.yml", groupOf("one", "10s", down))}
				f.answers["down"], f.answers["down > 0"] = always(one1), always(one1)
				f.startAll()
				time.Sleep(time.Minute)
				if c.away > 0 {
					f.reload()
					time.Sleep(c.away)
				}
				f.reload(f.file("r.yml", groupOf("two", "10s", c.rule)))
				back := time.Now()
				time.Sleep(30 * time.Second)
				view, _ := f.nodes[0].ledger.View()
				require.Len(t, view.Groups, 1)
				require.Len(t, view.Groups[0].Alerts, 1)
				for _, alerts := range view.Groups[0].Alerts {
					require.Equal(t, alert.Pending, alerts[0].State)
					active := back.Sub(time.UnixMilli(alerts[0].ActiveAt))
					if !c.kept {
						require.Less(t, active, time.Duration(0))
						continue
					}
					require.InDelta(t, time.Minute.Seconds(), active.Seconds(), 25, "the time in between does not count")
				}
			})
		})
	}
}

// Rules move at any time while nodes die and return: the series exist without interruption, and there is a single alert that
// keeps firing.
func TestRulesMoveWhileNodesDie(t *testing.T) {
	testenv.Slow(t)
	const rule = `{alert: Down, expr: "down", for: 30s}`
	for seed := range uint64(20) {
		bubble.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			f := newFleet(t, 3)
			f.answers["count"], f.answers["down"] = always(one1), always(one1)
			f.files = []rules.Source{f.file("r.yml", groupOf("g", "10s", recordAB, rule))}
			f.startAll()
			time.Sleep(time.Minute)
			dead, inAPI := -1, false
			for range 60 {
				switch rnd.IntN(4) {
				case 0:
					if dead >= 0 {
						f.start(dead)
						dead = -1
					} else {
						dead = rnd.IntN(3)
						f.kill(dead)
					}
				case 1: // The group moves from the files to the API, or back.
					n := f.nodes[(dead+1)%3]
					if inAPI {
						f.reload(f.file("r.yml", groupOf("g", "10s", recordAB, rule)))
						time.Sleep(time.Duration(rnd.IntN(5000)) * time.Millisecond)
						f.agreed(func() error { return n.RemoveGroup(t.Context(), rules.Key{Namespace: "team"}) })
					} else {
						text := groupOf("g", "10s", recordAB, rule)
						f.agreed(func() error {
							return n.SetGroup(t.Context(), "", "team", []byte(strings.Replace(strings.TrimSpace(text), "- ", "  ", 1)))
						})
						time.Sleep(time.Duration(rnd.IntN(5000)) * time.Millisecond)
						f.reload()
					}
					inAPI = !inAPI
				default:
					if inAPI {
						continue
					}
					name, path := fmt.Sprint("g", rnd.IntN(3)), fmt.Sprint("r", rnd.IntN(3))
					groups := []string{groupOf(name, []string{"5s", "10s", "15s"}[rnd.IntN(3)], recordAB, rule)}
					if rnd.IntN(2) == 0 {
						groups = []string{groupOf(name, "10s", recordAB), groupOf(name+"alerts", "10s", rule)}
					}
					f.reload(f.file(path, groups...))
				}
				for range rnd.IntN(30) {
					time.Sleep(time.Second)
					require.True(t, f.there(`{__name__="a:b"}`), "seed %d, %s", seed, time.Now())
				}
			}
			told := f.told("Down")
			require.NotEmpty(t, told)
			for i, s := range told {
				require.Equal(t, told[0].StartsAt, s.StartsAt, "seed %d: the alert is the same", seed)
				require.Greater(t, s.EndsAt, s.at.UnixMilli(), "seed %d: the alert is not resolved", seed)
				if i > 0 {
					require.Less(t, s.at.UnixMilli(), told[i-1].EndsAt, "seed %d: the alert does not expire before it is sent again", seed)
				}
			}
		})
	}
}
