package node

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestDownsamplingOnThreeNodes follows old days through all tiers until they expire. Each node takes each step at another moment,
// and one is down while a day is written. No answer changes.
func TestDownsamplingOnThreeNodes(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestDownsamplingOnThreeNodes", simLimit, "-sim.scenario=tiers")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, shape{nodes: 3, factor: 3})
		m := &tiered{simulation: &simulation{fleet: f, seed: 1, ledger: newBooks()}, stores: map[*simNode]*atomic.Pointer[storage.DB]{}}
		all := m.nodes
		defer func() {
			m.nodes = all
			m.end()
			m.report()
		}()
		for _, n := range all {
			require.NoError(t, n.cfg.Storage.Retention.Set("2d,5m:40d,1h:100d"))
			m.stores[n] = &atomic.Pointer[storage.DB]{}
			n.cfg.opened = m.stores[n].Store
		}
		m.throughAllTiers()
	})
}

// tiered is a simulation in which every node has all samples.
type tiered struct {
	*simulation
	stores map[*simNode]*atomic.Pointer[storage.DB]
}

func (m *tiered) throughAllTiers() {
	const day, samplesPerDay = 24 * time.Hour, 10 * 2880
	all := m.nodes
	m.startAll(all)
	if !m.settle("the first start") {
		return
	}
	today := time.Now().Truncate(day)
	recent, old, late := today.Add(-day), today.Add(-20*day), today.Add(-10*day)
	answers := map[time.Time]map[string]string{recent: {}, old: {}, late: {}}
	fill := func(d time.Time) {
		m.fillDay(d)
		m.same(answers[d], d)
		time.Sleep(10 * time.Second) // The storage notices the samples.
	}
	fill(recent)
	fill(old)
	w := all[0].running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus",
		strings.NewReader(fmt.Sprintf("old_total 1 %d\n", today.Add(-101*day).UnixMilli())))
	require.Equal(m.t, http.StatusBadRequest, w.Code)
	require.Contains(m.t, w.Body.String(), "older than the retention of 100d")

	m.note("a day that was written too late for raw samples is downsampled, on request or soon")
	w = all[0].running().do(context.Background(), http.MethodPost, "/api/v1/admin/storage/downsample", nil)
	require.Equal(m.t, http.StatusNoContent, w.Code, w.Body)
	m.requireWidth(all[0], old, 5*time.Minute)
	for _, n := range all[1:] {
		m.requireWidth(n, old, 0)
		m.same(answers[old], old)
		m.pass(n, 15*time.Minute)
		m.requireWidth(n, old, 5*time.Minute)
	}

	m.note("a day passes the raw retention")
	for _, n := range all {
		m.requireWidth(n, recent, 0)
		m.pass(n, 4*day)
		m.requireWidth(n, recent, 5*time.Minute)
		m.same(answers[recent], recent)
	}

	m.note("a day is written, and another one again, while a node is down")
	m.stop(all[2])
	m.nodes = all[:2]
	time.Sleep(30 * time.Second)
	m.fillDay(old)
	fill(late)
	for _, n := range m.nodes {
		m.pass(n, 4*day)
		m.requireWidth(n, late, 5*time.Minute)
		require.Equal(m.t, samplesPerDay, n.running().metric("barograph_storage_downsampling_ignored_samples_total"))
		require.Zero(m.t, n.running().metric("barograph_storage_downsampling_displaced_samples_total"))
	}
	m.nodes = all
	m.start(all[2])
	if !m.settle("a restart") {
		return
	}
	time.Sleep(10 * time.Second)
	m.same(answers[late], late)
	m.pass(all[2], 4*day)
	m.requireWidth(all[2], late, 5*time.Minute)
	for d, want := range answers {
		m.same(want, d)
	}

	m.note("5m becomes 1h")
	totals := func(n *simNode) (values []string) {
		for _, expr := range []string{
			"sum(count_over_time(old_total[30d]))", "sum(sum_over_time(old_total[30d]))", "sum(resets(old_total[30d]))", "max(increase(old_total[30d]))",
		} {
			values = append(values, m.valuesAt(n, expr, today.Add(time.Hour))...)
		}
		return values
	}
	want := totals(all[0])
	require.Equal(m.t, fmt.Sprint(3*samplesPerDay), want[0])
	for _, n := range all {
		m.pass(n, 75*day)
		for d := range answers {
			m.requireWidth(n, d, time.Hour)
		}
		for _, asked := range all {
			require.Equal(m.t, want, totals(asked), asked.name)
		}
	}

	m.note("the windows expire")
	for _, n := range all {
		m.pass(n, 101*day)
		time.Sleep(5 * time.Second) // The node tells the others first.
		m.pass(n, 101*day)
		require.Empty(m.t, m.stores[n].Load().Stats(0).Parts, n.name)
	}
	for _, n := range all {
		require.Empty(m.t, totals(n), n.name)
	}
}

// pass has the storage of a node do what is due at a time in the future.
func (m *tiered) pass(n *simNode, ahead time.Duration) {
	m.stores[n].Load().Maintain(context.Background(), time.Now().Add(ahead))
}

// requireWidth requires that a node itself has all series of a day, in windows of a width, or raw if that is 0.
func (m *tiered) requireWidth(n *simNode, day time.Time, want time.Duration) {
	m.t.Helper()
	set, err := m.stores[n].Load().Select(context.Background(), series.Selector{Mint: day.UnixMilli(), Maxt: day.Add(24*time.Hour).UnixMilli() - 1})
	require.NoError(m.t, err)
	found, narrowest, widest := 0, int64(math.MaxInt64), int64(0)
	for ; set.Next(); found++ {
		for _, c := range set.At().Chunks {
			narrowest, widest = min(narrowest, c.Width()), max(widest, c.Width())
		}
	}
	require.NoError(m.t, set.Close())
	require.Equal(m.t, 10, found, "series of %s on %s", day, n.name)
	require.Equal(m.t, [2]int64{want.Milliseconds(), want.Milliseconds()}, [2]int64{narrowest, widest}, "widths of %s on %s", day, n.name)
}

// valuesAt returns the values of an instant query.
func (m *tiered) valuesAt(n *simNode, expr string, at time.Time) (values []string) {
	query := url.Values{"query": {expr}, "time": {fmt.Sprint(at.Unix())}}
	w := n.running().do(context.Background(), http.MethodGet, "/api/v1/query?"+query.Encode(), nil)
	require.Equal(m.t, http.StatusOK, w.Code, w.Body)
	var response struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	require.NoError(m.t, json.Unmarshal(w.Body.Bytes(), &response))
	for _, r := range response.Data.Result {
		values = append(values, fmt.Sprint(r.Value[1]))
	}
	return values
}
