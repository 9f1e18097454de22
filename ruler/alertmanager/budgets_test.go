package alertmanager

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestRefusedAlertsAreReported(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		large := map[string]string{"a": strings.Repeat("x", 60_000)}
		var storm []any
		for _, id := range numbered(80) {
			storm = append(storm, map[string]any{"labels": labelsOf(id), "annotations": large})
		}
		storm = append(storm, map[string]any{"labels": labelsOf("rare alertname=Rare"), "annotations": large})
		status, _ := r.do("blue", http.MethodPost, "alerts", jsonOf(storm))
		require.Equal(r.t, http.StatusBadRequest, status)
		require.Equal(r.t, "active", r.alert("blue", "rare").Status.State)

		require.Contains(r.t, r.nodes[0].Status().RefusedAlerts, `too many alerts named "A"`)
		time.Sleep(overflowTimeout)
		require.Empty(r.t, r.nodes[0].Status().RefusedAlerts)
	})
}

func TestLargeMessagesTakeTurns(t *testing.T) {
	inRig(t, withReceiver("webhook_configs: ["+strings.Repeat("{url: 'http://hooks/a'},", 6)+"]"), func(r *rig) {
		r.nodes[0].stop()
		r.memory = 1 << 20
		r.start()
		time.Sleep(time.Minute)

		var begun atomic.Int64
		r.respondWith(func(http.ResponseWriter, *http.Request) bool {
			begun.Add(1)
			time.Sleep(10 * time.Second)
			return true
		})
		r.post("", map[string]any{"annotations": map[string]string{"a": strings.Repeat("x", 60_000)}}, "a", "b")
		r.fire("small alertname=Small")
		time.Sleep(15 * time.Second)
		require.EqualValues(r.t, 2+6, begun.Load(), "two large messages, and all small ones")
		time.Sleep(30 * time.Second)
		require.Len(r.t, r.take(), 12)
	})
}

// patternSilence returns the body for a silence of 20 addresses.
func patternSilence(i int) string {
	var addresses []string
	for host := range 20 {
		addresses = append(addresses, fmt.Sprintf("10.%d.%d.%d", i%250, host*7, host*11))
	}
	matcher := map[string]any{"name": "instance", "value": "(" + strings.Join(addresses, "|") + "):.*", "isRegex": true}
	return jsonOf(map[string]any{"matchers": []any{matcher}, "endsAt": time.Now().Add(time.Hour), "comment": "deployment"})
}

func TestPatternsOnASmallNode(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.must("", http.MethodPost, "silences", patternSilence(0))
		r.memory = int64(3 * r.state.PatternBytes(0))
		n := r.start()
		status, text := r.do("", http.MethodPost, "silences", patternSilence(1))
		require.Equal(r.t, http.StatusBadRequest, status)
		require.Contains(r.t, text, "half of this node's memory")
		require.NotEmpty(r.t, n.Status().Overflow)
		r.silence("", "id", "a", time.Hour)
	})
}

func TestTenThousandSilencesWithPatterns(t *testing.T) {
	testenv.NoRace(t)
	testenv.Slow(t)
	inRig(t, basic, func(r *rig) {
		for i := range 10_000 {
			r.must("", http.MethodPost, "silences", patternSilence(i))
		}
		r.fire("muted instance=10.249.7.11:9100", "a instance=10.40.0.1:9100")
		r.expect(15*time.Second, "a+")
	})
}

func TestHangingReceiversLeaveMemoryToOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		budget, began := newMessageBudget(1<<20), time.Now()
		large := &message{alerts: []*state.Alert{{GeneratorURL: strings.Repeat("x", 1<<20)}}}
		for range 3 {
			release, err := budget.reserve(t.Context(), &integration{memory: semaphore.NewWeighted(budget.share)}, large)
			require.NoError(t, err)
			t.Cleanup(release)
		}
		require.Equal(t, firstTimeout, time.Since(began))
	})
}
