package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each round has one sample of each series, an interval after the last one, and only the first round is in order.
func TestScatteredRounds(t *testing.T) {
	const series, rounds, begin, interval = 9000, 3, 1_700_000_000_000, 15_000
	var mu sync.Mutex
	samples := map[string][]prompb.Sample{}
	var mostMachines [rounds]int
	s := serverOf(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		raw, err := s2.Decode(nil, body)
		var req prompb.WriteRequest
		if !assert.NoError(t, err) || !assert.NoError(t, req.Unmarshal(raw)) {
			return
		}
		assert.Less(t, len(body), len(raw)/2)
		mu.Lock()
		defer mu.Unlock()
		machines := map[string]bool{}
		for _, ts := range req.Timeseries {
			name := ""
			for _, l := range ts.Labels {
				if name += l.Name + "=" + l.Value + ","; l.Name == "instance" {
					machines[l.Value] = true
				}
			}
			samples[name] = append(samples[name], ts.Samples...)
		}
		round := (req.Timeseries[0].Samples[0].Timestamp - begin) / interval
		mostMachines[round] = max(mostMachines[round], len(machines))
	})
	g := (&config{batch: 700, seed: 1}).newScattered(series, begin, interval)
	require.NoError(t, repeat(rounds, func() error { return g.send(t.Context(), s) }))
	require.EqualValues(t, series*rounds, g.samples())
	require.Len(t, samples, series)
	changed := 0
	for name, all := range samples {
		require.Len(t, all, rounds, name)
		require.Equal(t, all[0].Timestamp+interval, all[1].Timestamp, name)
		require.Equal(t, all[1].Timestamp+interval, all[2].Timestamp, name)
		if all[1].Value != all[2].Value {
			changed++
		}
	}
	require.InDelta(t, 0.4, float64(changed)/series, 0.15)
	require.LessOrEqual(t, mostMachines[0], 3)
	require.GreaterOrEqual(t, mostMachines[1], 18)
}

func TestRoundCosts(t *testing.T) {
	costs := roundCosts{{1, 10, false}, {2, 190, false}, {3, 12, false}, {4, 500, true}, {5, 300, true}}
	require.EqualValues(t, 12, costs.median())
	require.Equal(t, costs[1], costs.dearest(false))
	require.Equal(t, costs[3], costs.dearest(true))
}

func TestHeapsOfATrace(t *testing.T) {
	const log = `gc 7 @1.2s 3%: 0.05+12+0.02 ms clock, 0.1+1/5/2+0.04 ms cpu, 80->95->60 MB, 90 MB goal, 0 MB stacks, 0 MB globals, 2 P
level=INFO msg="Ready"
gc 8 @2.0s 3%: 0.05+12+0.02 ms clock, 0.1+1/5/2+0.04 ms cpu, 61->61->58 MB, 72 MB goal, 0 MB stacks, 0 MB globals, 2 P (forced)
`
	require.Equal(t, []int64{95 << 20, 61 << 20}, heapsOf([]byte(log)))
}

func TestVerifyNoticesAMissingSample(t *testing.T) {
	var requests atomic.Int64
	s := serverOf(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"status":"success","data":{"result":[{"metric":{},"value":[1,"%d"]}]}}`, min(requests.Add(1), 2))
	})
	g := &scattered{series: len(selectors()), round: 2}
	require.EqualError(t, verify(t.Context(), s, g), fmt.Sprintf("it has %d of %d acknowledged samples", g.samples()-1, g.samples()))
	require.NoError(t, verify(t.Context(), s, g))
}

func TestWatchdogKillsBeyondTheLimit(t *testing.T) {
	if _, err := os.Stat("/proc/self/io"); err != nil {
		t.Skip("The benchmarks need Linux's /proc.")
	}
	dir := t.TempDir()
	sleeper := target{binary: "sleep", args: func(string, string) ([]string, error) { return []string{fmt.Sprint(time.Hour.Seconds())}, nil }}
	node, err := launch(sleeper, filepath.Join(dir, "n1"))
	require.NoError(t, err)
	m := &watched{members: &members{dir: dir, nodes: []*server{node}}, limit: 1, away: -1}
	defer m.close()
	require.NoError(t, m.explain(nil))
	m.watch(node)
	<-node.done
	require.ErrorContains(t, m.explain(nil), "n1 was killed with")
}

func TestPrintSoak(t *testing.T) {
	table := figureTable{columns: []string{"baseline", "barograph"}}
	table.set("round", "≤ 2.5 ×", "baseline", "19 ×")
	table.set("serial", "", "barograph", "200 ns")
	table.set("round", "≤ 2.5 ×", "barograph", "2 ×")
	var out strings.Builder
	table.print(&out)
	require.Equal(t, "| | baseline | barograph | target |\n| --- | ---: | ---: | --- |\n| round | 19 × | 2 × | ≤ 2.5 × |\n| serial |  | 200 ns |  |\n", out.String())
}
