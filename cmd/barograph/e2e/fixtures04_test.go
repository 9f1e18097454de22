//go:build !race

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/retentionrules"
)

// This file has the data that release 0.4.0 was the first to write. No check may depend on the age of the fixture.

// fixtureEnd is when the silence and the alert of a fixture end.
const fixtureEnd = "2120-01-01T00:00:00Z"

// otlpHistoryQueries read what writeOTLPHistory has written, both raw and downsampled. Only start timestamps reveal the
// resets, and give irate the interval of a delta.
var otlpHistoryQueries = []string{
	`{__name__=~"orders_total|visits_total"}[1d]`,
	`resets(orders_total[1d]) > 0`, `increase(orders_total[1d])`, `sum_over_time(orders_total[7d])`,
	`irate(visits_total[1d])`, `increase(visits_total[7d])`,
}

// retentionRules returns the line under the key barograph that has the fixture's retention rule, if the release knows these.
func (r release) retentionRules() string {
	if !r.since(release04) {
		return ""
	}
	return "  retention: {rules: [{match: debug_level, keep: 2d}]}\n"
}

// enableFeaturesOf adds the flags that the fixture of a release needs. Its result is set when a notification has arrived.
func (r *region) enableFeaturesOf(rel release) (notified *atomic.Bool) {
	notified = new(atomic.Bool)
	if !rel.since(release04) {
		return notified
	}
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { notified.Store(true) }))
	r.t.Cleanup(webhook.Close)

	path := filepath.Join(r.dir, "alertmanager.yml")
	text := fmt.Sprintf("route: {receiver: hook, group_wait: 1s}\nreceivers: [{name: hook, webhook_configs: [{url: %q}]}]", webhook.URL)
	require.NoError(r.t, os.WriteFile(path, []byte(text), 0o600))
	r.args = append(r.args, "--alertmanager.config.file="+path, "--enable-feature=use-start-timestamps")
	return notified
}

// writeOTLPHistory writes a counter with start timestamps, and one of deltas, at the same times as writeHistory.
func (r *region) writeOTLPHistory(now time.Time, from, to int) {
	const (
		point        = `{"startTimeUnixNano":"%d","timeUnixNano":"%d","asDouble":%d}`
		restartEvery = 50 // samples
	)
	timeOf := func(n int) int64 {
		return now.Add(time.Duration(n-historyDays*samplesPerDay) * historyInterval).UnixNano()
	}

	var totals, deltas []string
	halfInterval := historyInterval.Nanoseconds() / 2
	for n := from; n < to; n++ {
		totals = append(totals, fmt.Sprintf(point, timeOf(n-n%restartEvery)-halfInterval, timeOf(n), n))
		deltas = append(deltas, fmt.Sprintf(point, timeOf(n)-halfInterval, timeOf(n), 1+n%restartEvery))
	}

	body := fmt.Sprintf(`{"resourceMetrics":[{
		"resource":{"attributes":[{"key":"service.instance.id","value":{"stringValue":"1"}}]},
		"scopeMetrics":[{"metrics":[
			{"name":"orders","sum":{"isMonotonic":true,"aggregationTemporality":2,"dataPoints":[%s]}},
			{"name":"visits","sum":{"isMonotonic":true,"aggregationTemporality":1,"dataPoints":[%s]}}
		]}]}]}`, strings.Join(totals, ","), strings.Join(deltas, ","))
	status, text := r.send(r.nodes[0], http.MethodPost, "/api/v1/otlp/v1/metrics", "application/json", body)
	require.Equal(r.t, http.StatusOK, status, text)
}

// addStatesOf04 adds a silence and an alert that has been notified, and puts the retention rule in force.
func (r *region) addStatesOf04(notified *atomic.Bool) {
	n := r.nodes[0]
	for path, body := range map[string]string{
		"/api/v2/silences": `{"matchers":[{"name":"alertname","value":"Warm"}],"createdBy":"ops","comment":"known","endsAt":"` + fixtureEnd + `"}`,
		"/api/v2/alerts":   `[{"labels":{"alertname":"Posted"},"endsAt":"` + fixtureEnd + `"}]`,
	} {
		status, text := r.send(n, http.MethodPost, path, "application/json", body)
		require.Equal(r.t, http.StatusOK, status, text)
	}
	eventually(r.t, time.Minute, "the alert is notified", notified.Load)

	eventually(r.t, time.Minute, "the retention rule is pending", func() bool { return retentionRulesOf(r.t, n).Pending != nil })
	status, text := r.send(n, http.MethodPost, "/api/v1/admin/retention/confirm?id="+retentionRulesOf(r.t, n).Pending.ID, "", "")
	require.Less(r.t, status, http.StatusMultipleChoices, text)
	eventually(r.t, time.Minute, "the retention rule is in force", func() bool { return len(retentionRulesOf(r.t, n).Rules) == 1 })
}

// checkAlertmanager checks that a node has the silence of the fixture.
func (f fixture) checkAlertmanager(r *region, n *regionNode) {
	eventually(r.t, time.Minute, n.name+" has the silence", func() bool { return strings.Contains(r.text(n, "/api/v2/silences"), "Warm") })
	require.JSONEq(r.t, string(f.Silences), r.text(n, "/api/v2/silences"), n.name)
}

// checkStatesOutsideBackups checks what only the data directories bring back.
func (f fixture) checkStatesOutsideBackups(r *region) {
	for _, n := range r.nodes {
		// A rule that the cluster had forgotten would be pending for a day.
		eventually(r.t, time.Minute, n.name+" has the retention rule", func() bool { return len(retentionRulesOf(r.t, n).Rules) == 1 })
		eventually(r.t, time.Minute, n.name+" has the usage counts", func() bool { return usageSince(r.t, n).Equal(f.UsageSince) })
		eventually(r.t, time.Minute, n.name+" has the posted alert", func() bool { return strings.Contains(r.text(n, "/api/v2/alerts"), "Posted") })
	}
}

func retentionRulesOf(t *testing.T, n *regionNode) (status retentionrules.Status) {
	require.NoError(t, json.Unmarshal(dataOf(t, n.web, "/api/v1/status/retention"), &status))
	return status
}

func usageSince(t *testing.T, n *regionNode) time.Time {
	var report struct{ Since time.Time }
	require.NoError(t, json.Unmarshal(dataOf(t, n.web, "/api/v1/status/usage?window=100y"), &report))
	return report.Since
}
