package storage

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// A node reports its problems while it replays its log, so the Probe must work before Open returns.
func TestProbe(t *testing.T) {
	var probe Probe
	require.Zero(t, probe.Health())

	var whileOpening Health
	db := run(t, vfs.NewMem(), Options{Probe: &probe, Events: Events{Replayed: func(ReplayInfo) { whileOpening = probe.Health() }}})
	require.Equal(t, Health{Failures: map[string]float64{}}, whileOpening)

	define(t, db.DB, 3)
	db.background("seal", errors.New("input/output error"))
	require.Equal(t, Health{ActiveSeries: 3, Failures: map[string]float64{"seal": 1}}, probe.Health())
}
