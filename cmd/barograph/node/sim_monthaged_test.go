package node

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// agedRawRetention keeps what clients write during the month raw, so that it can be checked sample by sample.
	agedRawRetention = 40 * oneDay
	// agedExtraRetention is added to each of monthRetentions, which then apply to the windows.
	agedExtraRetention = 55 * oneDay
)

// The clock of a bubble starts in January 2000. October is merged by then, and November becomes due on the 11th.
var (
	mergedMonth  = time.Date(1999, time.October, 1, 0, 0, 0, 0, time.UTC)
	mergingMonth = mergedMonth.AddDate(0, 1, 0)
	mergeDue     = mergingMonth.AddDate(0, 1, 1).Add(agedRawRetention)
)

// isAged reports whether the month of a seed has tiers, zones and users. Some have none of these, because expiry, size limits and
// empty files have other effects then.
func isAged(seed uint64) bool { return seed%11 != 5 }

// makeAged changes the settings before the first node starts.
func (m *month) makeAged() {
	m.aged = newAgedHistory(m.began)
	m.ledger.onePerSeries = true
	m.extraRetention = agedExtraRetention
	m.settings.retention = firstRetention + m.extraRetention
	m.model.retention = m.settings.retention
	m.model.longestRetention = m.settings.retention
}

// writeAgedHistory leaves each node with merged months, downsampled days and raw days.
func (m *month) writeAgedHistory() {
	const chunkLength = burstLength / 2
	for _, burst := range m.aged.bursts {
		var all []chunk.Series
		for id, timestamps := range m.aged.timestamps(burst) {
			s := chunk.Series{Labels: agedLabels(id)}
			for some := range slices.Chunk(timestamps, int(chunkLength/agedScrape)) {
				c, _ := chunk.EncodeFloats(nil, some, agedValues(id, some))
				s.Chunks = append(s.Chunks, c)
			}
			all = append(all, s)
		}
		m.must("import the history", m.nodes[0].sendChunks(all))
	}
	m.aged.written = time.Now()
	time.Sleep(seenAfter)

	for _, n := range m.nodes {
		m.must("downsample", n.request(http.MethodPost, "/api/v1/admin/storage/downsample", "", nil))
		m.must("merge the old months", checkMerged(n, mergedMonth))
		if checkMerged(n, mergingMonth) == nil {
			m.fail("%s has no month left to merge", n.name)
		}
	}

	// Samples that are too sparse would stay raw even in a downsampled part.
	oldest := m.aged.bursts[0]
	matrix, err := evaluateIn[model.Matrix](m, m.nodes[0], oldest.selector(`aged{id="1"}`), oldest.to)
	m.must("read the oldest burst", err)
	if len(matrix) != 1 || len(matrix[0].Values) != 2*int(burstLength/agedWindow) {
		m.fail("the oldest burst does not consist of windows: %s", matrix)
	}
}

// checkMerged checks that a node has one downsampled part for a month.
func checkMerged(n *simNode, month time.Time) error {
	var names []string
	for _, p := range storageOf(n).Stats(0).Parts {
		if startOfMonth(time.UnixMilli(p.MinT)).Equal(month) {
			names = append(names, p.Name)
		}
	}
	if len(names) != 1 || !strings.HasPrefix(names[0], "5m") {
		return fmt.Errorf("%s has the parts %q for %s", n.name, names, month.Month())
	}
	return nil
}

func startOfMonth(t time.Time) time.Time {
	year, month, _ := t.UTC().Date()
	return time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
}

// awaitMerges waits until maintenance has merged the months that are due, including what moves and repairs have added to them.
func (m *month) awaitMerges() {
	if m.aged == nil || time.Now().Before(mergeDue) {
		return
	}
	for _, n := range m.nodes {
		if n == m.small { // It has dropped them.
			continue
		}
		m.await("the monthly merge", procedureTimeout, func() error {
			err := errors.Join(checkMerged(n, mergedMonth), checkMerged(n, mergingMonth))
			if err != nil {
				m.enforceRetention()
			}
			return err
		})
	}
	m.crossedMerge = true
}

