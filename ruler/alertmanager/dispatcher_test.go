package alertmanager

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amalert "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

func TestTimeline(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		at := func(want time.Duration, reason string, got []received) {
			require.InDelta(r.t, want, got[0].at, float64(2*roundInterval))
			require.Contains(r.t, got[0].body, `"notification_reason":"`+reason)
		}
		r.fire("a", "brief alertname=B")
		time.Sleep(5 * time.Second)
		r.fire("b")
		r.resolve("brief alertname=B")
		at(10*time.Second, "first", r.expect(10*time.Second, "a+ b+"))
		r.fire("c")
		at(70*time.Second, "new alerts", r.expect(time.Minute, "a+ b+ c+"))
		r.resolve("a")
		at(130*time.Second, "some alerts resolved", r.expect(time.Minute, "a- b+ c+"))
		at(130*time.Second+4*time.Hour, "repeat", r.expect(4*time.Hour, "b+ c+"))
		r.resolve("b", "c")
		at(190*time.Second+4*time.Hour, "all alerts resolved", r.expect(time.Minute, "b- c-"))

		view, _ := r.state.View()
		require.Empty(r.t, view.Records())
		require.Len(r.t, view.History, 5)
	})
}

func TestAlertThatFiresAgain(t *testing.T) {
	t.Run("after an end that is not sent", func(t *testing.T) {
		inRig(t, strings.Replace(basic, "/hook'", "/hook', send_resolved: false", 1), func(r *rig) {
			r.fire("a", "b")
			r.expect(15*time.Second, "a+ b+")
			r.resolve("a")
			r.expect(time.Minute)
			r.fire("a")
			r.expect(time.Minute, "a+ b+")
		})
	})
	t.Run("after it has ended under a silence", func(t *testing.T) {
		inRig(t, basic, func(r *rig) {
			r.fire("a")
			r.expect(15*time.Second, "a+")
			r.silence("", "id", "a", 2*time.Minute)
			r.resolve("a")
			r.expect(3 * time.Minute)
			r.fire("a")
			r.expect(15*time.Second, "a+")
		})
	})
	t.Run("while its end is being sent", func(t *testing.T) {
		inRig(t, basic, func(r *rig) {
			r.fire("a")
			r.expect(15*time.Second, "a+")
			r.respondWith(slowly(20 * time.Second))
			r.resolve("a")
			time.Sleep(time.Minute)
			r.fire("a")
			r.expect(20*time.Second, "a-")
			r.expect(time.Minute, "a+")
		})
	})
}

func slowly(d time.Duration) func(http.ResponseWriter, *http.Request) bool {
	return func(_ http.ResponseWriter, r *http.Request) bool {
		select {
		case <-time.After(d):
		case <-r.Context().Done():
		}
		return true
	}
}

func TestReceiverOutage(t *testing.T) {
	config := strings.Replace(basic, "/hook'}", "/hook?token=hidden'}, {url: 'http://hooks/healthy'}", 1)
	for name, respond := range map[string]func(http.ResponseWriter, *http.Request) bool{
		"temporary": failWith(http.StatusBadGateway), "permanent": failWith(http.StatusUnauthorized),
		"hanging": func(_ http.ResponseWriter, r *http.Request) bool { <-r.Context().Done(); return false },
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, config, func(r *rig) {
				r.setRules(r.rule(alert.Firing, "own"))
				r.fire("posted")
				r.expect(15*time.Second, "own+ posted+", "own+ posted+")
				r.respondWith(func(w http.ResponseWriter, req *http.Request) bool {
					return req.URL.Path == "/healthy" || respond(w, req)
				})
				r.setRules(r.rule(alert.Inactive, "own"))
				r.resolve("posted")
				r.fire("new")
				r.expect(time.Minute, "new+ own- posted-")
				r.setRules() // The ledger keeps resolved alerts only for minutes.
				r.expect(time.Hour)

				failing := r.nodes[0].Status().Failing
				require.Len(r.t, failing, 1)
				require.Equal(r.t, "webhook[0]", failing[0].Integration)
				history := r.must("", http.MethodGet, "history", "")
				require.Contains(r.t, history, `"error"`)
				require.NotContains(r.t, history+failing[0].Err, "hidden")
				require.LessOrEqual(r.t, strings.Count(history, `"at"`), 30, "failures must not flood the history")

				r.respondWith(nil)
				r.expect(2*time.Minute, "new+ own- posted-")
				require.Empty(r.t, r.nodes[0].Status().Failing)
			})
		})
	}
}

