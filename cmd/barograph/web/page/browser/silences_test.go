package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// silenceNode is a node with the built-in Alertmanager, the administrator ops and the team payments.
type silenceNode struct {
	*node
	// pagerDown makes the only receiver respond with 500.
	pagerDown *atomic.Bool
}

func newSilenceNode(t *testing.T) silenceNode {
	down := &atomic.Bool{}
	pager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(pager.Close)
	routes := fmt.Sprintf(`
global: {resolve_timeout: 1h}
route: {receiver: pager, group_by: [alertname], group_wait: 0s, group_interval: 1s}
receivers: [{name: pager, webhook_configs: [{url: '%s'}]}]
`, pager.URL)

	dir := t.TempDir()
	for name, text := range map[string]string{"alertmanager.yml": routes, "ops": showcaseToken("ops"), "payments": showcaseToken("payments")} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	access := strings.NewReplacer("rules]", "silences, alerts]", "DIR", dir).Replace(showcaseAccess)
	n := newNode(t, "barograph:\n"+access, "--alertmanager.config.file="+filepath.Join(dir, "alertmanager.yml"))
	showcase{node: n}.send("/api/v2/alerts", "ops", "[]")
	return silenceNode{n, down}
}

// silenceCall sends a request to API v2, and decodes the response.
func silenceCall[T any](w *tab, n silenceNode, user, method, path string, body any) (result T) {
	w.t.Helper()
	text, err := json.Marshal(body)
	require.NoError(w.t, err)
	r, err := http.NewRequestWithContext(w.t.Context(), method, n.url+"/api/v2/"+path, bytes.NewReader(text))
	require.NoError(w.t, err)
	if body == nil {
		r.Body, r.ContentLength = nil, 0
	}
	r.SetBasicAuth(user, showcaseToken(user))
	resp, err := client.Do(r)
	require.NoError(w.t, err)
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	require.NoError(w.t, err)
	require.Equal(w.t, http.StatusOK, resp.StatusCode, string(text))
	if len(text) > 0 {
		require.NoError(w.t, json.Unmarshal(text, &result))
	}
	return result
}

type storedSilence struct {
	ID, Owner, Comment string
	StartsAt, EndsAt   time.Time
}

// silenceDesk is a tab, with the means to look behind its page.
type silenceDesk struct {
	*tab
	n silenceNode
}

func newSilenceDesk(t *testing.T, n silenceNode, user string) silenceDesk {
	w := silenceDesk{newTourTab(t), n}
	w.signIn(n.url, user, showcaseToken(user))
	return w
}

// scenario is a subtest that leaves no silence in force, and no fault.
func (w silenceDesk) scenario(name string, test func()) {
	w.run(name, func() {
		defer func() {
			w.fail(noFault, "")
			for _, s := range w.inForce() {
				w.end(s.ID)
			}
		}()
		test()
	})
}

// post sends an alert. Its labels are pairs of a name and a value.
func (w silenceDesk) post(user string, fields map[string]any, labels ...string) {
	set := map[string]string{}
	for i := 0; i < len(labels); i += 2 {
		set[labels[i]] = labels[i+1]
	}
	fields["labels"] = set
	silenceCall[any](w.tab, w.n, user, http.MethodPost, "alerts", []any{fields})
}

func (w silenceDesk) alerts(query string) []struct{ ID string } {
	return silenceCall[[]struct{ ID string }](w.tab, w.n, "ops", http.MethodGet, "alerts?"+query, nil)
}

// create adds a silence of an hour, and returns its ID.
func (w silenceDesk) create(user, matchers string, start time.Time) string {
	body := map[string]any{"matchersText": matchers, "startsAt": start, "endsAt": start.Add(time.Hour), "comment": "Maintenance"}
	return silenceCall[struct{ SilenceID string }](w.tab, w.n, user, http.MethodPost, "silences", body).SilenceID
}

