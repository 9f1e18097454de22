package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	lagTargets, lagMetrics = 1000, 1000
	// lagInterval is both the scrape interval and barograph.follow.every.
	lagInterval = 15 * time.Second
	lagPolls    = 6
)

// BenchmarkStandbyLag reports the peak lag of a standby with a million series, in real time. It measures from the first poll on,
// while the standby compares two hours of these series.
func BenchmarkStandbyLag(b *testing.B) {
	var primaryDB, standbyDB atomic.Pointer[storage.DB]
	primary := startBench(b, "barograph: {"+quiet+"}", func(c *Config) { c.opened = primaryDB.Store }).root()

	// The link is down until both sites have the same history.
	var connected atomic.Bool
	link := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !connected.Load() {
			http.Error(w, "the link is down", http.StatusBadGateway)
			return
		}
		primary.ServeHTTP(w, r)
	}))
	b.Cleanup(link.Close)
	follow := fmt.Sprintf("barograph: {follow: {urls: ['%s'], every: %s}}", link.URL, lagInterval)
	standby := startBench(b, follow, func(c *Config) { c.opened = standbyDB.Store })
	history := fullSlot(b, time.Now().Add(-2*feed.Slot).Truncate(feed.Slot))
	var filling errgroup.Group
	for _, db := range []*storage.DB{primaryDB.Load(), standbyDB.Load()} {
		filling.Go(func() error {
			_, err := db.Backfill(b.Context(), history, nil)
			return err
		})
	}
	require.NoError(b, filling.Wait())

	ctx, stop := context.WithCancel(b.Context())
	var scraping sync.WaitGroup
	defer scraping.Wait()
	defer stop()
	var scrapes atomic.Int64
	scraping.Go(func() { scrapeInRealTime(ctx, b, primary, &scrapes) })
	require.Eventually(b, func() bool { return scrapes.Load() >= lagTargets }, time.Minute, 10*time.Millisecond)
	connected.Store(true)
	require.Eventually(b, func() bool { return !standby.standbyStatus().Until.IsZero() }, time.Minute, 10*time.Millisecond)

	var peak, comparing time.Duration
	began, scrapesBefore := time.Now(), scrapes.Load()
	for tick := time.Tick(20 * time.Millisecond); time.Since(began) < lagPolls*lagInterval; <-tick {
		status := standby.standbyStatus()
		peak = max(peak, time.Since(status.Until))
		if status.BacklogSeconds > 0 {
			comparing = time.Since(began)
		}
	}

	require.GreaterOrEqual(b, standbyDB.Load().Active(), lagTargets*lagMetrics)
	require.Positive(b, comparing)
	require.LessOrEqual(b, peak, 2*lagInterval)
	b.ReportMetric(peak.Seconds(), "peak-lag-s")
	b.ReportMetric(float64(peak)/float64(lagInterval), "peak-lag/every")
	b.ReportMetric(comparing.Seconds(), "comparing-s")
	b.ReportMetric(float64((scrapes.Load()-scrapesBefore)*lagMetrics)/time.Since(began).Seconds(), "samples/s")
	b.ReportMetric(0, "ns/op")
}

// fullSlot returns two hours of samples for all series, which are counters.
func fullSlot(b *testing.B, start time.Time) (all []chunk.Series) {
	rng := rand.New(rand.NewPCG(1, 1))
	for metric := range lagMetrics {
		var builder chunk.Builder
		value := 0
		for offset := time.Duration(0); offset < feed.Slot; offset += lagInterval {
			value += rng.IntN(10)
			require.NoError(b, builder.Append(series.Sample{T: start.Add(offset).UnixMilli(), V: float64(value)}))
		}
		chunks := builder.Close(nil)

		for target := range lagTargets {
			ls := series.FromStrings("__name__", fmt.Sprint("metric_", metric), "instance", strconv.Itoa(target))
			all = append(all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks})
		}
	}
	slices.SortFunc(all, func(x, y chunk.Series) int { return series.Compare(x.Fingerprint, x.Labels, y.Fingerprint, y.Labels) })
	return all
}

// scrapeInRealTime writes the samples of one target after the other, each once in an interval, and counts the scrapes.
func scrapeInRealTime(ctx context.Context, b *testing.B, node http.Handler, scrapes *atomic.Int64) {
	for due := time.Now(); ctx.Err() == nil; due = due.Add(lagInterval / lagTargets) {
		backoff.Sleep(ctx, time.Until(due))
		round, target := scrapes.Load()/lagTargets, scrapes.Load()%lagTargets
		var text strings.Builder
		for metric := range lagMetrics {
			fmt.Fprintf(&text, "metric_%d{instance=\"%d\"} %d\n", metric, target, 10*round+rand.Int64N(10))
		}

		w := httptest.NewRecorder()
		node.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(text.String())))
		if w.Code != http.StatusOK {
			b.Errorf("write to the primary: %s", w.Body)
			return
		}
		scrapes.Add(1)
	}
}
