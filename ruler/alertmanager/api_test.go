package alertmanager

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alert"
)

// ids returns the labels id of the alerts that a user gets.
func (r *rig) ids(user, query string) (all []string) {
	r.t.Helper()
	for _, a := range get[[]shownAlert](r, user, "alerts?"+query) {
		all = append(all, string(a.Labels["id"]))
	}
	return all
}

func (r *rig) alert(user, id string) shownAlert {
	r.t.Helper()
	all := get[[]shownAlert](r, user, "alerts?filter=id="+id)
	require.Len(r.t, all, 1)
	return all[0]
}

func TestFilters(t *testing.T) {
	inRig(t, strings.Replace(basic, "{name: hook,", "{name: hook, labels: {owner: ops},", 1), func(r *rig) {
		r.fire("active host.name=ä", "silenced", "inhibited severity=warning", "source alertname=Outage")
		r.silence("", "id", "silenced", time.Hour)
		all := []string{"active", "silenced", "inhibited", "source"}
		for query, want := range map[string][]string{
			"":                                     all,
			"active=false":                         {"silenced", "inhibited"},
			"silenced=false&inhibited=false":       {"active", "source"},
			`filter=id=~"s.*"&filter=id != source`: {"silenced"},
			`filter="host.name"="ä"`:               {"active"},
			`filter=severity=""&filter=id!~s.*`:    {"active"},
			"receiver=ho.k":                        all,
			"receiver=ho":                          nil,
			"receiver_matchers=owner=ops":          all,
			"receiver_matchers=owner=dev":          nil,
		} {
			require.ElementsMatch(r.t, want, r.ids("", strings.ReplaceAll(query, " ", "+")), query)
		}
		require.Equal(r.t, []string{r.alert("", "source").Fingerprint}, r.alert("", "inhibited").Status.InhibitedBy)
		require.Len(r.t, get[[]any](r, "", "alerts/groups"), 2)
		require.Len(r.t, get[[]any](r, "", "silences?filter=id=silenced"), 1)
		require.Empty(r.t, get[[]any](r, "", "silences?active=false"))
	})
}

func TestBadRequests(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		silence := func(fields string) string { return `{"endsAt":"2001-01-01T00:00:00Z",` + fields + `}` }
		const matcher = `"matchers":[{"name":"a","value":"b"}]`
		for _, c := range []struct {
			path, body string
			status     int
			text       string
		}{
			{"alerts?filter=a", "", 400, "not a matcher"},
			{"alerts?filter=a=~(", "", 400, "filter"},
			{"alerts?filter=" + url.QueryEscape("a=~"+strings.Repeat("(x{1000})", 1000)), "", 400, "filter"},
			{"alerts?active=perhaps", "", 400, "true or false"},
			{"alerts?filter=%zz", "", 400, "query string"},
			{"history?alert=x", "", 400, "not the ID"},
			{"routes?filter=a!=b", "", 400, "not a label"},
			{"routes?matchersText=a=~b", "", 400, "not a label"},
			{"routes?matchersText=a", "", 400, "not a matcher"},
			{"history/alerts?alert=x", "", 400, "not the ID"},
			{"silences", silence(matcher + `,"matchersText":"a=b"`), 400, "both"},
			{"silence/none", "", 404, "not found"},
			{"alerts", `{"labels":{"a":"b"}}`, 400, "JSON array"},
			{"alerts", `[{"labels":{"id":"cut"}},`, 400, "JSON array"},
			{"alerts", `[{"labels":{"a":""}}]`, 400, "no labels"},
			{"alerts", `[{"labels":{"":"a"}}]`, 400, "empty"},
			{"alerts", `[{"labels":{"a":"b"},"startsAt":"yesterday"}]`, 400, "not a time"},
			{"alerts", `[{"labels":{"a":"b"},"startsAt":"2001-01-02T00:00:00Z","endsAt":"2001-01-01T00:00:00Z"}]`, 400, "before it starts"},
			{"alerts", `[{"labels":{"a":"` + strings.Repeat("x", maxAlertBytes) + `"}}]`, 400, "limit"},
			{"alerts", `[null,{"labels":{"a":1}},{"labels":{"id":"valid"},"endsAt":"0001-01-01T00:00:00Z"}]`, 400, "2 of 3 alerts"},
			{"alerts", "[" + strings.Repeat("{},", maxPostAlerts) + "{}]", 413, "more than"},
			{"silences", silence(`"matchers":[]`), 400, "at least one"},
			{"silences", silence(`"matchers":[{"name":"a","value":".*","isRegex":true}]`), 400, "empty string"},
			{"silences", silence(`"matchers":[{"name":"a","value":"(","isRegex":true}]`), 400, "matcher 1"},
			{"silences", silence(`"matchers":[{"value":"a"}]`), 400, "no name"},
			{"silences", silence(matcher + `,"startsAt":"2002-01-01T00:00:00Z"`), 400, "after its start"},
			{"silences", silence(matcher + `,"id":"unknown"`), 404, "not found"},
			{"acknowledgements", `{"alert":"00"}`, 404, "no firing alert"},
			{"receivers/test", `{"receiver":"none"}`, 404, "no receiver"},
		} {
			method := http.MethodGet
			if c.body != "" {
				method = http.MethodPost
			}
			status, text := r.do("", method, c.path, c.body)
			require.Equal(r.t, c.status, status, "%.100s %.100s: %s", c.path, c.body, text)
			require.Contains(r.t, text, c.text)
			require.Less(r.t, len(text), 1000)
		}
		require.Equal(r.t, []string{"valid"}, r.ids("", ""))
	})
}

