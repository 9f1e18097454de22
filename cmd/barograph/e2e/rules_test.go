//go:build !race

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// ruleFiles writes a configuration with these rules and Alertmanagers, and returns its name.
func ruleFiles(t *testing.T, rules string, alertmanagers []string) (config string) {
	t.Helper()
	dir := t.TempDir()
	config = filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(rules), 0o600))
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
rule_files: [rules.yml]
alerting: {alertmanagers: [{static_configs: [{targets: ['%s']}]}]}
`, strings.Join(alertmanagers, "','")), 0o600))
	return config
}

// tankLevels returns a request with levels of a tank.
func tankLevels(tank string, levels ...prompb.Sample) []byte {
	return encodeWrite(&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{{
		Labels:  []prompb.Label{{Name: "__name__", Value: "level"}, {Name: "tank", Value: tank}},
		Samples: levels,
	}}})
}

const tankRules = `
groups:
- name: tanks
  interval: 1s
  rules:
  - {alert: Low, expr: level < 10, for: 2s}
`

// Real Alertmanagers, a single one and a pair, get an alert once it has been pending for its time, and get its end.
// They send one notification of each change.
func TestAlert(t *testing.T) {
	testenv.Long(t)
	beside(t)
	for n := range 2 {
		t.Run(fmt.Sprint(n+1), func(t *testing.T) {
			t.Parallel()
			alertIsTold(t, n+1)
		})
	}
}

func alertIsTold(t *testing.T, receivers int) {
	w := newWebhook(t)
	addrs := alertmanagers(t, w, receivers)
	config := ruleFiles(t, tankRules, addrs)
	addr := loopback.Address()
	barograph(t, filepath.Join(t.TempDir(), "data"), addr, "--config.file="+config)
	a := newAPI(t, addr)
	eventually(t, time.Minute, "rules are evaluated", func() bool {
		r, err := a.Rules(t.Context(), nil)
		return err == nil && len(r.Groups) == 1 && r.Groups[0].Rules[0].(promv1.AlertingRule).Health == promv1.RuleHealthGood
	})
	write := func(level float64) (from, known time.Time) {
		from = time.Now().Truncate(time.Millisecond)
		taken, _ := remoteWriteWithin(client.Timeout, addr, tankLevels("one", prompb.Sample{Timestamp: from.UnixMilli(), Value: level}))
		require.True(t, taken)
		return from, time.Now()
	}
	becomes := func(want ...promv1.AlertState) {
		t.Helper()
		eventually(t, 30*time.Second, fmt.Sprint(want), func() bool {
			r, err := a.Alerts(t.Context())
			if err != nil || len(r.Alerts) != len(want) {
				return false
			}
			for i, s := range want {
				if r.Alerts[i].State != s {
					return false
				}
			}
			return true
		})
	}
	hears := func(n int) notification {
		t.Helper()
		eventually(t, 30*time.Second, "there is a notification", func() bool { return len(w.heard()) >= n })
		return w.heard()[n-1]
	}
	eachKnows := func(n int) {
		t.Helper()
		for _, addr := range addrs {
			eventually(t, 30*time.Second, fmt.Sprint(addr, " knows of ", n), func() bool { return knownTo(addr) == n })
		}
	}

	from, known := write(5)
	becomes(promv1.AlertStateFiring)
	// Polling could miss the two seconds in which the alert is pending.
	require.Len(t, now(t, a, `last_over_time(ALERTS{alertstate="pending"}[1h])`), 1)
	eachKnows(1)
	n := hears(1)
	require.Equal(t, "firing", n.Status)
	require.Equal(t, map[string]string{"alertname": "Low", "tank": "one"}, n.Labels)
	between(t, from.Add(2*time.Second), known.Add(3*time.Second), n.StartsAt)
	require.False(t, n.at.Before(n.StartsAt), "the notification was sent while the alert was pending")

	from, known = write(50)
	becomes()
	eachKnows(0)
	n = hears(2)
	require.Equal(t, "resolved", n.Status)
	between(t, from, known.Add(time.Second), n.EndsAt)
	looked := lookups(addrs)
	eventually(t, 30*time.Second, "the other node has checked, too", func() bool { return lookups(addrs) > looked || receivers == 1 })
	require.Len(t, w.heard(), 2)
}

// between fails the test unless a time is in the range from from until before to.
func between(t *testing.T, from, to, at time.Time) {
	t.Helper()
	if at.Before(from) || !at.Before(to) {
		t.Errorf("%s is not from %s to before %s", at, from, to)
	}
}
