package push_test

import (
	"context"
	"errors"
	"math"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
)

// ownership is what a gateway is told about its groups in a cluster.
type ownership struct{ lost, unconfirmed, reload atomic.Bool }

// join restarts the gateway as part of a cluster.
func (w *world) join(o *ownership) {
	w.options.Mine = func(uint64) (bool, bool) { return !o.lost.Load(), true }
	w.options.Confirm = func(context.Context) (bool, bool) { return !o.unconfirmed.Load(), o.reload.Swap(false) }
	w.restart()
}

// A node that still believes that it owns a group repeats nothing until that is confirmed, and then the newest values.
func TestRepeatsWaitForConfirmation(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		o.unconfirmed.Store(true)
		w.after(30 * time.Second)
		w.mu.Lock()
		w.samples[`{__name__="a", instance="db1", job="backup"}`][w.begin.UnixMilli()+5000] = 2 // Another node accepted a push.
		w.mu.Unlock()
		o.reload.Store(true)
		o.unconfirmed.Store(false)
		w.after(3 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 5:2 22.137:2 32.137:2`, w.show(`"a"`))
	})
}

// A group is not reloaded while queries may miss its last push.
func TestReloadWaitsForTheLastPush(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(2 * time.Second)
		require.Equal(t, 200, w.push("PUT", backup, "a 2\n"))
		o.reload.Store(true)
		w.mu.Lock()
		samples := w.samples[`{__name__="a", instance="db1", job="backup"}`]
		delete(samples, w.begin.UnixMilli()+2000)
		w.mu.Unlock()
		w.after(900 * time.Millisecond)
		w.mu.Lock()
		samples[w.begin.UnixMilli()+2000] = 2
		w.mu.Unlock()
		w.after(10 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 2:2 12.137:2`, w.show(`"a"`))
	})
}

// A DELETE ends a group that the node has not adopted, even if the node is at its limit on groups.
func TestDeleteBeforeAdoption(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second, MaxGroups: 1}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		var o ownership
		o.lost.Store(true)
		w.join(&o)
		require.Equal(t, 200, w.push("PUT", "/metrics/job/other", "b 1\n"))
		w.after(time.Second)
		require.Equal(t, 202, w.push("DELETE", backup, ""))
		o.lost.Store(false)
		w.after(time.Minute)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 1:x`, w.show(`"a"`))
		require.Len(t, w.lists(), 1)
	})
}

// laggingLists are those of a node that has not received any list yet.
type laggingLists struct{ grouping.Lists }

func (laggingLists) Get(grouping.Group) []byte { return nil }

func TestDeleteOnANodeThatLags(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		opts := w.options
		opts.Lists, opts.Mine = laggingLists{opts.Lists}, func(uint64) (bool, bool) { return true, false }
		w.registry = prometheus.NewRegistry()
		opts.Registerer = w.registry
		lagging, err := New(opts, Settings{})
		require.NoError(t, err)
		response := httptest.NewRecorder()
		lagging.ServeHTTP(response, httptest.NewRequestWithContext(w.t.Context(), "DELETE", backup, nil))
		require.Equal(t, 202, response.Code)
		require.Empty(t, w.lists())
		require.Zero(t, w.metric("groups"))
	})
}

// A node that has no list of a group takes a push for the first one. If that fails, the group must not end.
func TestFailedPushOnANodeThatLags(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		opts := w.options
		opts.Lists, opts.Registerer = laggingLists{opts.Lists}, nil
		opts.Mine = func(uint64) (bool, bool) { return true, false }
		lagging, err := New(opts, Settings{})
		require.NoError(t, err)
		w.failWith(errors.New("no quorum"))
		response := httptest.NewRecorder()
		lagging.ServeHTTP(response, httptest.NewRequestWithContext(w.t.Context(), "PUT", backup, strings.NewReader("a 2\n")))
		require.GreaterOrEqual(t, response.Code, 500)
		w.failWith(nil)

		w.restart()
		w.after(15 * time.Second)
		require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 12.137:1`, w.show(`"a"`))
	})
}

// The list of a first push that has failed does not stay.
func TestFailedFirstPushInACluster(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		w.join(&ownership{})
		w.failWith(errors.New("no quorum"))
		require.GreaterOrEqual(t, w.push("PUT", backup, "a 1\n"), 500)
		w.failWith(nil)
		w.after(15 * time.Second)
		require.Empty(t, w.lists())
		require.Empty(t, w.show(`"a"`))
	})
}

// A group that is reloaded between a change of the scrape job and its next repeat still gets the new labels.
func TestNewLabelsSurviveAReload(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(time.Second)
		w.See(target(t, "[{job_name: gateway, honor_labels: true, static_configs: [{targets: ['gateway:9091'], labels: {env: prod}}]}]"))
		_, err := w.Part(w.t.Context(), TextListing) // This applies the new labels in memory.
		require.NoError(t, err)
		o.reload.Store(true)
		w.after(2 * time.Second)
		require.Equal(t, `{__name__="a", env="prod", instance="db1", job="backup"} 2.2:1`+"\n"+
			`{__name__="a", instance="db1", job="backup"} 0:1 2.2:x`, w.show(`"a"`))
	})
}

