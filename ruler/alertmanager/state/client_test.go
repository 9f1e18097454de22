package state

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
)

// client returns a Client on the only node of a cluster that has the machine's state.
func (m *machine) client() Client {
	cluster := peerstest.New(nil)
	cluster.SetState(Name, m.State)
	return Client{State: m.State, Group: cluster.Add()}
}

func TestMergeTakesOnlyNewerSilences(t *testing.T) {
	ours, theirs := newMachine(t), newMachine(t)
	for _, site := range []*machine{ours, theirs} {
		site.silence(silenceOf("", "ended here"), "")
		site.silence(silenceOf("", "ended there"), "")
		site.now += minute
	}
	ours.do(Command{ExpireSilence: &SilenceRef{ID: "ended here"}})
	theirs.do(Command{ExpireSilence: &SilenceRef{ID: "ended there"}})
	theirs.silence(silenceOf("", "new"), "")

	alert, acknowledgement := firing("", "A"), silenceOf("", "acknowledgement")
	acknowledgement.Alert = alert.ID()
	theirs.post(alert)
	require.Zero(t, theirs.silence(acknowledgement, "").Refused)
	theirs.step(Step{Log: []*Entry{{Key: 1, Firing: Set{1}}}})

	require.NoError(t, ours.client().Merge(t.Context(), theirs.Export()))
	active := map[string]bool{}
	for id, s := range ours.view().Silences {
		active[id] = s.EndsAt > ours.now
	}
	require.Equal(t, map[string]bool{"ended here": false, "ended there": false, "new": true}, active)
	require.Empty(t, ours.view().Posted)
	require.Empty(t, ours.view().Log)
}

func TestUnconfirm(t *testing.T) {
	m, alert := newMachine(t), firing("", "A")
	m.post(alert)
	require.NotZero(t, m.view().Posted[alert.ID()].UpdatedAt)
	require.NoError(t, m.client().Unconfirm(t.Context()))
	require.Zero(t, m.view().Posted[alert.ID()].UpdatedAt)
}

func TestInherit(t *testing.T) {
	ours, theirs := newMachine(t), newMachine(t)
	unseen, common, old, unsent := firing("", "unseen"), firing("", "common"), firing("", "old"), firing("", "unsent")
	ours.post(common)
	ours.step(Step{Log: []*Entry{{Key: 1, At: 5, Firing: Set{HashOf(common.Labels)}}}})
	for _, a := range []*Alert{unseen, common, old, unsent} {
		theirs.post(a)
	}
	theirs.step(Step{Log: []*Entry{
		{Key: 1, At: 20, Firing: NewSet([]Hash{HashOf(unseen.Labels), HashOf(common.Labels)})},
		{Key: 2, At: 5, Firing: Set{HashOf(old.Labels)}},
	}})

	for range 2 {
		require.NoError(t, ours.client().Inherit(t.Context(), theirs.Export(), 10))
		view := ours.view()
		require.Len(t, view.Posted, 2)
		require.Zero(t, view.Posted[unseen.ID()].UpdatedAt, "it is unconfirmed")
		require.NotZero(t, view.Posted[common.ID()].UpdatedAt)
		require.Equal(t, map[Hash]*Entry{1: {Key: 1, At: 5, Firing: Set{HashOf(common.Labels)}, Uncertain: Set{HashOf(unseen.Labels)}}}, view.Log)
	}
}

func TestShare(t *testing.T) {
	ours, theirs := newMachine(t), newMachine(t)
	ours.now, theirs.now = time.Now().UnixMilli(), time.Now().UnixMilli()
	alert, acknowledgement := firing("", "A"), silenceOf("", "acknowledgement")
	acknowledgement.Alert, acknowledgement.EndsAt = alert.ID(), ours.now+60*minute
	alert.EndsAt = acknowledgement.EndsAt
	theirs.post(alert)
	require.Zero(t, theirs.silence(acknowledgement, "").Refused)

	share := func() map[string]*Silence {
		require.NoError(t, ours.client().Share(t.Context(), theirs.Export()))
		return ours.view().Silences
	}
	require.Empty(t, share(), "an acknowledgement waits for its alert")
	ours.post(alert)
	require.Contains(t, share(), "acknowledgement")
}
