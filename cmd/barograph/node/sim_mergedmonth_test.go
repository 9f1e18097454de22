package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	selectedRows = "barograph_block_selected_rows_total"
	selectedSize = "barograph_block_selected_chunk_bytes_total"
	copiedSize   = "barograph_querier_copied_chunk_bytes_total"
)

// TestUpkeepOfAMergedMonth counts what a pass of repair, the repair of a corrupt part and a move read of a merged month.
func TestUpkeepOfAMergedMonth(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestUpkeepOfAMergedMonth", simLimit, "-sim.scenario=upkeep")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		m := newMoves(t)
		defer func() {
			m.nodes = m.all
			m.end()
			m.report()
		}()
		for _, n := range m.all {
			require.NoError(t, n.cfg.Storage.Retention.Set("2d,5m:100d"))
			n.cfg.Cluster.ReplicationFactor = 3
		}
		m.upkeepOfAMonth()
	})
}

func (m *moves) upkeepOfAMonth() {
	const lasting = 20
	month := series.MonthOf(daysAgo(50).UnixMilli())
	someDay, answers := time.UnixMilli(month.Mint).AddDate(0, 0, 5), map[string]string{}
	m.startAll(m.nodes)
	require.True(m.t, m.settle("the first start"))
	m.mustImport(m.nodes[0], countersOf(month, lasting))
	m.same(answers, someDay)

	m.note("a pass reads each replica once")
	m.passAfterRestart(month, func() {})
	for _, n := range m.nodes {
		require.EqualValues(m.t, lasting, m.metric(n, selectedRows), n.name)
	}
	stored := m.metric(m.nodes[0], selectedSize)

	m.note("the chunks of a corrupt part are sent once")
	m.passAfterRestart(month, func() { m.flip(m.nodes[1]) })
	require.Equal(m.t, stored, m.sumOf(copiedSize))
	m.same(answers, someDay)

	m.note("a move sends the chunks of its shards once")
	joiner := m.all[3]
	m.nodes = m.all
	m.start(joiner)
	require.True(m.t, m.settle("a join") && m.moved("a join", func(s cluster.NodeStatus) bool { return s.Replicas > 0 }))
	moved := m.sumOf(copiedSize) - stored
	m.same(answers, someDay)
	m.passAfterRestart(month, func() {})
	require.EqualValues(m.t, 3*lasting, m.sumOf(selectedRows))
	leftOnSenders := m.sumOf(selectedSize) - m.metric(joiner, selectedSize)
	require.Positive(m.t, moved)
	require.Equal(m.t, 3*stored-leftOnSenders, moved)
}

// countersOf returns series with a sample for each minute of a month.
func countersOf(month series.Span, n int) (all []chunk.Series) {
	const minute, perChunk = 60_000, 480
	for i := range n {
		s := chunk.Series{Labels: series.FromStrings("__name__", "old_total", "s", fmt.Sprint(i))}
		for start := month.Mint + 1000; start < month.Maxt; start += perChunk * minute {
			times, values := make([]int64, perChunk), make([]float64, perChunk)
			for j := range times {
				times[j] = start + int64(j)*minute
				values[j] = float64(times[j] / minute * int64(i+1) % 4001)
			}
			c, _ := chunk.EncodeFloats(nil, times, values)
			s.Chunks = append(s.Chunks, c)
		}
		all = append(all, s)
	}
	return all
}

// passAfterRestart restarts all nodes, which resets their metrics, and waits until they have compared a month. It becomes due when
// all are up again.
func (m *moves) passAfterRestart(month series.Span, whileDown func()) {
	const day, week = 24 * 3600_000, 7 * 24 * time.Hour
	compared := time.Now().Add(2*time.Minute - week).UnixMilli()
	state := fmt.Appendf(nil, `{"version":1,"compared":[{"first":%d,"last":%d,"at":%d}]}`, month.Mint/day, month.Maxt/day, compared)
	for _, n := range m.nodes {
		m.stop(n)
		// With invariants, the simulated disk garbles the slice that it writes.
		require.NoError(m.t, durable.Replace(n.mem, filepath.Join(n.cfg.Storage.Path, "repair.json"), slices.Clone(state)))
	}
	whileDown()

	m.startAll(m.nodes)
	require.True(m.t, m.settle("a restart"))
	require.Eventually(m.t, func() bool {
		return m.sumOf("barograph_repair_last_pass_seconds") < week.Seconds()/2
	}, 20*time.Minute, 20*time.Second)
}

func (m *moves) sumOf(metric string) (sum float64) {
	for _, n := range m.nodes {
		sum += m.metric(n, metric)
	}
	return sum
}