func TestEndIsGivenUpAfterADay(t *testing.T) {
	inRig(t, strings.Replace(basic, "group_interval: 1m", "group_interval: 1h", 1), func(r *rig) {
		r.respondWith(failWith(http.StatusNotFound))
		r.fire("a")
		time.Sleep(time.Minute)
		r.resolve("a")
		time.Sleep(giveUpTimeout + 2*time.Hour)
		view, _ := r.state.View()
		require.Empty(r.t, view.Records())
	})
}

func TestCleanStopAndReloadRepeatNothing(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.respondWith(slowly(8 * time.Second))
		r.fire("a")
		time.Sleep(12 * time.Second)
		r.configure(strings.Replace(basic, "receiver: hook,", "receiver: hook, routes: [{matchers: [id=other], group_wait: 0s}],", 1))
		require.NoError(r.t, r.nodes[0].Reload())
		r.expect(10*time.Minute, "a+")

		next := r.start()
		r.fire("b alertname=B")
		time.Sleep(12 * time.Second)
		r.nodes[0].stop()
		r.expect(time.Second, "b+")
		require.True(r.t, next.dispatches())
		r.expect(10 * time.Minute)
	})
}

func TestCrashRepeatsOneNotification(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.start()
		r.fire("done alertname=B")
		r.expect(15*time.Second, "done+")
		r.respondWith(slowly(3 * time.Second))
		r.fire("a", "ended alertname=C")
		time.Sleep(11 * time.Second)
		r.nodes[0].peer.SetDown(true)
		r.resolve("ended alertname=C")
		r.expect(3*time.Second, "a+", "ended+")
		r.expect(12*time.Second, "a+", "ended-")
		r.expect(time.Hour)

		r.nodes[0].peer.SetDown(false) // It finds that it was replaced.
		r.fire("late alertname=D")
		r.expect(time.Hour, "late+")
	})
}

func TestSlowRoundKeepsTheClaim(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.start()
		r.mu.Lock()
		r.mu.readTime = 20 * time.Second
		r.mu.Unlock()
		r.setRules(r.rule(alert.Firing, "a"))
		r.expect(time.Minute, "a+")
	})
}

func TestMutedAlertsDoNotPageDuringAStart(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		long := map[string]any{"startsAt": time.Now().Add(-time.Hour)}
		r.post("", long, "inhibited severity=warning site=x", "silenced", "elsewhere alertname=B severity=warning site=y")
		time.Sleep(5 * time.Second) // An old alert waits for group_wait, too.
		r.setRules(r.rule(alert.Firing, "source alertname=Outage site=x"))
		r.silence("", "id", "silenced", time.Hour)
		r.expect(time.Minute, "source+", "elsewhere+")
		for range 3 {
			r.nodes[len(r.nodes)-1].stop()
			require.NoError(r.t, r.start().Reload())
			r.expect(5 * time.Minute)
		}
		r.setRules(r.rule(alert.Inactive, "source alertname=Outage site=x"))
		r.expect(time.Minute, "source-", "inhibited+")
		r.expect(time.Hour, "inhibited+ silenced+")
	})
}

func TestInhibitionOfBothSides(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.fire("a alertname=Outage severity=warning", "b alertname=Outage severity=warning", "c severity=warning")
		r.expect(15*time.Second, "a+ b+")
		r.resolve("a alertname=Outage severity=warning") // Another source with the same equal labels remains.
		r.expect(2*time.Minute, "a- b+")
	})
}

func TestTimeIntervals(t *testing.T) {
	// The clock of a bubble starts at midnight in UTC, which is 08:00 in Shanghai.
	inRig(t, strings.Replace(basic, "receiver: hook,", `receiver: hook, routes: [
  {matchers: [id=muted], mute_time_intervals: [early]}, {matchers: [id=active], active_time_intervals: [early]}],`, 1)+
		`time_intervals: [{name: early, time_intervals: [{times: [{start_time: '08:00', end_time: '09:00'}], location: Asia/Shanghai}]}]`, func(r *rig) {
		r.fire("muted", "active")
		require.Contains(r.t, r.must("", http.MethodGet, "alerts?filter=id=muted", ""), `"mutedBy":["early"]`)
		require.NotContains(r.t, r.must("", http.MethodGet, "alerts/groups?muted=false", ""), `"muted"`)
		r.expect(59*time.Minute, "active+")
		r.expect(3*time.Minute, "muted+")
		r.expect(3*time.Hour + 30*time.Minute)
	})
}

