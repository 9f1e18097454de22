package cluster

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// Spread is known again after a restart, if the file belongs to the placement.
func TestSpreadIsKept(t *testing.T) {
	first, second := twoSteps(t)
	second = second.WithSpread()
	second.Spread[3] = false
	text := agreed{clusterA, second}.encodeSpread()
	fs := vfs.NewMem()
	require.NoError(t, fs.MkdirAll("data", 0o755))
	c := &Cluster{opts: Options{Dir: "data", FS: fs, Logger: slog.New(slog.DiscardHandler)}}
	bare := *second
	bare.Spread = nil
	require.Nil(t, c.readSpread(agreed{clusterA, &bare}).placement.Spread, "there is no file")
	require.NoError(t, durable.Replace(fs, "data/spread.json", text))
	require.Equal(t, second, c.readSpread(agreed{clusterA, &bare}).placement)
	require.Nil(t, bare.Spread)
	require.Nil(t, c.readSpread(agreed{clusterB, &bare}).placement.Spread, "the file of another cluster")
	require.Nil(t, c.readSpread(agreed{clusterA, first}).placement.Spread, "the file of another epoch")
	for _, damaged := range []string{"", "{}", `{"version":2}`, string(text[:len(text)-3])} {
		require.NoError(t, durable.Replace(fs, "data/spread.json", []byte(damaged)))
		require.Nil(t, c.readSpread(agreed{clusterA, &bare}).placement.Spread, damaged)
	}
}

// At its start a node replays older entries of Raft's log. In the end it knows as much as before.
func TestSpreadOutlivesReplay(t *testing.T) {
	first, second := twoSteps(t)
	c := &Cluster{register: newRegister()}
	c.register.inherit = c.inherit
	c.cache.changed = make(chan struct{}, 1)
	require.True(t, c.cachePlacement(agreed{clusterA, second.WithSpread()}))
	c.register.set(agreed{clusterA, first})
	require.Equal(t, second.WithSpread(), c.latest().placement)
	c.register.set(agreed{clusterA, second})
	require.Equal(t, second.WithSpread(), c.register.get().placement)
	third, err := second.Join(placement.Node{ID: node(4).ID, Weight: 1})
	require.NoError(t, err)
	c.register.set(agreed{clusterA, third})
	require.True(t, c.latest().placement.IsSpread(0))
	c.register.set(agreed{clusterB, third})
	require.False(t, c.latest().placement.IsSpread(0))
}
