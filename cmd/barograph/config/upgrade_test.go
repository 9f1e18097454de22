package config

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
)

func TestUnknownFlagSteps(t *testing.T) {
	var flags Flags
	require.Empty(t, UnknownSettingSteps(&flags, &File{}, protocol.Release040))

	require.NoError(t, flags.Cluster.DiskStallTimeout.Set("0"))
	for to, want := range map[uint8][]string{
		protocol.Release060: nil,
		protocol.Release050: {"Start 0.5.0 without --cluster.disk-stall-timeout, which it does not know."},
		protocol.Release040: {"Start 0.4.0 without --cluster.disk-stall-timeout, which it does not know."},
	} {
		require.Equal(t, want, UnknownSettingSteps(&flags, &File{}, to))
	}
}

func TestRollbackStepsOfFollow(t *testing.T) {
	const removeSection = "Remove barograph.follow, because 0.4.0 knows neither start_as nor mode, and would take this site for a standby."
	for keys, want := range map[string][]string{
		"every: 1m":         nil,
		"start_as: primary": {removeSection},
		"mode: active":      {removeSection},
		"archive: true":     {"Remove archive from barograph.follow, because 0.4.0 refuses it."},
		"mode: standby, start_as: standby": {
			"Remove mode from barograph.follow, because 0.4.0 refuses it.",
			"Remove start_as from barograph.follow, because 0.4.0 refuses it.",
		},
	} {
		f, err := parseFile("barograph.yml", []byte("barograph: {follow: {urls: ['http://other:11013'], "+keys+"}}"))
		require.NoError(t, err)
		require.Equal(t, want, f.Follow().RollbackSteps(), keys)
	}
}