// keptWindows returns the whole windows of which the cluster must have all samples.
func (m *month) keptWindows() period {
	return period{m.model.kept().from.Truncate(agedWindow).Add(agedWindow), m.began.Truncate(agedWindow)}
}

// drawAgedQuery returns a query for some windows of one burst.
func (m *month) drawAgedQuery(rng *rand.Rand) agedQuery {
	const windows = int(burstLength / agedWindow)
	kept := m.keptWindows()
	bursts := slices.DeleteFunc(slices.Clone(m.aged.bursts), func(b period) bool { return b.from.Before(kept.from) })
	skipped := rng.IntN(windows)
	from := bursts[rng.IntN(len(bursts))].from.Add(time.Duration(skipped) * agedWindow)

	return agedQuery{
		function: agedFunctions[rng.IntN(len(agedFunctions))],
		over:     period{from, from.Add(time.Duration(1+rng.IntN(windows-skipped)) * agedWindow)},
		team:     []string{"", teamOf(0), teamOf(1)}[rng.IntN(3)],
	}
}

// checkAged checks the whole history, and the scopes. Queries prefer their own zone, so this reads the replicas of all zones.
func (m *month) checkAged() {
	if m.aged == nil {
		return
	}
	for _, n := range m.nodes {
		m.await("the history from "+n.name, serviceTimeout, func() error {
			return m.checkAgedQuery(n, agedQuery{function: agedSum, over: m.keptWindows()})
		})
		m.await("the scopes on "+n.name, serviceTimeout, func() error { return m.checkScopes(n) })
	}
}

func (m *month) checkAgedQuery(n *simNode, q agedQuery) error {
	began := time.Now()
	expr := fmt.Sprintf("%s(%s)", q.function.name, q.over.selector("aged"))
	var data struct{ Result model.Vector }
	if err := m.read(n, q.team, instantQueryPath(expr, q.over.to), &data); err != nil {
		return err
	}

	got := map[int]float64{}
	for _, sample := range data.Result {
		id, err := strconv.Atoi(string(sample.Metric["id"]))
		if _, twice := got[id]; twice || err != nil {
			m.fail("%s returns a surplus series: %s", n.name, sample)
		}
		got[id] = float64(sample.Value)
	}
	m.failAll(fmt.Sprintf("%s at %s from %s for team %q", expr, q.over.to.UTC(), n.name, q.team), m.aged.compare(q, got, began))
	return nil
}

// checkAgedBackup checks the history in a complete backup.
func (m *month) checkAgedBackup(subject string, got agedBackup, began time.Time) {
	if m.aged == nil || began.Before(m.aged.written) {
		return
	}
	q := agedQuery{function: agedSum, over: m.keptWindows()}
	m.failAll("the history in "+subject, m.aged.compare(q, got.sums(q.over), began))
}

// deleteAgedSeries deletes one of the short-lived series. No merge, move, repair or restore may bring it back.
func (m *month) deleteAgedSeries() {
	shortLived := slices.Sorted(maps.Keys(m.aged.timestamps(m.keptWindows())))[lastingSeries:]
	id := shortLived[m.faults.IntN(len(shortLived))]
	m.aged.noteDeletion(id, time.Time{})
	m.command("/api/v1/admin/tsdb/delete_series?match[]="+url.QueryEscape(fmt.Sprintf(`aged{id="%d"}`, id)), "")
	m.aged.noteDeletion(id, time.Now())
}

// loseStore deletes the samples of a node that keeps its identity, so that repair has to bring back all its history.
func (m *month) loseStore() {
	n := m.byRole()[0]
	m.awaitWhole(n)
	m.halt(n)
	m.damaged = append(m.damaged, n)
	for _, dir := range []string{"store", "wal"} {
		m.must("delete "+dir, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, dir)))
	}

	m.bootEmpty(n)
	m.interrupt(n)
	m.awaitWhole(n)
	m.awaitRest()
	if storageOf(n).OldestRetained() >= mergingMonth.UnixMilli() {
		m.fail("repair has brought no merged month back to %s", n.name)
	}
}