func (w silenceDesk) end(id string) {
	silenceCall[any](w.tab, w.n, "ops", http.MethodDelete, "silence/"+id, nil)
}

func (w silenceDesk) inForce() []storedSilence {
	return silenceCall[[]storedSilence](w.tab, w.n, "ops", http.MethodGet, "silences?expired=false", nil)
}

func (w silenceDesk) openForm(matchers string) {
	w.open(w.n.url + "/silences?" + url.Values{"matchers": {matchers}, "comment": {"Testing"}}.Encode())
}

// save submits the form, and waits for the list.
func (w silenceDesk) save() {
	w.t.Helper()
	w.click(".silences-save")
	w.until("document.querySelector('table[aria-label=Silences]')")
}

func (w silenceDesk) cannotSave() {
	w.t.Helper()
	w.until("document.querySelector('.silences-save').ariaDisabled === 'true'")
}

func TestSilenceIsWhatTheFormShowed(t *testing.T) {
	t.Parallel()
	n := newSilenceNode(t)
	w := newSilenceDesk(t, n, "ops")
	w.post("ops", map[string]any{}, "alertname", "DiskFull", "team", "payments", "host", "web-10", "path", `D:\backup`)
	w.post("ops", map[string]any{}, "alertname", "DiskFull", "team", "shop", "host", "web-100", "path", `C:\temp`)
	w.post("ops", map[string]any{}, "alertname", "Odd", "文字", "a\t\"b\"\r\n\\new")
	muted := func() int { return len(w.alerts("active=false")) }

	w.scenario("owner", func() {
		id := w.create("payments", "alertname=DiskFull", time.Now())
		const effect = "Mutes 1 firing alert now. It belongs to payments"
		w.open(n.url + "/silences")
		w.choose("Extend…")
		w.shows(effect)

		w.end(id)
		w.open(n.url + "/silences")
		w.choose("Recreate")
		w.shows(effect)
		w.save()
		require.Equal(w.t, "payments", w.inForce()[0].Owner)
		require.Equal(w.t, 1, muted())
	})
	for name, matchers := range map[string]string{"word boundary": `host=~"\bweb-10\b"`, "backspace": `path="D:\backup"`, "tab": `path="C:\temp"`} {
		w.scenario(name, func() {
			w.openForm(matchers)
			w.shows("Mutes 1 firing alert now.")
			w.save()
			require.Equal(w.t, 1, muted())
		})
	}
	w.scenario("labels of an alert", func() {
		w.open(n.url + "/notifications")
		w.choose("Odd")
		w.choose("Silence…")
		w.fill("comment", "Odd")
		w.shows("Mutes 1 firing alert now.")
		w.save()
		require.Equal(w.t, 1, muted())
	})
	for name, start := range map[string]time.Time{"comment of an active one": time.Now(), "comment of a planned one": time.Now().Add(5 * time.Hour)} {
		w.scenario(name, func() {
			id := w.create("ops", "host=web-10", start)
			want := w.inForce()
			w.open(n.url + "/silences?edit=" + id)
			w.fill("comment", "Other")
			w.save()
			want[0].Comment = "Other"
			require.Equal(w.t, want, w.inForce())
		})
	}
	w.scenario("mistakes", func() {
		for _, c := range []struct{ field, text, mistake string }{
			{"matchers", `host=~".*"`, "must not match the empty string"},
			{"matchers", `host='web-10'`, "put the value in double quotes"},
			{"matchers", "host= team=ops", "host= has no value"},
			{"start", "2027-02-31", "a date that exists"},
			{"length", "999999y", "The duration is too long."},
		} {
			w.openForm("host=web-10")
			w.fill(c.field, c.text)
			w.shows(c.mistake)
			w.cannotSave()
			w.press(kb.Enter)
			w.answered()
		}
		require.Empty(w.t, w.inForce())
	})
	w.scenario("later start", func() {
		day := time.Now().Add(48 * time.Hour).Format(time.DateOnly)
		w.openForm("alertname=DiskFull")
		w.fill("start", day)
		w.shows("Mutes nothing until " + day + " 00:00:00. Matches 2 firing alerts now.")
		w.save()
		require.Zero(w.t, muted())
	})
	w.scenario("identical silence", func() {
		id := w.create("ops", "host=web-10", time.Now())
		w.end(id)
		twin := w.create("ops", "host=web-10", time.Now())
		w.open(n.url + "/silences?recreate=" + id)
		w.shows("An active silence already has these matchers.")
		w.choose("Show that silence")
		w.until(fmt.Sprintf("location.search === '?search=%s'", twin))
	})
	w.scenario("slow clock", func() {
		slow := call(w.tab, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
			Source: "{ const now = Date.now; Date.now = () => now() - 50 * 60e3 }",
		})
		defer call(w.tab, page.RemoveScriptToEvaluateOnNewDocument, page.RemoveScriptToEvaluateOnNewDocumentParams{Identifier: slow.Identifier})
		saveFor := func(text string, length time.Duration) {
			w.fill("length", text)
			before := time.Now()
			w.save()
			require.WithinRange(w.t, w.inForce()[0].EndsAt, before.Add(length-10*time.Second), time.Now().Add(length+time.Second))
			w.until(fmt.Sprintf("/in %s\\b/.test(document.querySelector('table').innerText)", text))
		}
		w.openForm("host=web-10")
		saveFor("1h", time.Hour)
		w.choose("Extend…")
		w.until("document.querySelector('input[name=length]')?.value === '1h'")
		saveFor("3h", 3*time.Hour)
	})
	w.scenario("overlapping silences", func() {
		// An alert lists its silences by their IDs, so the first one must be the short one.
		ids := []string{w.create("ops", "host=web-10", time.Now()), w.create("ops", "host=web-10", time.Now())}
		for _, s := range w.inForce() {
			if s.ID == slices.Max(ids) {
				silenceCall[any](w.tab, n, "ops", http.MethodPost, "silences", map[string]any{
					"id": s.ID, "matchersText": "host=web-10", "startsAt": s.StartsAt, "endsAt": time.Now().Add(48 * time.Hour), "comment": "Long",
				})
			}
		}
		w.open(n.url + "/notifications?state=silenced")
		w.shows("ends in 2d")
		w.choose("DiskFull")
		w.shows("Long. Nobody is notified until")
		w.shows("Maintenance. This lasts until")
	})
	w.scenario("link with any value", func() {
		for _, host := range []string{`主机 "1", {a}`, `主机 "2", {a}`} {
			w.post("ops", map[string]any{}, "alertname", "Linked", "host", host)
		}
		w.open(n.url + "/#/alerts?filter=" + url.QueryEscape(`{host="主机 \"1\", {a}",alertname="Linked"}`))
		const rows = `document.querySelectorAll('[aria-label="Firing alerts"] tbody tr')`
		w.until(rows + ".length === 1 && /主机 .{1,2}1/.test(" + rows + "[0].innerText)")
	})
	w.scenario("failed preview", func() {
		w.openForm("alertname=DiskFull")
		w.shows("Mutes 2 firing alerts now.")
		w.fail(unreachable, "/preview")
		w.fill("matchers", "a=b")
		w.shows("It is unknown which alerts this mutes.")
		require.NotContains(w.t, w.eval("document.querySelector('main').innerText"), "firing alert")
	})
}

