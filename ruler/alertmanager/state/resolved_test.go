package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
)

// resolveAndForget takes alerts through their whole life.
func (m *machine) resolveAndForget(alerts ...*Alert) {
	var refs []AlertRef
	for _, a := range alerts {
		require.Zero(m.t, m.post(a))
		require.Zero(m.t, m.post(ended(a, m.now)))
		refs = append(refs, AlertRef{a.ID(), m.now})
	}
	require.Zero(m.t, m.step(Step{Forget: refs}))
}

func TestResolvedAlertsAreKeptOnceFinalized(t *testing.T) {
	m, a := newMachine(t), firing("a", "A")
	m.version = fairVersion
	m.resolveAndForget(a)
	require.NotContains(t, string(m.snapshot()), "resolved")

	m.version = guardedVersion
	m.resolveAndForget(a)
	require.NoError(t, m.Restore(m.snapshot()))
	view := m.view()
	require.Empty(t, view.Posted)
	require.Equal(t, a.Labels, view.Alert(a.ID()).Labels)
}

func TestStormOfAnOwnerKeepsOtherResolvedAlerts(t *testing.T) {
	m, first := newMachine(t), firing("quiet", "First")
	m.version = guardedVersion
	m.resolveAndForget(first)

	const size = 50_000
	var storm []*Alert
	for i := range ResolvedBytes/size + 2 {
		m.now++
		a := firing("loud", fmt.Sprint(i, strings.Repeat("x", size)))
		a.Annotations = model.LabelSet{"summary": "It is dropped, since the alert is large."}
		m.resolveAndForget(a)
		storm = append(storm, a)
	}
	kept := m.view().Resolved
	require.NotNil(t, kept[first.ID()])
	require.Nil(t, kept[storm[0].ID()])
	require.Empty(t, kept[storm[len(storm)-1].ID()].Annotations)
	require.LessOrEqual(t, m.mu.resolved.used, ResolvedBytes)
}

func TestFailedPageOutlastsFailedResolution(t *testing.T) {
	attempts := []*Notification{
		{Key: 1, At: 1, Err: "down", Firing: Set{1}},
		{Key: 1, At: 2, Err: "down", Firing: Set{1, 2}},
		{Key: 1, At: 3, Err: "down", Firing: Set{2}, Resolved: Set{1}},
		{Key: 1, At: 4, Err: "down", Firing: Set{2}, Resolved: Set{1}},
	}
	for commandVersion, want := range map[int][]*Notification{fairVersion: {attempts[3]}, guardedVersion: {attempts[1], attempts[3]}} {
		m := newMachine(t)
		m.version = commandVersion
		for _, n := range attempts {
			m.step(Step{History: []*Notification{n}})
		}
		require.Equal(t, want, m.view().History)
	}
}
