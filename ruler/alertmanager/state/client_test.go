package state

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func (*machine) AllSupport(uint8) bool { return true }

func (m *machine) Propose(_ context.Context, _ string, command []byte) ([]byte, error) {
	return m.Apply(command), nil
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

	require.NoError(t, Client{ours.State, ours}.Merge(t.Context(), theirs.Export()))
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
	require.NoError(t, Client{m.State, m}.Unconfirm(t.Context()))
	require.Zero(t, m.view().Posted[alert.ID()].UpdatedAt)
}
