package problems

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ruler/alertmanager"
)

func TestAlarms(t *testing.T) {
	m := NewMonitor(Options{Flags: &config.Flags{Name: "a"}, Standby: func() *cluster.StandbyStatus { return nil }})
	m.list.Store(&[]Problem{
		{ID: "disk-full", Node: "a", Severity: Critical, Text: "The disk is full.", Mend: "Enlarge it."},
		{ID: "disk-full", Node: "b", Severity: Critical},
		{ID: "writes-fail", Severity: Critical},
		{ID: "scrapes-fail", Node: "a", Severity: Critical},
	})
	require.Equal(t, []alertmanager.Alarm{{ID: "disk-full", Node: "a", Text: "The disk is full.", Advice: "Enlarge it."}, {ID: "writes-fail"}}, m.Alarms())
}

func TestAlarmOfLostSamples(t *testing.T) {
	m := NewMonitor(Options{Flags: &config.Flags{Name: "a"}, Standby: func() *cluster.StandbyStatus { return nil }})
	list := []Problem{
		{ID: samplesLost.id, Severity: Warning, Text: "A part is corrupt.", Mend: "Restore a backup."},
		{ID: samplesLost.id, Severity: Warning, Text: "So is another."},
	}
	m.list.Store(&list)
	require.Equal(t, []alertmanager.Alarm{{
		Alert: "BarographSamplesLost", ID: "samples-lost", Text: "A part is corrupt.",
		Advice: "Alerts that depend on those samples may fire or resolve falsely. Restore a backup.",
	}}, m.Alarms())

	mute(list, []string{samplesLost.id})
	require.Empty(t, m.Alarms())
}
