package node

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	wardTargets   = 12
	impairedAlarm = "BarographAlertingImpaired"
)

// ward is a cluster of three nodes that scrapes targets, and pages when all of them are broken.
type ward struct {
	*simulation
	hook   *simWebhook
	broken atomic.Int32
}

// simulateWard plays a scenario in a process of its own.
func simulateWard(t *testing.T, stallTimeout config.OptionalDuration, play func(*ward)) {
	bubble.NeedStalls(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, t.Name(), simLimit, "-sim.scenario=ward")
		return
	}

	bubble.TestWithStalls(t, func(t *testing.T) {
		s := newScenario(t, 3, 3)
		w := &ward{simulation: s.simulation, hook: s.newWebhook()}
		defer w.hook.close()
		w.hook.configure(w.nodes...)
		for _, n := range w.nodes {
			n.cfg.Cluster.DiskStallTimeout, n.cfg.Cluster.OutboxSize = stallTimeout, 0
		}
		defer w.serveTargets()()

		s.run(func(*simulation) {
			group := fmt.Sprintf("{name: g, interval: 5s, rules: [{alert: Broken, expr: 'sum(broken) == %d'}]}", wardTargets)
			w.call(http.MethodPost, "/config/v1/rules/team", group)
			time.Sleep(30 * time.Second)
			play(w)
		})
	})
}

func (w *ward) serveTargets() (stop func()) {
	host := w.net.Host("exporter")
	listener, err := host.Listen(w.t.Context(), ":80")
	require.NoError(w.t, err)
	exporter := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(out, "broken", w.broken.Load())
	})}
	go func() { _ = exporter.Serve(listener) }() // It ends by being closed.

	text := "barograph: {self_scrape: {enabled: false}}\nscrape_configs:\n- job_name: app\n  scrape_interval: 5s\n  static_configs:\n"
	for i := range wardTargets {
		text += fmt.Sprintf("  - {targets: ['%s:80'], labels: {instance: t%d}}\n", host.IP(), i)
	}
	require.NoError(w.t, os.WriteFile(w.nodes[0].cfg.ConfigFile, []byte(text), 0o600))
	return func() { _ = exporter.Close() }
}

// roles returns the leader, and another node.
func (w *ward) roles() (leader, follower *simNode) {
	i := slices.IndexFunc(w.nodes, func(n *simNode) bool { return n.running() != nil && peers.IsLeader(n.running().node.cluster()) })
	require.GreaterOrEqual(w.t, i, 0, "there is a leader")
	return w.nodes[i], w.nodes[(i+1)%len(w.nodes)]
}

func (w *ward) send(n *simNode, method, path, body string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
	defer cancel()
	return n.running().do(ctx, method, path, strings.NewReader(body))
}

func (w *ward) requireStatus(n *simNode, path string, want int) {
	w.t.Helper()
	response := w.send(n, http.MethodGet, path, "")
	require.Equal(w.t, want, response.Code, "%s of %s: %s", path, n.name, response.Body)
}

func (w *ward) awaitNotification(within time.Duration, alert, status string) {
	w.t.Helper()
	require.True(w.t, w.eventually(within, func() bool {
		all := w.hook.statuses(alert)
		return len(all) > 0 && all[len(all)-1] == status
	}), "%s is not %s after %s", alert, status, within)
}

// requireHandover waits until a node has noticed its fault, breaks all targets, and checks that the other nodes do its work.
func (w *ward) requireHandover(sick, well *simNode) {
	w.t.Helper()
	require.True(w.t, w.eventually(30*time.Second, sick.running().node.fitness.Withdrawn))

	w.broken.Store(1)
	w.awaitNotification(90*time.Second, "Broken", "firing")
	for i := range wardTargets {
		response := w.send(well, http.MethodPut, fmt.Sprint("/metrics/job/j", i), "done 1\n")
		require.Equal(w.t, http.StatusOK, response.Code, response.Body)
	}

	leader, _ := w.roles()
	require.NotEqual(w.t, sick.name, leader.name)
	w.awaitNotification(90*time.Second, impairedAlarm, "firing")
}

// requireRecovery checks that all nodes take part again after the end of a fault.
func (w *ward) requireRecovery() {
	w.t.Helper()
	w.broken.Store(0)
	time.Sleep(90 * time.Second)
	w.awaitNotification(time.Minute, "Broken", "resolved")
	for _, n := range w.nodes {
		w.requireStatus(n, "/-/ready?whole=true", http.StatusOK)
		require.Len(w.t, n.running().node.membership.Load().sharing.Keepers(), len(w.nodes))
		require.Contains(w.t, w.send(n, http.MethodGet, "/metrics", "").Body.String(), `barograph_share_nodes{work="scrape"} 3`)
	}
}

