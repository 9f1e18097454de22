package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
)

func largeAlerts(name string, from, count int) (alerts []*Alert) {
	for i := range count {
		a := firing("blue", name)
		a.Labels["id"] = model.LabelValue(fmt.Sprint(from + i))
		a.Annotations = model.LabelSet{"text": model.LabelValue(strings.Repeat("x", 50_000))}
		alerts = append(alerts, a)
	}
	return alerts
}

func TestStormLeavesRoomOnceFinalized(t *testing.T) {
	for commandVersion, refused := range map[int]int{version: 1, fairVersion: 0} {
		m := newMachine(t)
		m.version = commandVersion
		require.Equal(t, Full, m.post(largeAlerts("Storm", 0, 100)...).Refusal)
		require.NoError(t, m.Restore(m.snapshot()))
		require.Equal(t, 1, m.post(largeAlerts("Storm", 100, 1)...).Refused)
		require.Equal(t, refused, m.post(largeAlerts("Rare", 0, 1)...).Refused)
	}
}

func TestEndedAlertsGiveWayOnceFinalized(t *testing.T) {
	m := newMachine(t)
	storm := largeAlerts("Storm", 0, 100)
	m.post(storm...)
	for _, a := range storm {
		m.post(ended(a, m.now))
	}
	next := largeAlerts("Next", 0, 50)
	require.Equal(t, len(next), m.post(next...).Refused)

	m.version = fairVersion
	replica := newMachine(t)
	replica.version = fairVersion
	require.NoError(t, replica.Restore(m.snapshot()))
	result := m.post(next...)
	require.Zero(t, result.Refused)
	require.GreaterOrEqual(t, result.Evicted, len(next))
	require.Equal(t, result, replica.post(next...))
	require.Equal(t, m.snapshot(), replica.snapshot())
}

func TestFailuresLeaveHalfOfTheHistory(t *testing.T) {
	m := newMachine(t)
	m.version = fairVersion
	history := []*Notification{{Receiver: "delivered"}}
	for i := range 300 {
		history = append(history, &Notification{Key: Hash(i + 1), Err: strings.Repeat("x", 10_000)})
	}
	m.step(Step{History: history})
	require.Equal(t, "delivered", m.view().History[0].Receiver)
}
