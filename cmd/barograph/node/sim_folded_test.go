package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestFoldedDays has the nodes of a cluster fold an old day. Then one more joins, one loses its disk, and one is away: each of them
// answers as before the fold, all the time.
func TestFoldedDays(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestFoldedDays", simLimit, "-sim.scenario=folded")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		m := newMoves(t)
		defer func() {
			m.nodes = m.all
			m.end()
			m.report()
		}()
		m.foldedDays()
	})
}

func (m *moves) foldedDays() {
	m.startAll(m.nodes)
	if !m.settle("the first start") {
		return
	}
	day := time.Now().Add(-5 * 24 * time.Hour).Truncate(24 * time.Hour)
	m.fillDay(day)
	before := map[string]string{}
	m.same(before, day)

	var dbs [3]atomic.Pointer[storage.DB]
	for i, n := range m.all {
		m.stop(n)
		require.NoError(m.t, n.cfg.Storage.Retention.Set("1d,5m:1y"))
		require.NoError(m.t, n.cfg.Storage.RetentionConfirm.Set("1d,5m:1y"))
		if i < len(dbs) {
			n.cfg.opened = dbs[i].Store
		}
	}
	m.startAll(m.nodes)
	if !m.settle("a restart") {
		return
	}
	for i, n := range m.nodes {
		db := dbs[i].Load()
		db.Maintain(context.Background(), time.Now())
		db.Maintain(context.Background(), time.Now().Add(time.Hour)) // So long the clock is on trial.
		require.Positive(m.t, n.folds(), "%s folds the day", n.name)
	}
	m.same(before, day)

	m.nodes = m.all
	m.start(m.all[3])
	if !m.settle("a join") || !m.moved("a join", func(s cluster.NodeStatus) bool { return s.Replicas > 0 }) {
		return
	}
	m.same(before, day)
	time.Sleep(2 * time.Minute) // What moved is dropped where it was.
	m.same(before, day)

	lost := m.all[1]
	m.kill(rand.New(rand.NewPCG(1, 1)), 100, lost)
	require.NoError(m.t, lost.mem.RemoveAll(lost.cfg.Storage.Path))
	require.NoError(m.t, lost.mem.MkdirAll(lost.cfg.Storage.Path, 0o700))
	syncAbove(m.t, lost.mem, lost.cfg.Storage.Path)
	m.start(lost)
	if !m.within("starting without a disk", lost.running().node.Ready) || !m.within("copying what the disk had", func() bool {
		s, err := m.all[0].running().status()
		return err == nil && s.Moving+s.Waiting+s.Thin == 0
	}) {
		return
	}
	m.same(before, day)
	m.stop(m.all[2])
	m.nodes = []*simNode{m.all[0], m.all[1], m.all[3]}
	time.Sleep(time.Minute)
	m.same(before, day)
}

// folds is how many days a node has folded.
func (n *simNode) folds() int { return n.running().metric("barograph_storage_folds_total") }

// fillDay writes a day of samples, one each half minute.
func (m *simulation) fillDay(day time.Time) {
	for hour := range 24 {
		var b strings.Builder
		for i := range 120 {
			at := day.Add(time.Duration(hour)*time.Hour + time.Duration(i)*30*time.Second + time.Second)
			for s := range 10 {
				fmt.Fprintf(&b, "old_total{s=\"%d\"} %d %d\n", s, (hour*120+i)*(s+1)%4001, at.UnixMilli())
			}
		}
		w := m.nodes[hour%len(m.nodes)].running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(b.String()))
		require.Less(m.t, w.Code, 300, w.Body)
	}
	for _, n := range m.nodes {
		n.running().do(context.Background(), http.MethodPost, "/api/v1/admin/storage/flush", nil)
	}
}

var dayExprs = []string{"sum by (s) (increase(old_total[5m]))", "max(old_total)", "sum(count_over_time(old_total[1h]))", "rate(old_total[10m])"}

// askDay returns the answer to a query of a day, or false and what there is in place of a complete one.
func (p *process) askDay(expr string, day time.Time) (got string, ok bool) {
	w := p.do(context.Background(), http.MethodGet, "/api/v1/query_range?"+url.Values{
		"query": {expr}, "start": {fmt.Sprint(day.Add(time.Hour).Unix())}, "end": {fmt.Sprint(day.Add(23 * time.Hour).Unix())}, "step": {"300"},
	}.Encode(), nil)
	got, _, _ = strings.Cut(w.Body.String(), `"infos"`)
	return got, w.Code == http.StatusOK && !strings.Contains(got, `"warnings"`)
}

// same requires that each node answers as before, whatever it keeps of the day.
func (m *simulation) same(before map[string]string, day time.Time) {
	for _, n := range m.nodes {
		for _, expr := range dayExprs {
			if got, ok := n.running().askDay(expr, day); !ok || !strings.Contains(got, `"values":[[`) {
				m.fail("%s: %s: %.300s", n.name, expr, got)
			} else if before[expr] == "" {
				before[expr] = got
			} else if got != before[expr] {
				m.fail("%s: %s is %.300s, and was %.300s", n.name, expr, got, before[expr])
			}
		}
	}
}
