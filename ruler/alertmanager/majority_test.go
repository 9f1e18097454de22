package alertmanager

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

// toPath is basic with another path in the URL of its webhook.
func toPath(path string) string { return strings.Replace(basic, "hooks/hook", "hooks"+path, 1) }

// inRigOfThree runs a test with three nodes that have basic. The first is the dispatcher.
func inRigOfThree(t *testing.T, test func(r *rig, first, second, third *rigNode)) {
	t.Helper()
	inRig(t, basic, func(r *rig) {
		second, third := r.start(), r.start()
		time.Sleep(time.Second)
		test(r, r.nodes[0], second, third)
	})
}

func (r *rig) reloadOn(config string, nodes ...*rigNode) {
	r.t.Helper()
	r.configure(config)
	for _, n := range nodes {
		require.NoError(r.t, n.Reload())
	}
}

// requirePath fires an alert with a group of its own, and requires that only its notification arrives, at that path.
func (r *rig) requirePath(id, path string) {
	r.t.Helper()
	r.fire(id + " alertname=" + id)
	require.Equal(r.t, path, r.expect(30*time.Second, id+"+")[0].path)
}

func TestMinorityOnlyStandsIn(t *testing.T) {
	for name, disable := range map[string]func(n *rigNode, disabled bool){
		"unfit": func(n *rigNode, disabled bool) { n.unfit.Store(disabled) },
		"off":   func(n *rigNode, disabled bool) { n.Apply(Settings{Off: disabled}) },
	} {
		t.Run(name, func(t *testing.T) {
			inRigOfThree(t, func(r *rig, dead, right, odd *rigNode) {
				r.reloadOn(toPath("/odd"), odd)
				dead.stop()
				r.requirePath("a", "/hook")

				disable(right, true)
				r.requirePath("b", "/odd")
				require.True(r.t, odd.Status().Differs)
				require.False(r.t, right.Status().Differs)

				// One living node has each file, and the one that stands in has not put its own in force.
				disable(right, false)
				r.requirePath("c", "/hook")
			})
		})
	}
}

func TestFailedReloadsDoNotFavourTheMinority(t *testing.T) {
	inRigOfThree(t, func(r *rig, first, second, odd *rigNode) {
		r.reloadOn(toPath("/odd"), odd)
		r.configure("route: [")
		require.Error(r.t, first.Reload())
		require.Error(r.t, second.Reload())
		time.Sleep(2 * rolloutTimeout)
		r.requirePath("a", "/hook")

		first.stop()
		r.requirePath("b", "/hook")
	})
}

func TestQuickRolloutKeepsTheDispatcher(t *testing.T) {
	for name, order := range map[string][]int{"dispatcher first": {0, 1, 2}, "dispatcher last": {2, 1, 0}} {
		t.Run(name, func(t *testing.T) {
			inRigOfThree(t, func(r *rig, _, _, _ *rigNode) {
				term := r.state.Dispatcher().Term
				for _, i := range order {
					r.reloadOn(toPath("/new"), r.nodes[i])
					time.Sleep(rolloutTimeout - 5*time.Second)
				}
				r.requirePath("a", "/new")
				require.Equal(r.t, term, r.state.Dispatcher().Term)
			})
		})
	}
}

// The new integration takes the position of the old one, by which the log knows it.
func TestSlowRolloutRepeatsAndSkipsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		order     []int
		takeovers uint64
	}{
		"dispatcher first": {[]int{0, 1, 2}, 0},
		"dispatcher last":  {[]int{2, 1, 0}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inRigOfThree(t, func(r *rig, _, _, _ *rigNode) {
				inserted := strings.Replace(basic, "webhook_configs: [", "webhook_configs: [{url: 'http://hooks/new'}, ", 1)
				term := r.state.Dispatcher().Term
				r.requirePath("a", "/hook")

				r.reloadOn(inserted, r.nodes[c.order[0]])
				r.expect(5 * time.Minute)
				r.reloadOn(inserted, r.nodes[c.order[1]])
				require.Equal(r.t, "/new", r.expect(5*time.Minute, "a+")[0].path)
				r.reloadOn(inserted, r.nodes[c.order[2]])
				r.expect(5 * time.Minute)
				require.Equal(r.t, term+c.takeovers, r.state.Dispatcher().Term)
			})
		})
	}
}

func TestOutvotedDispatcherFinishesItsNotifications(t *testing.T) {
	inRigOfThree(t, func(r *rig, stale, second, third *rigNode) {
		const groupWait, responseTime = 10 * time.Second, 8 * time.Second
		r.respondWith(func(http.ResponseWriter, *http.Request) bool {
			time.Sleep(responseTime)
			return true
		})
		r.reloadOn(toPath("/new"), second, third)
		time.Sleep(rolloutTimeout - groupWait - responseTime/2)
		r.requirePath("a", "/hook")
		require.False(r.t, stale.dispatches())

		r.requirePath("b", "/new")
		r.expect(5 * time.Minute)
	})
}

func TestTieKeepsTheFileInForce(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		changed, unchanged := r.nodes[0], r.start()
		r.configure("route: {}")
		r.start() // It has no valid file, and no vote.
		r.reloadOn(toPath("/new"), changed)
		time.Sleep(rolloutTimeout + 5*time.Second)
		r.requirePath("a", "/hook")
		require.True(r.t, changed.Status().Differs)

		r.reloadOn(toPath("/new"), unchanged)
		r.requirePath("b", "/new")
		require.False(r.t, changed.Status().Differs)
	})
}

func TestMinorityRelaysLast(t *testing.T) {
	inRigOfThree(t, func(r *rig, dispatcher, odd, right *rigNode) {
		r.reloadOn(basic+"# changed", odd)
		d := dispatcher.newDispatcher(0)
		d.followVote()
		require.Equal(r.t, []placement.NodeID{dispatcher.peer.Self(), right.peer.Self(), odd.peer.Self()}, d.senders())
	})
}
