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

// The copies of the storm take 20 batches of two seconds each.
func TestPageWhileAStormIsSaved(t *testing.T) {
	testenv.NoRace(t)
	const config = `
route: {receiver: hook, group_by: [alertname], group_wait: 0s, group_interval: 1m}
receivers: [{name: hook, webhook_configs: [{url: 'http://hooks/hook', send_resolved: false, max_alerts: 1}]}]
`
	inRig(t, config, func(r *rig) {
		storm := func(phase alert.State) ruler.Alerting {
			rule := r.rule(phase, numbered(1000)...)
			for _, a := range rule.Alerts {
				a.Annotations = labels.FromStrings("summary", strings.Repeat("x", 20<<10))
			}
			return rule
		}
		firingCopies := func() (ids []string) {
			view, _ := r.state.View()
			for _, a := range view.Own {
				if !a.Resolved {
					ids = append(ids, string(a.Labels["id"]))
				}
			}
			return ids
		}
		r.setRules(storm(alert.Firing))
		time.Sleep(time.Second)
		require.Len(t, r.take(), 1)

		r.mu.Lock()
		r.mu.batchTime = 2 * time.Second
		r.mu.Unlock()
		ended := storm(alert.Inactive)
		r.setRules(ended)
		time.Sleep(time.Second)
		r.setRules(ended, r.rule(alert.Firing, "page alertname=Page"))
		r.expect(5*time.Second, "page+")
		require.Contains(t, firingCopies(), "page")

		r.expect(50 * time.Second)
		require.Equal(t, []string{"page"}, firingCopies())
	})
}
