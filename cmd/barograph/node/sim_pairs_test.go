package node

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simPairs = flag.Uint64("sim.pairs", 0, "run the simulation of HA pairs of this seed in this process, and print its history")

const scrapeInterval = 15 * time.Second

// TestPairs has two replicas send what they scrape to changing nodes of a cluster. The elected one stops, and is back
// when the other stops; in between a node loses power. Every node has each scrape of the one that was elected once, and no
// gap where that changed.
func TestPairs(t *testing.T) {
	testenv.NoRace(t)
	if *simPairs != 0 {
		bubble.Test(t, func(t *testing.T) { newPairs(t, *simPairs).run() })
		return
	}
	for seed := range 2 {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			apart(t, "TestPairs", simLimit, fmt.Sprint("-sim.pairs=", seed+1))
		})
	}
}

type pairs struct {
	*simulation
	a, b *scraper
}

func newPairs(t *testing.T, seed uint64) *pairs {
	f := newFleet(t, seed, shape{nodes: 3, factor: 3})
	// Every series is a pair of its own.
	const config = "barograph: {self_scrape: {enabled: false}, ha: {enabled: true, cluster_label: i}}"
	require.NoError(t, os.WriteFile(f.nodes[0].cfg.ConfigFile, []byte(config), 0o600))
	m := &simulation{fleet: f, seed: seed, ledger: newBooks(), faults: rand.New(rand.NewPCG(seed, 0))}
	return &pairs{m, &scraper{fleet: f, name: "a"}, &scraper{fleet: f, name: "b"}}
}

func (m *pairs) run() {
	defer func() {
		m.end()
		m.report()
	}()
	m.startAll(m.nodes)
	if !m.settle("the first start") {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	var senders sync.WaitGroup
	senders.Go(func() { m.a.run(ctx, rand.New(rand.NewPCG(m.seed, 1))) })
	pause(ctx, scrapeInterval/3) // It is heard first, and so elected.
	senders.Go(func() { m.b.run(ctx, rand.New(rand.NewPCG(m.seed, 2))) })
	pause(ctx, time.Minute)
	m.a.away.Store(true)
	pause(ctx, 90*time.Second)
	m.a.away.Store(false)
	pause(ctx, time.Minute)
	start := m.crash(m.faults.IntN(101), m.some(1)) // What it keeps of the replica that is not elected is not needed.
	pause(ctx, m.between(time.Second, 20*time.Second))
	start()
	pause(ctx, time.Minute)
	m.b.away.Store(true)
	pause(ctx, 90*time.Second)
	m.a.away.Store(true)
	pause(ctx, scrapeInterval)
	stop()
	senders.Wait()
	if m.settle("the last scrape") {
		m.expectScrapes()
		m.verify()
	}
}

// expectScrapes puts into the books what is to be stored: of each replica what is later than all of the one that was
// elected before it.
func (m *pairs) expectScrapes() {
	last := int64(0)
	for _, stretch := range []struct {
		of   *scraper
		from int // the replica's stretch between two times that it was away
	}{{m.a, 0}, {m.b, 0}, {m.a, 1}} {
		for _, at := range stretch.of.scrapes[stretch.from] {
			if at <= last {
				continue
			}
			if last != 0 && at-last > scrapeInterval.Milliseconds() {
				m.fail("no replica has scraped for %d ms", at-last)
			}
			last = at
			for i := range simSeries {
				m.ledger.mu.samples[sampleKey{i, at}] = &sent{value: stretch.of.value(at), acked: m.began}
			}
		}
	}
	m.note("%d samples are expected", len(m.ledger.mu.samples))
}

// scraper is a replica that sends what it scrapes to nodes by chance.
type scraper struct {
	*fleet
	name    string
	away    atomic.Bool
	scrapes [][]int64 // their times, for each stretch that it was there
}

func (s *scraper) run(ctx context.Context, rng *rand.Rand) {
	away := true
	for next := time.Now(); pause(ctx, time.Until(next)); next = next.Add(scrapeInterval) {
		was := away
		if away = s.away.Load(); away {
			continue
		}
		if was {
			s.scrapes = append(s.scrapes, nil)
		}
		at, here := time.Now().UnixMilli(), &s.scrapes[len(s.scrapes)-1]
		*here = append(*here, at)
		for pause(ctx, time.Duration(rng.IntN(3000))*time.Millisecond) && !s.send(ctx, s.nodes[rng.IntN(len(s.nodes))], at) {
		}
	}
}

func (s *scraper) value(at int64) float64 { return float64(2*at + int64(s.name[0]-'a')) }

// send sends what was scraped, and reports whether the node has taken it.
func (s *scraper) send(ctx context.Context, to *simNode, at int64) bool {
	req := &prompb.WriteRequest{}
	for i := range simSeries {
		req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
			Labels:  []prompb.Label{{Name: "__name__", Value: "sim"}, {Name: "__replica__", Value: s.name}, {Name: "i", Value: fmt.Sprint(i)}},
			Samples: []prompb.Sample{{Timestamp: at, Value: s.value(at)}},
		})
	}
	body, err := req.Marshal()
	if err != nil {
		s.fail("%v", err)
	}
	p := to.running()
	if p == nil {
		return false
	}
	w := p.do(ctx, http.MethodPost, "/api/v1/write", bytes.NewReader(snappy.Encode(nil, body)))
	s.note("%s sends to %s: %d %s", s.name, to.name, w.Code, w.Body)
	return w.Code == http.StatusNoContent && to.runs(p)
}