func TestQuotaOfAnOwner(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		var all []any
		for i := range 80 {
			all = append(all, map[string]any{"labels": labelsOf(fmt.Sprint(i)), "annotations": map[string]string{"a": strings.Repeat("x", 60_000)}})
		}
		for range 2 { // The second request renews those that were stored.
			status, text := r.do("blue", http.MethodPost, "alerts", jsonOf(all))
			require.Equal(r.t, http.StatusBadRequest, status)
			require.Contains(r.t, text, `20 of 80 alerts were refused, and the others stored: there are too many alerts named \"A\"`)
			require.Contains(r.t, text, `the posted alerts of \"blue\" would exceed the limit of 4096 KiB`)
		}
		r.post("green", nil, "other alertname=B")
		time.Sleep(15 * time.Second)
		require.Len(r.t, r.take(), 2)
	})
}

func TestEditSilence(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		id := r.silence("", "id", "a", 5*time.Minute)
		r.fire("a")
		r.expect(time.Minute)
		s := get[postedSilence](r, "", "silence/"+id)
		s.EndsAt += timestamp(time.Hour.Milliseconds())
		require.Contains(r.t, r.must("", http.MethodPost, "silences", jsonOf(s)), id)
		r.expect(time.Hour)
		r.must("", http.MethodDelete, "silence/"+id, "")
		require.Equal(r.t, "expired", get[shownSilence](r, "", "silence/"+id).Status.State)
		r.expect(time.Minute, "a+")

		s.ID, s.StartsAt, s.EndsAt = "", timestamp(time.Now().Add(time.Hour).UnixMilli()), timestamp(time.Now().Add(2*time.Hour).UnixMilli())
		r.must("", http.MethodPost, "silences", jsonOf(s))
		require.Empty(r.t, r.alert("", "a").Status.SilencedBy)
		time.Sleep(time.Hour)
		require.Len(r.t, r.alert("", "a").Status.SilencedBy, 1)
	})
}

func TestMoreSilencesThanAreListed(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.fire("a")
		for range maxSilencedBy + 1 {
			r.silence("", "id", "a", 10*time.Minute)
			r.alert("", "a")
		}
		last := r.silence("", "id", "a", time.Hour)
		require.Len(r.t, r.alert("", "a").Status.SilencedBy, maxSilencedBy)
		r.expect(30 * time.Minute)
		require.Equal(r.t, []string{last}, r.alert("", "a").Status.SilencedBy)
	})
}

func TestAcknowledge(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.setRules(r.rule(alert.Firing, "a"))
		r.expect(15*time.Second, "a+")
		r.must("", http.MethodPost, "acknowledgements", jsonOf(map[string]any{"alert": r.alert("", "a").ID}))
		r.expect(5 * time.Hour)
		r.fire("a more=labels") // The matchers of the acknowledgement fit this one, too.
		require.Contains(r.t, r.expect(time.Minute, "a+")[0].body, `"more"`)
		r.setRules(r.rule(alert.Inactive, "a"))
		r.expect(time.Minute, "a+ a-")
		r.setRules(r.rule(alert.Firing, "a"))
		r.expect(time.Minute, "a+ a+")
	})
}