func TestOwnAlertsFollowTheLedger(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.setRules(r.rule(alert.Firing, "a", "b"), r.rule(alert.Inactive, "a"), r.rule(alert.Pending, "pending"))
		got := r.expect(15*time.Second, "a+ b+")
		require.Contains(r.t, got[0].body, `"generatorURL":"http://barograph/graph?g0.expr=up`)
		r.cluster.SetQuorum(false)
		r.expect(4 * time.Minute)
		r.cluster.SetQuorum(true)
		r.expect(time.Hour)

		r.setRules() // The rule moves to another group.
		r.expect(vanishTimeout / 2)
		r.setRules(ruler.Alerting{Name: "A", Undecided: true})
		r.expect(time.Hour)
		r.setRules(r.rule(alert.Pending, "a"))
		r.expect(3*time.Minute, "a+ b-")
		r.setRules()
		r.expect(3*time.Minute, "a-")
	})
}

func TestOwnAlertsAreRelabelled(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.nodes[0].Apply(Settings{User: rigUser, Relabel: func(ls labels.Labels) labels.Labels {
			if ls.Get("id") == "dropped" {
				return labels.EmptyLabels()
			}
			return labels.NewBuilder(ls).Set("team", "green").Set("site", "x").Labels()
		}})
		r.setRules(r.rule(alert.Firing, "a team=blue", "dropped"))
		r.fire("a team=green site=x") // A Prometheus with the same rule is still running.
		require.Contains(r.t, r.expect(15*time.Second, "a+")[0].body, `"summary":"central"`)
		require.Contains(r.t, r.must("blue", http.MethodGet, "alerts", ""), `"labelsBefore":{"site":"","team":"blue"}`)
		require.NotContains(r.t, r.must("green", http.MethodGet, "alerts", ""), `"rule"`)
		r.resolve("a team=green site=x")
		r.expect(5 * time.Minute)
	})
}

func TestPostedAlertsExpire(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		valid := func() map[string]any {
			return map[string]any{"startsAt": r.began, "endsAt": time.Now().Add(2 * time.Minute)}
		}
		r.post("", valid(), "a", "b")
		r.expect(time.Minute, "a+ b+")
		r.post("", valid(), "a")
		r.expect(80*time.Second, "a+ b-")

		r.cluster.SetQuorum(false)
		r.expect(4 * time.Minute)
		r.cluster.SetQuorum(true)
		r.expect(4 * time.Minute)
		require.Len(r.t, get[[]shownAlert](r, "", "alerts"), 1)
		r.expect(3*time.Minute, "a-")
	})
}

func TestOnlyAValidConfigurationDispatches(t *testing.T) {
	inRig(t, "route: {}", func(r *rig) {
		broken := r.nodes[0]
		require.Error(r.t, broken.Status().ConfigErr)
		r.fire("a")
		r.expect(time.Minute)

		r.configure(basic)
		valid := r.start()
		r.expect(2*time.Second, "a+")

		r.configure("route: {}")
		require.Error(r.t, valid.Reload())
		require.True(r.t, valid.Status().HasConfig)
		r.fire("b")
		r.expect(time.Minute, "a+ b+")

		r.configure(basic + "# changed")
		require.NoError(r.t, broken.Reload())
		require.True(r.t, broken.Status().Differs)
		valid.unfit.Store(true)
		r.expect(5 * time.Second)
		require.True(r.t, broken.dispatches())
	})
}

func TestOff(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.fire("known")
		r.expect(15*time.Second, "known+")
		r.nodes[0].Apply(Settings{Off: true})
		r.resolve("known")
		r.setRules(r.rule(alert.Firing, "a"))
		status, _ := r.do("", http.MethodPost, "receivers/test", `{"receiver":"hook"}`)
		require.Equal(r.t, http.StatusConflict, status)
		r.expect(time.Minute)
		require.Len(r.t, get[[]shownAlert](r, "", "alerts"), 1, "alerts are still shown")
		r.cluster.SetQuorum(false)
		r.expect(time.Hour)
		r.cluster.SetQuorum(true)

		r.start() // A node without the key takes over.
		r.expect(2*time.Second, "a+ known-")
	})
}