func TestSilenceActionsHappenOnce(t *testing.T) {
	t.Parallel()
	n := newSilenceNode(t)
	w := newSilenceDesk(t, n, "ops")
	w.post("ops", map[string]any{}, "alertname", "DiskFull", "team", "payments")

	w.scenario("double click on End now", func() {
		for _, host := range []string{"a", "b", "c"} {
			w.create("ops", "host="+host, time.Now())
		}
		before := w.inForce()
		w.open(n.url + "/silences")
		w.doubleClick(".silences-end")
		w.shows("Ended the silence")
		require.Equal(w.t, before[1:], w.inForce())
	})
	w.scenario("double click on Acknowledge", func() {
		w.open(n.url + "/notifications?alert=" + w.alerts("")[0].ID)
		w.doubleClick("button[aria-description^=Acknowledge]")
		w.shows("Acknowledged by ops")
		require.Len(w.t, w.inForce(), 1)

		w.fail(unreachable, "GET .*/v2/silences")
		w.open(n.url + "/notifications")
		w.shows("The silences are not loaded")
		w.shows("nobody: silenced")
	})
	w.scenario("two acknowledgements", func() {
		alert := w.alerts("")[0].ID
		acknowledge := func(user string) string {
			return silenceCall[struct{ SilenceID string }](w.tab, n, user, http.MethodPost, "acknowledgements", map[string]any{"alert": alert}).SilenceID
		}
		theirs := acknowledge("payments")
		w.open(n.url + "/notifications?alert=" + alert)
		w.shows("Acknowledged by payments")
		w.choose("Acknowledge")
		w.choose("Remove acknowledgement")
		w.shows("Removed the acknowledgement")
		require.Len(w.t, w.inForce(), 1)
		require.Equal(w.t, theirs, w.inForce()[0].ID)
	})
	w.scenario("replaced before End now", func() {
		id := w.create("ops", "host=a", time.Now())
		w.open(n.url + "/silences?search=" + id)
		w.shows("End now")
		w.fail(unreachable, "GET .*/v2/silences") // The list must not learn of the change.
		silenceCall[any](w.tab, n, "ops", http.MethodPost, "silences", map[string]any{"id": id, "matchersText": "host=~a|b", "endsAt": time.Now().Add(time.Hour)})
		w.choose("End now")
		w.shows("the silence had already ended or been replaced")
		require.Len(w.t, w.inForce(), 1)
		w.forgive() // The node has responded with 409.
	})
	w.scenario("changed after a lost response", func() {
		w.openForm("host=a")
		w.fail(lostResponse, "POST .*/silences")
		w.click(".silences-save")
		w.shows("it is unknown whether this has taken effect")
		w.fail(noFault, "")
		w.fill("matchers", "host=a job=db")
		w.click(".silences-save")
		w.shows(`an earlier one had already saved a silence: host="a", until`)
		w.choose("Show the saved silence")
		require.Len(w.t, w.inForce(), 1)
		w.until(fmt.Sprintf("location.search === '?search=%s'", w.inForce()[0].ID))
	})
	w.scenario("ended meanwhile", func() {
		id := w.create("ops", "host=a", time.Now())
		w.open(n.url + "/silences?edit=" + id)
		w.fill("length", "3h")
		w.end(id)
		w.click(".silences-save")
		w.shows("This silence has ended or been replaced")
		w.cannotSave()
		require.Empty(w.t, w.inForce())
		w.forgive() // The node has responded with 409.
	})
	w.scenario("changed meanwhile", func() {
		id := w.create("ops", "host=a", time.Now())
		w.open(n.url + "/silences?edit=" + id)
		w.fill("length", "3h")
		old := w.inForce()[0]
		silenceCall[any](w.tab, n, "ops", http.MethodPost, "silences", map[string]any{
			"id": id, "matchersText": "host=a", "startsAt": old.StartsAt, "endsAt": old.EndsAt, "comment": "By a colleague",
		})
		w.click(".silences-save")
		w.choose("Edit its current version")
		w.until("document.querySelector('input[name=comment]').value === 'By a colleague'")
		require.Equal(w.t, old.EndsAt, w.inForce()[0].EndsAt)
		w.forgive() // The node has responded with 409.
	})
	w.scenario("back", func() {
		id := w.create("ops", "host=a", time.Now())
		w.open(n.url + "/silences")
		w.choose("Extend…")
		w.fill("matchers", "host=a job=db")
		w.save()
		w.eval("history.back()")
		w.until("location.search === ''")

		w.open(n.url + "/silences?edit=" + id)
		w.shows("This silence has ended or been replaced")
		w.cannotSave()
		require.Len(w.t, w.inForce(), 1)
	})
	w.scenario("lost response", func() {
		w.openForm("host=a")
		w.fail(lostResponse, "POST .*/silences")
		w.click(".silences-save")
		w.shows("it is unknown whether this has taken effect")
		w.fail(noFault, "")
		w.choose("Cancel")
		w.until("location.search === ''")
		w.eval("history.back()")
		w.save()
		w.shows("An earlier attempt had already saved this silence")
		require.Len(w.t, w.inForce(), 1)
	})
}