func TestTeams(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.setRules(r.rule(alert.Firing, "central team=blue alertname=C", "others team=red alertname=C"))
		r.post("blue", nil, "blue alertname=B severity=warning", "same")
		r.post("green", nil, "green alertname=G severity=warning", "outage alertname=Outage")
		r.post("both", nil, "same team=blue")
		status, text := r.do("blue", http.MethodPost, "alerts", `[{"labels":{"team":"green"}}]`)
		require.Equal(r.t, http.StatusBadRequest, status)
		require.Contains(r.t, text, "may only have")
		r.expect(15*time.Second, "central+ others+", "blue+", "same+", "outage+")

		require.ElementsMatch(r.t, []string{"central", "blue", "same"}, r.ids("blue", ""))
		require.ElementsMatch(r.t, []string{"central", "same"}, r.ids("both", ""))
		require.Empty(r.t, r.alert("blue", "central").Annotations)
		require.Empty(r.t, r.alert("blue", "central").GeneratorURL)
		require.Len(r.t, get[[]any](r, "blue", "history"), 3)
		require.NotContains(r.t, r.must("blue", http.MethodGet, "history", ""), `"firing":2`)
		foreign := r.alert("green", "outage").ID
		require.Empty(r.t, get[[]any](r, "blue", fmt.Sprintf("history?alert=%x", foreign)))
		status, _ = r.do("blue", http.MethodPost, "acknowledgements", jsonOf(map[string]any{"alert": foreign}))
		require.Equal(r.t, http.StatusNotFound, status)

		r.post("both", map[string]any{"endsAt": time.Now()}, "same team=blue")
		r.expect(2 * time.Minute)
		require.Equal(r.t, "blue", r.alert("", "same").Owner)

		own := r.silence("blue", "alertname", "C|Outage", time.Hour)
		require.ElementsMatch(r.t, []string{"central", "green"}, r.ids("", "active=false"))
		require.Empty(r.t, get[[]any](r, "green", "silences"))
		for _, method := range []string{http.MethodGet, http.MethodDelete} {
			status, _ = r.do("green", method, "silence/"+own, "")
			require.Equal(r.t, http.StatusNotFound, status)
		}
		central := r.silence("", "id", "outage|hidden", time.Hour)
		require.True(r.t, get[shownSilence](r, "green", "silence/"+central).Foreign)
		require.NotContains(r.t, r.must("green", http.MethodGet, "silences", ""), "hidden")
		status, _ = r.do("green", http.MethodDelete, "silence/"+central, "")
		require.Equal(r.t, http.StatusNotFound, status)

		r.fire("unseen alertname=Outage")
		require.Equal(r.t, []string{"0000000000000000"}, r.alert("blue", "blue").Status.InhibitedBy)
		require.Contains(r.t, r.must("blue", http.MethodGet, "status", ""), `"original":"route:\n  receiver: default\nreceivers:\n- name: default\n"`)

		r.nodes[0].Apply(Settings{}) // The users are removed, so their silences and inhibitors have no effect.
		require.Empty(r.t, r.alert("", "central").Status.SilencedBy)
	})
}

func TestRoutesAndTestNotification(t *testing.T) {
	inRig(t, `
route:
  receiver: none
  routes:
  - {matchers: [team=blue], routes: [{matchers: [severity=page], receiver: hook, group_by: [team], continue: true}, {receiver: none}]}
receivers: [{name: none}, {name: hook, webhook_configs: [{url: 'http://hooks/a'}, {url: 'http://hooks/broken'}]}]
`, func(r *rig) {
		routes := get[[]shownRoute](r, "", "routes?filter=team=blue&filter=severity=page")
		require.Len(r.t, routes, 2)
		require.Equal(r.t, []string{`{team="blue"}`, `{severity="page"}`}, routes[0].Path)
		require.Equal(r.t, []string{"webhook[0]", "webhook[1]"}, routes[0].Receiver.Integrations)
		require.Equal(r.t, `{team="blue"}`, get[[]shownRoute](r, "blue", "routes?filter=severity=page")[0].GroupLabels.String())

		r.respondWith(func(w http.ResponseWriter, req *http.Request) bool {
			return req.URL.Path == "/a" || failWith(http.StatusGone)(w, req)
		})
		text := r.must("", http.MethodPost, "receivers/test", `{"receiver":"hook"}`)
		require.Regexp(r.t, `(?s)\{"integration":"webhook\[0\]"\}.*"webhook\[1\]","error":".*410`, text)
		r.expect(0, "+", "-")
	})
}

func TestLibraryVersion(t *testing.T) {
	text, err := os.ReadFile("../../go.mod")
	require.NoError(t, err)
	require.Contains(t, string(text), "github.com/prometheus/alertmanager v"+libraryVersion)
}