func TestAlertAboutTheMissingLeader(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.cluster.SetQuorum(false)
		r.respondWith(failWith(http.StatusBadGateway))
		r.expect(6 * time.Minute)
		r.respondWith(nil)
		got := r.expect(time.Minute, "+")
		require.Contains(r.t, got[0].body, `{"alertname":"BarographNoLeader","node":"n0","severity":"critical"}`)
		r.expect(58 * time.Minute)
		r.expect(2*time.Minute, "+")
		r.cluster.SetQuorum(true)
		r.expect(time.Minute, "-")
		r.cluster.SetQuorum(false)
		r.expect(50 * time.Minute)
		r.cluster.SetQuorum(true)

		r.silence("", "alertname", noLeaderAlert, 24*time.Hour)
		r.cluster.SetQuorum(false)
		r.expect(2 * time.Hour)
	})
}

func TestFullBudgetsBlockNoNotification(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		rule := r.rule(alert.Firing)
		for i := range 12 {
			one := r.rule(alert.Firing, fmt.Sprint("a alertname=", i)).Alerts[0]
			one.Annotations = labels.FromStrings("text", strings.Repeat("x", state.OwnBytes/10))
			rule.Alerts = append(rule.Alerts, one)
		}
		r.setRules(rule)
		r.expect(5*time.Minute, strings.Fields(strings.Repeat("a+ ", 12))...)
		require.Equal(r.t, 3.0, testutil.ToFloat64(r.nodes[0].metrics.unsaved))
		r.setRules()
		r.expect(5*time.Minute, strings.Fields(strings.Repeat("a- ", 12))...)
		view, _ := r.state.View()
		require.Empty(r.t, view.Records())
	})
}

// The alerts of a backup may have ended long ago, so they page nobody until they are confirmed.
func TestImportedAlerts(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.setRules(r.rule(alert.Firing, "own"))
		r.fire("kept alertname=B", "ended alertname=C", "silenced")
		r.silence("", "id", "silenced", 30*24*time.Hour)
		r.expect(15*time.Second, "own+", "kept+", "ended+")
		r.fire("unsent alertname=D")
		backup := r.state.Export()
		r.nodes[0].stop()
		r.setRules()
		require.NoError(r.t, r.state.Restore(nil))
		time.Sleep(5 * time.Hour)

		n := r.start()
		result, err := n.client.Import(r.t.Context(), backup)
		require.NoError(r.t, err)
		require.Zero(r.t, result)
		r.expect(30 * time.Second)
		r.fire("kept alertname=B", "silenced")
		r.expect(20*time.Minute, "kept+", "own-", "ended-") // The first is due for a repeat.
	})
}

func TestSlackThreadOutlivesTheDispatcher(t *testing.T) {
	config := strings.Replace(basic, "webhook_configs: [{url: 'http://hooks/hook'}]",
		"slack_configs: [{app_token: t, http_config: {tls_config: {insecure_skip_verify: true}}, channel: c, post_updates_to_thread: true}]", 1)
	inRig(t, config, func(r *rig) {
		require.NoError(r.t, r.nodes[0].Status().ConfigErr)
		l, err := r.net.Host("hooks").Listen(r.t.Context(), ":443")
		require.NoError(r.t, err)
		slack := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(r.receive)}}
		slack.StartTLS()
		defer slack.Close()
		r.respondWith(answer(`{"ok":true,"ts":"17.5","channel":"C1"}`))
		r.fire("a")
		time.Sleep(15 * time.Second)
		r.nodes[0].stop()
		r.start()
		r.fire("b")
		time.Sleep(time.Minute)
		got := r.take()
		require.Len(r.t, got, 2)
		require.NotContains(r.t, got[0].body, "thread_ts")
		require.Contains(r.t, got[1].body, `"thread_ts":"17.5"`)
	})
}

func answer(body string) func(http.ResponseWriter, *http.Request) bool {
	return func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(body))
		return true
	}
}

func TestSiblingRoutesWithTheSameMatchers(t *testing.T) {
	inRig(t, strings.Replace(basic, "receiver: hook,", `receiver: hook, routes: [
  {matchers: [id=a], active_time_intervals: [day], continue: true}, {matchers: [id=a], mute_time_intervals: [day], repeat_interval: 50m}],`, 1)+
		`time_intervals: [{name: day, time_intervals: [{times: [{start_time: '01:00', end_time: '12:00'}]}]}]`, func(r *rig) {
		r.fire("a")
		r.expect(time.Hour, "a+", "a+")
		r.expect(3 * time.Hour)
	})
}

