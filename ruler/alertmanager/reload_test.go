package alertmanager

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

func (r *rig) reload(config string) {
	r.configure(config)
	require.NoError(r.t, r.nodes[0].Reload())
}

func TestRemovedRuleEndsWhileReloadsFail(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.setRules(r.rule(alert.Firing, "a"))
		r.expect(15*time.Second, "a+")
		r.setRules()
		r.configure("route: [")
		for range 5 {
			require.Error(r.t, r.nodes[0].Reload())
			time.Sleep(30 * time.Second)
		}
		r.expect(0, "a-")
	})
}

func TestReloadKeepsEndsThatAreDue(t *testing.T) {
	for name, next := range map[string]string{
		"grouping":          strings.Replace(basic, "[alertname]", "[id]", 1),
		"new route":         strings.Replace(basic, "4h}", "4h, routes: [{matchers: [id=a]}]}", 1),
		"renamed receiver":  strings.ReplaceAll(basic, ": hook,", ": renamed,"),
		"integration ahead": withReceiver("webhook_configs: [{url: 'http://hooks/new'}, {url: 'http://hooks/hook'}]"),
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, basic, func(r *rig) {
				r.fire("a")
				r.expect(15*time.Second, "a+")
				r.respondWith(failWith(http.StatusBadGateway))
				r.resolve("a")
				r.expect(2 * time.Minute)

				r.reload(next)
				r.expect(time.Second)
				r.respondWith(nil)
				require.Equal(r.t, "/hook", r.expect(10*time.Minute, "a-")[0].path)
			})
		})
	}
}

func TestReloadsRestartNoTimer(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.fire("a")
		for range 4 {
			time.Sleep(3 * time.Second)
			r.reload(basic)
		}
		r.expect(0, "a+")

		r.reload(withReceiver("webhook_configs: [{url: 'http://hooks/new'}, {url: 'http://hooks/hook'}]"))
		require.Equal(r.t, "/new", r.expect(10*time.Minute, "a+")[0].path)
	})
}

func TestIntegrationInheritsNothingWithAPosition(t *testing.T) {
	inRig(t, withReceiver("webhook_configs: [{url: 'http://broken/'}, {url: 'http://hooks/hook'}]"), func(r *rig) {
		r.nodes[0].blocked.Store("broken")
		r.fire("a")
		r.expect(15*time.Second, "a+")
		r.resolve("a")
		r.expect(2*time.Minute, "a-")
		r.reload(basic)
		r.expect(10 * time.Minute)
	})
}

// BenchmarkReload includes what the next flush of each group and the next request to the API have to catch up on.
func BenchmarkReload(b *testing.B) {
	for _, groups := range []int{500, 5000} {
		b.Run(fmt.Sprintf("groups=%d/silences=%d", groups, groups/10), func(b *testing.B) {
			r := newRig(b)
			r.configure(strings.Replace(basic, "[alertname]", "[id]", 1))
			n := r.start()
			n.stop() // The benchmark takes the place of its goroutines.
			n.peer.SetDown(false)
			r.fire(numbered(groups)...)
			for i := range groups / 10 {
				r.silence("", "id", fmt.Sprintf("a%d.*|b%[1]d", i), time.Hour)
			}

			d := n.newDispatcher(1)
			match := func(board *board, _ *state.View) error {
				for _, it := range board.items {
					board.muted(it)
				}
				return nil
			}
			reload := func() {
				err := n.Reload()
				d.followVote()
				d.read(time.Now())
				require.NoError(b, errors.Join(err, match(d.board, nil), n.look(match)))
			}
			reload()
			for b.Loop() {
				reload()
			}
			require.Len(b, d.lanes, groups)
		})
	}
}
