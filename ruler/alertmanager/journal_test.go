package alertmanager

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// storm returns a rule whose alerts take 20 batches to save.
func (r *rig) storm(phase alert.State) ruler.Alerting {
	rule := r.rule(phase, numbered(1000)...)
	for _, a := range rule.Alerts {
		a.Annotations = labels.FromStrings("summary", strings.Repeat("x", 20<<10))
	}
	return rule
}

func (r *rig) firingCopies() (ids []string) {
	view, _ := r.state.View()
	for _, a := range view.Own {
		if !a.Resolved {
			ids = append(ids, string(a.Labels["id"]))
		}
	}
	return ids
}

func (r *rig) setBatchTime(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.batchTime = d
}

func TestPageWhileAStormIsSaved(t *testing.T) {
	testenv.NoRace(t)
	const config = `
route: {receiver: hook, group_by: [alertname], group_wait: 0s, group_interval: 1m}
receivers: [{name: hook, webhook_configs: [{url: 'http://hooks/hook', send_resolved: false, max_alerts: 1}]}]
`
	inRig(t, config, func(r *rig) {
		r.setRules(r.storm(alert.Firing))
		time.Sleep(time.Second)
		require.Len(t, r.take(), 1)

		r.setBatchTime(2 * time.Second)
		ended := r.storm(alert.Inactive)
		r.setRules(ended)
		time.Sleep(time.Second)
		r.setRules(ended, r.rule(alert.Firing, "page alertname=Page"))
		r.expect(5*time.Second, "page+")
		require.Contains(t, r.firingCopies(), "page")

		r.expect(50 * time.Second)
		require.Equal(t, []string{"page"}, r.firingCopies())
	})
}

func TestFailoverWhileAStormIsSaved(t *testing.T) {
	testenv.NoRace(t)
	const config = `
route: {receiver: hook, group_by: [alertname], group_wait: 0s, group_interval: 5s}
receivers: [{name: hook, webhook_configs: [{url: 'http://hooks/hook', max_alerts: 1}]}]
`
	inRig(t, config, func(r *rig) {
		r.setRules(r.storm(alert.Firing))
		r.expect(time.Second, "0+")
		successor := r.start()

		r.setBatchTime(2 * time.Second)
		r.setRules(r.storm(alert.Inactive))
		r.expect(10*time.Second, "0-")
		r.nodes[0].stop()
		require.NotEmpty(t, r.firingCopies())

		// The outdated copies must not fire again.
		r.expect(2 * time.Minute)
		require.True(t, successor.dispatches())
		require.Empty(t, r.firingCopies())
	})
}
