package alertmanager

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ruler/alert"
)

func TestHistoryOfResolvedAlerts(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.respondWith(failWith(http.StatusInternalServerError))
		annotations := map[string]string{"summary": "own"}
		r.post("blue", map[string]any{"annotations": annotations}, "blue alertname=B")
		r.post("green", nil, "green alertname=G")
		r.setRules(r.rule(alert.Firing, "central team=blue"))
		time.Sleep(2 * time.Minute)
		about := fmt.Sprintf("?alert=%x", r.alert("blue", "blue").ID)
		require.Empty(r.t, get[[]shownAlert](r, "", "history/alerts"))

		r.post("blue", map[string]any{"annotations": annotations, "endsAt": time.Now()}, "blue alertname=B")
		time.Sleep(time.Second)
		r.setRules(r.rule(alert.Inactive, "central team=blue"))
		time.Sleep(3 * time.Minute)
		r.respondWith(nil)
		time.Sleep(time.Hour)
		view, _ := r.state.View()
		require.Len(r.t, view.Resolved, 2, "the dispatcher has forgotten them")

		var story []string
		for _, n := range get[[]shownNotification](r, "blue", "history"+about) {
			story = append(story, fmt.Sprintf("%d firing, %d resolved, failed: %t", n.Firing, n.Resolved, n.Err != ""))
		}
		require.Equal(r.t, []string{
			"0 firing, 1 resolved, failed: false", "0 firing, 1 resolved, failed: true", "1 firing, 0 resolved, failed: true",
		}, story)

		resolved := get[[]shownAlert](r, "blue", "history/alerts")
		require.Len(r.t, resolved, 2)
		require.Empty(r.t, resolved[0].Annotations, "the central rule reads all series")
		require.Empty(r.t, resolved[0].GeneratorURL)
		require.EqualValues(r.t, "own", resolved[1].Annotations["summary"])
		require.Equal(r.t, []named{{"hook"}}, resolved[1].Receivers)
		require.Equal(r.t, resolved[1:], get[[]shownAlert](r, "blue", "history/alerts"+about))
		for _, path := range []string{"history" + about, "history/alerts" + about, "history/alerts"} {
			require.Empty(r.t, get[[]any](r, "green", path), path)
		}

		r.post("blue", nil, "blue alertname=B")
		require.Empty(r.t, get[[]any](r, "blue", "history/alerts"+about), "it fires again")
	})
}

func TestResolvedAlertsWaitForFinalization(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.cluster.SetVersion(protocol.GuardedSilences - 1)
		r.fire("a")
		r.expect(time.Minute, "a+")
		r.resolve("a")
		r.expect(time.Hour, "a-")
		require.Empty(r.t, get[[]any](r, "", "history/alerts"))
	})
}
