package sender

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func promotion(newest int64, handover json.RawMessage) *Promotion {
	return &Promotion{
		At:       now(),
		Newest:   func(context.Context) (int64, error) { return newest, nil },
		Handover: func() json.RawMessage { return handover },
	}
}

func TestBacklogMovesBetweenSites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const series, interval = 10, 15 * time.Second
		w := newWorld(t, 1)
		node, first := w.nodes[0], w.state
		switchTo := func(site *Progress, downtime time.Duration) {
			node.shutDown()
			w.promotion = promotion(now(), Handover(w.state))
			w.state, node.disk = site, vfs.NewMem()
			w.cluster.SetState(StateName, site)
			time.Sleep(downtime)
			node.start(oneDestination)
		}
		w.startAll(oneDestination)
		w.scrape(series, interval, time.Minute)

		// The destination is down for much longer than a promoted site goes back by itself.
		w.respond(func(bool) int { return 503 })
		w.scrape(series, interval, time.Hour)
		switchTo(NewProgress(), 10*time.Minute)
		w.respond(nil)
		w.scrape(series, interval, 20*time.Minute)
		w.requireAll()

		// The first site still has its old backlog, which has been sent since.
		w.respond(func(bool) int { return 503 })
		switchTo(first, 0)
		w.scrape(series, interval, time.Minute)
		queues := node.sender.checkpoint().Queues
		require.Len(t, queues, 1)
		for _, q := range queues {
			require.Greater(t, q.Backlog[0].Mint, w.promotion.At-rewind-minute)
		}
		w.respond(nil)
		w.scrape(series, interval, time.Minute)
		w.requireAll()
	})
}

func TestHandoverFormat(t *testing.T) {
	const stored = `{"version":1,"known":9000000,"recent":[{"Mint":5000000,"Maxt":5001000}],
		"queues":{"k":{"start":1000,"caught_up":2000,"due":[{"Mint":2000,"Maxt":3000}]}}}`
	for active, overlap := range map[bool]int64{false: rewind, true: maxSkew} {
		var starts []int64
		for _, r := range promotion(0, []byte(stored)).unsent().queue("k", &Promotion{At: 9_000_000, Active: active}, 9_000_000).Backlog {
			starts = append(starts, r.Mint)
		}
		require.Equal(t, []int64{2000, 5_000_000, 9_000_000 - overlap}, starts)
	}

	for _, unreadable := range []string{"", "[", `{"version":2,"queues":{"k":{}}}`} {
		require.Empty(t, promotion(0, []byte(unreadable)).unsent().Queues)
	}
}