func TestUnusualEndsOfPostedAlerts(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.fire("fast", "slow", "repeated")
		r.post("", map[string]any{"startsAt": time.Now().Add(-time.Second)}, "repeated")
		r.expect(15*time.Second, "fast+ repeated+ slow+")
		r.post("", map[string]any{"endsAt": time.Now().Add(time.Second)}, "fast") // The sender's clock is ahead.
		r.post("", map[string]any{"endsAt": r.began.Add(-time.Minute)}, "slow", "repeated")
		r.expect(time.Minute, "fast- repeated+ slow-")
	})
}

func TestEchoedTokenIsHidden(t *testing.T) {
	inRig(t, withReceiver("webhook_configs: [{url: 'http://hooks/services/T0123abcd?key=abcdefghijklmnop'}]"), func(r *rig) {
		r.respondWith(func(w http.ResponseWriter, req *http.Request) bool {
			http.Error(w, "Cannot POST "+req.URL.RequestURI(), http.StatusNotFound)
			return false
		})
		r.fire("a")
		time.Sleep(2 * time.Minute)
		require.Contains(r.t, r.nodes[0].Status().Failing[0].Err, "Cannot POST /services/<secret>?key=<secret>")
	})
}

func TestEchoedURLFromAFileIsHidden(t *testing.T) {
	path := filepath.Join(t.TempDir(), "url")
	for _, integration := range []string{"webhook_configs: [{url_file: %s}]", "slack_configs: [{api_url_file: %s}]"} {
		inRig(t, withReceiver(fmt.Sprintf(integration, path)), func(r *rig) {
			// The file changes without a reload.
			require.NoError(r.t, os.WriteFile(path, []byte("http://hooks/services/T0123abcd?key=short\n"), 0o600))
			r.respondWith(func(w http.ResponseWriter, req *http.Request) bool {
				http.Error(w, "Cannot POST "+req.URL.RequestURI(), http.StatusNotFound)
				return false
			})
			r.fire("a")
			time.Sleep(2 * time.Minute)
			require.Contains(r.t, r.nodes[0].Status().Failing[0].Err, "Cannot POST /services/<secret>?key=<secret>")
		})
		require.NoError(t, os.Remove(path))
	}
}

func TestStatusHidesTheQueriesOfURLs(t *testing.T) {
	const oauth = "oauth2: {client_id: a, client_secret: b, token_url: 'http://login/token?key=hunter2'}"
	inRig(t, withReceiver("webhook_configs: [{url: 'http://hooks/', http_config: {"+oauth+"}}]"), func(r *rig) {
		status := r.must("", http.MethodGet, "status", "")
		require.Contains(r.t, status, "http://login/token?key=")
		require.NotContains(r.t, status, "hunter2")
	})
}

func TestHeadersFollowNoRedirectToAnotherHost(t *testing.T) {
	inRig(t, withReceiver("webhook_configs: [{url: 'http://hooks/hook', http_config: {http_headers: {X-Key: {secrets: [a]}}}}]"), func(r *rig) {
		r.respondWith(func(w http.ResponseWriter, req *http.Request) bool {
			next := map[string]string{"/hook": "/moved", "/moved": "http://other/"}
			http.Redirect(w, req, next[req.URL.Path], http.StatusTemporaryRedirect)
			return false
		})
		r.fire("a")
		time.Sleep(2 * time.Minute)
		require.Contains(r.t, r.nodes[0].Status().Failing[0].Err, "a redirect to another host is not followed")
	})
}

// stubborn ignores its context, as the integration for mail does.
type stubborn time.Duration

func (s stubborn) Notify(context.Context, ...*amalert.Alert) notify.NotifyVerdict {
	time.Sleep(time.Duration(s))
	return notify.Success()
}

func TestIntegrationThatOverrunsItsTimeout(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		send := func(takes time.Duration) error {
			to := &integration{Integration: notify.NewIntegration(stubborn(takes), nil, "email", 0, "hook")}
			return r.nodes[0].setup.Load().config.send(r.t.Context(), to, &message{timeout: time.Second}).err
		}
		require.NoError(r.t, send(time.Minute), "a late success must not be repeated")
		require.Error(r.t, send(abandonTimeout+time.Minute))
		time.Sleep(time.Minute)
	})
}
