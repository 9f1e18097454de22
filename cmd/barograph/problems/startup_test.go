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
				flags := &config.Flags{}
				flags.Cluster.Name, flags.Cluster.HoldTime = c.cluster, config.Duration(c.hold)
				m := &Monitor{opts: Options{Flags: flags, Started: time.Now(), Logger: slog.New(slog.NewTextHandler(&log, nil))}}
				for range c.seconds {
					time.Sleep(time.Second)
					m.SetReplay(storage.ReplayProgress{Percent: 40, Remaining: time.Minute})
				}
				m.EndReplay()
				require.Nil(t, m.Replay())
				require.Equal(t, (c.seconds+9)/10, strings.Count(log.String(), "percent=40 remaining=1m0s"), "a line every ten seconds")

				k := three()
				k.Status.Nodes[1].Conditions = m.startConditions()
				require.Regexp(t, c.want, text(List(k)))
			})
		})
	}
}
