package problems

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSlowStart(t *testing.T) {
	for name, c := range map[string]struct {
		cluster string
		hold    time.Duration
		seconds int
		want    string
	}{
		"half of the hold time": {"prod", 5 * time.Minute, 150, "^$"},
		"more":                  {"prod", 5 * time.Minute, 151, `^warning \| slow-start \| n2 \| n2 took 2m31s to start, .* of 5m0s\..*--cluster.hold-time=8m `},
		"standalone":            {"", 5 * time.Minute, 600, "^$"},
		"a longer hold time":    {"prod", 8 * time.Minute, 151, "^$"},
		"zero is the default":   {"prod", 0, 151, "hold time of 5m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var log strings.Builder
				n := newFakeNode(t)
				n.started, n.flags.Cluster.Name, n.flags.Cluster.HoldTime = time.Now(), c.cluster, config.Duration(c.hold)
				m := n.monitor()
				m.Watch(Sources{})
				m.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
				for range c.seconds {
					time.Sleep(time.Second)
					m.SetReplay(storage.ReplayProgress{Percent: 40, Remaining: time.Minute})
				}
				m.EndReplay()
				require.Nil(t, m.Replay())
				require.Equal(t, (c.seconds+9)/10, strings.Count(log.String(), "percent=40 remaining=1m0s"), "a line every ten seconds")

				k := three()
				k.Status.Nodes[1].Conditions = n.conditions(now)
				require.Regexp(t, c.want, text(List(k)))
			})
		})
	}
}

func TestDuplicateNames(t *testing.T) {
	k := three()
	k.Status.Nodes[2].Name = "n2"
	require.Equal(t, []string{"warning duplicate-node-name n2"}, ids(k))
	require.Contains(t, text(List(k)), "at n2:11014 and n3:11014")

	k.Status.Nodes[2].Health = "dead"
	require.Equal(t, []string{"critical node-dead n2"}, ids(k))
}

func TestSilentNodeHasItsLastDialError(t *testing.T) {
	k := three()
	k.Silent, k.DialErrors = []string{"id-2"}, map[string]string{"id-2": "it does not trust this node's certificate"}
	require.Contains(t, text(List(k)), "The last attempt to connect failed: it does not trust this node's certificate.")
}