// Some replicas may have a push that has missed its quorum. Its series must not fall back to their older values.
func TestPushWithoutAQuorumIsNotFollowedByOlderValues(t *testing.T) {
	for name, failing := range map[string]string{"like the last one": "a 2\n", "with a new series": "a 2\nb 1\n"} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				var o ownership
				w.join(&o)
				for range 2 {
					require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
					w.after(time.Second)
				}

				w.failWith(errors.New("no quorum"))
				require.Equal(t, 503, w.push("PUT", backup, failing))
				o.reload.Store(true)
				w.after(15 * time.Second)
				w.failWith(nil)
				w.after(10 * time.Second)
				require.Equal(t, `{__name__="a", instance="db1", job="backup"} 0:1 1:1 2:2 12.137:2 22.137:2`, w.show(`"a"`, `"b"`))
			})
		})
	}
}

// catchingUpLists are those of a node that receives the lists only when it asks for them.
type catchingUpLists struct {
	grouping.Lists
	caughtUp *atomic.Bool
}

func (l catchingUpLists) Get(key grouping.Group) []byte {
	if !l.caughtUp.Load() {
		return nil
	}
	return l.Lists.Get(key)
}

// A node that is behind must not replace a list whose series it does not know, since nobody would end them.
func TestListIsNotReplacedByANodeThatLags(t *testing.T) {
	for method, want := range map[string][]int{"PUT": {200, 200}, "DELETE": {202, 202}} {
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
			w.stop()
			var caughtUp atomic.Bool
			w.wrapLists = func(l grouping.Lists) grouping.Lists {
				w.options = w.options.WithCommittedLists(l)
				return catchingUpLists{l, &caughtUp}
			}
			w.options = w.options.WithCatchUp(func(context.Context) error { caughtUp.Store(true); return nil })
			w.options.Mine = func(uint64) (bool, bool) { return true, true }
			w.start()

			w.after(time.Second)
			require.Equal(t, want, []int{w.push(method, backup, "b 1\n"), w.push(method, backup, "b 2\n")})
			w.after(time.Minute)
			require.Equal(t, "1 x", w.runs("a"), method)
		})
	}
}

// The marker that a load finds may be on one replica only.
func TestMarkerIsStoredAgainAfterALoad(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\nb 1\n"))
		b, end := w.samples[`{__name__="b", instance="db1", job="backup"}`], w.begin.UnixMilli()+500
		b[end] = math.Float64frombits(value.StaleNaN)
		w.restart()
		require.NotContains(t, w.scrape(nil), "b{")

		w.mu.Lock()
		delete(b, end)
		w.mu.Unlock()
		w.after(time.Minute)
		require.Equal(t, `{__name__="b", instance="db1", job="backup"} 0:1 0.5:x`, w.show(`"b"`))
	})
}

// The pushes of a busy group leave no pause in which queries are sure to find the last one.
func TestBusyGroupIsReloaded(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		pushFor := func(d time.Duration, processes int) {
			for i, end := 0, time.Now().Add(d); time.Now().Before(end); i++ {
				require.Equal(t, 200, w.push("PUT", sharedGroup, process(i%processes, 1)))
				w.after(300 * time.Millisecond)
			}
		}
		pushFor(3*time.Second, 3)

		// The third process pushes once more, to another node, after the end that this node has for it.
		o.unconfirmed.Store(true)
		pushFor(25*time.Second, 2)
		w.mu.Lock()
		w.samples[`{__name__="heap", job="flink", tm="2"}`][time.Now().UnixMilli()] = 2
		w.mu.Unlock()
		o.reload.Store(true)
		o.unconfirmed.Store(false)

		pushFor(30*time.Second, 2)
		require.Regexp(t, `:2 [0-9.]+:x$`, w.show(`tm="2"`))
		require.Equal(t, 1, strings.Count(w.show(`"heap"`), ":x"))
	})
}

// followerLists are those of a follower, which sees its own changes only once it has caught up.
type followerLists struct {
	grouping.Lists
	seen *sync.Map // of grouping.Group to []byte
}

func (l followerLists) Get(key grouping.Group) []byte {
	list, _ := l.seen.Load(key)
	encoded, _ := list.([]byte)
	return encoded
}

func (l followerLists) catchUp(context.Context) error {
	l.seen.Clear()
	for key, list := range l.All() {
		l.seen.Store(key, list)
	}
	return nil
}

func TestFollowerTakesAPushRightAfterADeletion(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		w.stop()
		lists := &followerLists{seen: new(sync.Map)}
		w.wrapLists = func(l grouping.Lists) grouping.Lists {
			lists.Lists = l
			return lists
		}
		w.options = w.options.WithCatchUp(func(ctx context.Context) error { return lists.catchUp(ctx) })
		w.start()
		for range 3 {
			require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
			w.after(10 * time.Millisecond)
			require.Equal(t, 202, w.push("DELETE", backup, ""))
			w.after(10 * time.Millisecond)
		}
	})
}
