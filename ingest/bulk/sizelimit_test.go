package bulk

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestCheckSizeLimit(t *testing.T) {
	const nodes = 4 // Each shard has three replicas.
	for name, c := range map[string]struct {
		limited []int
		version uint8
		// makesRoom is how long the nodes downsample, after which they drop nothing.
		makesRoom time.Duration
		fails     bool
	}{
		"no limits":                     {},
		"a replica keeps each shard":    {limited: []int{0, 1}},
		"no replica keeps some shards":  {limited: []int{1, 2, 3}, fails: true},
		"others of an earlier release":  {limited: []int{1, 2, 3}, version: protocol.Oldest},
		"this node before finalization": {limited: []int{0}, version: protocol.Oldest, fails: true},
		"downsampling makes room":       {limited: []int{0, 1, 2, 3}, makesRoom: time.Minute},
		"downsampling takes too long":   {limited: []int{0, 1, 2, 3}, makesRoom: 2 * sizeTimeout, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w, began := newWorld(t, nodes, 0, limit.Options{}), time.Now()
				if c.version != 0 {
					w.cluster.SetVersion(c.version)
				}
				sent := began.Add(-time.Hour)
				for _, i := range c.limited {
					w.nodes[i].handler.cluster.opts.SizeCut = func(since int64) (SizeCut, error) {
						if since != began.UnixMilli() || c.makesRoom > 0 && time.Since(began) >= c.makesRoom {
							return SizeCut{Before: math.MinInt64}, nil
						}
						return SizeCut{Before: sent.UnixMilli() + 1, Provisional: c.makesRoom > 0}, nil
					}
				}

				client := clientOf(w.nodes[0])
				_, err := client.Describe(t.Context())
				require.NoError(t, err)
				sendFrom := func(from time.Time) {
					sender := client.NewSender(t.Context(), SenderOptions{})
					defer sender.Close()
					require.NoError(t, sender.Add(named("m", floats(from, 1))))
					require.NoError(t, sender.Flush())
				}

				sendFrom(sent.Add(time.Millisecond))
				require.NoError(t, client.CheckSizeLimit(t.Context()), "the limits delete only older samples")
				sendFrom(sent)
				if c.fails {
					require.ErrorContains(t, client.CheckSizeLimit(t.Context()), "size limit has no room")
				} else {
					require.NoError(t, client.CheckSizeLimit(t.Context()))
				}
			})
		})
	}
}
