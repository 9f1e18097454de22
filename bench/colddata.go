package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	coldMetrics, coldHosts = 2000, 200
	// coldInterval is so long because the values are random. They take the space of ordinary ones every 15 seconds.
	coldInterval = 5 * time.Minute
)

type coldSeries struct {
	labels []byte
	// inFirstHalf says that its shard is among those of the store with half the shards.
	inFirstHalf bool
}

// coldFleet returns the series of the metric wide, and about as many of m1 to m2000. Their sizes follow Zipf's law: with 50,000
// series, m5 has 1,200 and m30 has 200.
func coldFleet(wide int) (all []coldSeries) {
	add := func(name string, count, firstHost int) {
		for i := range count {
			host := (firstHost + i) % coldHosts
			id := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, host)))
			pairs := []string{
				"__name__", name, "cluster", "prod", "device", fmt.Sprint("d", i/coldHosts), "instance", fmt.Sprint("host-", host),
				"job", "kubelet", "name", id, "namespace", fmt.Sprint("team-", host%20), "pod", "service-" + id[:15],
			}
			var wire []byte
			for pair := range slices.Chunk(pairs, 2) {
				wire = appendWireLabels(wire, []label{{pair[0], pair[1]}})
			}
			all = append(all, coldSeries{labels: wire, inFirstHalf: series.FromStrings(pairs...).Fingerprint().Shard(1) == 0})
		}
	}

	add("wide", wide, 0)
	for m := 1; m <= coldMetrics; m++ {
		add(fmt.Sprint("m", m), max(1, wide*12/100/m), m)
	}
	return all
}

// writeCold writes twelve samples of each series, which are the same for all servers.
func writeCold(ctx context.Context, s *server, all []coldSeries, onlyHalf bool, from time.Time, interval time.Duration) error {
	const seriesPerRequest = 1000
	random := rand.New(rand.NewPCG(uint64(from.Unix()), 1))
	samples := make([]sample, time.Hour/coldInterval)
	var request []byte
	for some := range slices.Chunk(all, seriesPerRequest) {
		request = request[:0]
		for _, one := range some {
			for i := range samples {
				samples[i] = sample{from.UnixMilli() + int64(i)*interval.Milliseconds(), float64(random.Int64N(1 << 52))}
			}
			if one.inFirstHalf || !onlyHalf {
				request = appendTimeSeries(request, one.labels, samples...)
			}
		}
		if err := push(ctx, s, s2.EncodeSnappy(nil, request)); err != nil {
			return err
		}
	}
	return nil
}

// coldPanel has queries that are sent at once.
type coldPanel struct {
	name    string
	queries []string
}

func coldPanels() []coldPanel {
	dashboard := coldPanel{name: "a dashboard of 12 metrics"}
	for _, m := range []int{3, 4, 6, 7, 8, 9, 20, 24, 27, 33, 36, 42} {
		dashboard.queries = append(dashboard.queries, fmt.Sprintf("avg(m%d)", m))
	}
	return []coldPanel{
		{"one series", []string{`m1{instance="host-7",device="d0"}`}},
		{"one host of the large metric", []string{`avg(wide{instance="host-9"})`}},
		{"a small metric", []string{"avg(m30)"}},
		{"a medium metric", []string{"avg by (namespace) (m5)"}},
		dashboard,
		{"the large metric", []string{"avg(wide)"}},
	}
}