func TestFullNodeGivesUpItsWork(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{}, func(w *ward) {
		for range 2 {
			sick, well := w.roles()
			sick.full.Store(true)
			w.requireHandover(sick, well)
			w.requireStatus(sick, "/-/ready", http.StatusServiceUnavailable)
			w.requireStatus(sick, "/-/primary", http.StatusServiceUnavailable)
			w.requireStatus(sick, "/-/ready?caught_up=true", http.StatusOK)

			client := http.Client{Transport: &http.Transport{DialContext: (&Config{network: w.net.Host("client")}).dial()}}
			response, err := client.Get(fmt.Sprintf("http://%s:11013/-/healthy", w.net.Host(sick.name).IP()))
			require.NoError(w.t, err)
			require.NoError(w.t, response.Body.Close())
			require.True(w.t, response.Close, "clients must reconnect through their load balancer")

			// Now that no writes work, it is needed for queries.
			well.full.Store(true)
			time.Sleep(10 * time.Second)
			w.requireStatus(sick, "/-/ready", http.StatusOK)

			sick.full.Store(false)
			well.full.Store(false)
			w.requireRecovery()
		}
	})
}

func TestStalledLeaderExits(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{}, func(w *ward) {
		sick, well := w.roles()
		sick.mayExit.Store(true)
		sick.stall.set(stallSyncs)
		w.requireHandover(sick, well)
		require.True(w.t, w.eventually(time.Minute, func() bool { return sick.exits.Load() == 1 }))

		// The next process can't open its storage, and takes over the alarm.
		sent := len(w.hook.statuses(impairedAlarm))
		w.start(sick)
		require.True(w.t, w.eventually(40*time.Second, func() bool { return len(w.hook.statuses(impairedAlarm)) > sent }))
		sick.stall.set(noStall)
		w.requireRecovery()
		w.awaitNotification(time.Minute, impairedAlarm, "resolved")
	})
}

func TestStalledNodeThatMustNotExit(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{Given: true}, func(w *ward) {
		for _, leads := range []bool{true, false} {
			sick, well := w.roles()
			if !leads {
				sick, well = well, sick
			}
			sick.stall.set(stallWrites)
			w.requireHandover(sick, well)
			time.Sleep(time.Minute)
			w.requireStatus(sick, "/-/ready", http.StatusServiceUnavailable)
			w.requireStatus(sick, "/-/ready?caught_up=true", http.StatusServiceUnavailable) // It lacks the latest samples.
			require.Contains(w.t, w.send(well, http.MethodGet, "/api/v1/status/problems", "").Body.String(), "The disk of "+sick.name+" has stalled")
			deletion := w.send(well, http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=done", "")
			require.Equal(w.t, http.StatusNoContent, deletion.Code, deletion.Body)

			sick.stall.set(noStall)
			w.requireRecovery()
			w.awaitNotification(time.Minute, impairedAlarm, "resolved")
		}
	})
}

func TestAllDisksStall(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{}, func(w *ward) {
		for _, n := range w.nodes {
			n.stall.set(stallSyncs)
		}
		w.broken.Store(1)
		w.awaitNotification(40*time.Second, impairedAlarm, "firing")
		w.awaitNotification(11*time.Minute, "BarographNoLeader", "firing")

		for _, n := range w.nodes {
			w.requireStatus(n, "/-/ready", http.StatusOK)
			n.stall.set(noStall)
		}
		w.awaitNotification(2*time.Minute, "Broken", "firing")
		w.requireRecovery()
	})
}

// A push that fails on its owner's full disk may have reached one other replica. The next owner must not repeat an older value.
func TestNewOwnerFindsAFailedPush(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{}, func(w *ward) {
		push := func(value int) (failed int) {
			for i := range wardTargets {
				if w.send(w.nodes[0], http.MethodPut, fmt.Sprint("/metrics/job/j", i), fmt.Sprintln("done_total", value)).Code != http.StatusOK {
					failed++
				}
			}
			return failed
		}
		require.Zero(w.t, push(1))

		w.nodes[1].full.Store(true)
		w.nodes[2].full.Store(true)
		time.Sleep(time.Second)
		require.Equal(w.t, wardTargets, push(2))
		w.kill(w.faults, 100, w.nodes[1], w.nodes[2]) // They forget the pushes, which only the first node has stored.
		w.startAll(w.nodes[1:])

		time.Sleep(3 * time.Minute)
		for _, n := range w.nodes {
			response := w.send(n, http.MethodGet, "/api/v1/query?query="+url.QueryEscape("sum(done_total)"), "")
			require.Contains(w.t, response.Body.String(), fmt.Sprintf(`,"%d"]`, 2*wardTargets), n.name)
		}
	})
}

// A new placement makes a node write files, which must not keep it from noticing that it has to hand over its work.
func TestStallBeforeTheSpreadIsSaved(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{Given: true}, func(w *ward) {
		sick, well := w.roles()
		var armed atomic.Bool
		sick.touched = func(path string) {
			if strings.Contains(path, "/spread") && armed.Swap(false) {
				sick.stall.set(stallWrites)
			}
		}
		w.stop(sick)
		w.start(sick)
		require.True(w.t, w.settle("a restart"))

		armed.Store(true)
		c := well.running().node.cluster()
		_, err := c.EpochAfter(w.t.Context(), c.Placement().Epoch)
		require.NoError(w.t, err)
		w.requireHandover(sick, well)
	})
}