func TestStoryOfAResolvedAlert(t *testing.T) {
	t.Parallel()
	n := newSilenceNode(t)
	w := newSilenceDesk(t, n, "payments")
	w.post("ops", map[string]any{}, "alertname", "Foreign", "team", "shop")
	foreign := w.alerts("")[0].ID

	// The receiver is down while an alert fires and resolves.
	n.pagerDown.Store(true)
	fields := map[string]any{"generatorURL": "https://prometheus.example/graph?g0.expr=up", "annotations": map[string]string{"summary": "Cards are declined"}}
	w.post("payments", fields, "alertname", "Declined")
	type attempt struct {
		Firing int
		Error  string
	}
	awaitAttempt := func(what string, is func(last attempt) bool) {
		eventually(t, patience, what, func() bool {
			all := silenceCall[[]attempt](w.tab, n, "payments", http.MethodGet, "history", nil)
			return len(all) > 0 && is(all[0])
		})
	}
	awaitAttempt("the page fails", func(last attempt) bool { return last.Error != "" })
	fields["endsAt"] = time.Now()
	w.post("payments", fields, "alertname", "Declined")
	awaitAttempt("the resolution fails", func(last attempt) bool { return last.Firing == 0 })
	n.pagerDown.Store(false)
	awaitAttempt("the resolution is sent", func(last attempt) bool { return last.Error == "" })

	w.run("search", func() {
		w.open(n.url + "/notifications")
		w.shows("None of the alerts that you can see is firing.")
		w.until("document.querySelector('table[aria-label=\"Recent notifications\"]')")
		w.click("input[type=search]")
		w.press("cards")
		w.until("document.querySelector('table[aria-label=\"Resolved alerts\"]')")
		w.inspect("notifications-resolved")
		w.choose("Declined")
		w.shows("Graph at prometheus.example")
		w.shows("Cards are declined")
		w.until("document.querySelectorAll('table[aria-label^=Notifications] .badge').length === 3")
		require.Regexp(w.t, `(?s)sent.*\s0\s+1\s.*failed.*\s0\s+1\s.*failed.*\s1\s+0\s`, w.eval("document.querySelector('table').innerText"))
	})
	w.run("another team's alert", func() {
		var pages []string
		for _, id := range []string{foreign, "0123456789abcdef"} {
			w.open(n.url + "/notifications?alert=" + id)
			w.shows("This alert is not among those that you can see.")
			pages = append(pages, w.eval("document.querySelector('main').innerText"))
		}
		require.Equal(w.t, pages[0], pages[1], "it looks like one that does not exist")
		require.NotRegexp(w.t, "not firing|sent", pages[0])
	})
	w.run("link with a script", func() {
		w.post("payments", map[string]any{"generatorURL": "javascript:alert(1)"}, "alertname", "Script")
		w.open(n.url + "/notifications")
		w.choose("Script")
		w.shows("Firing since")
		require.NotContains(w.t, w.eval("document.querySelector('.story').innerHTML"), "javascript")
	})
}
