package node

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Without a setting, a node accepts samples that are up to ten minutes ahead of its clock. They must be as safe as others.
func TestSamplesAheadOfTheClock(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"import":         {1, 1, (*simulation).importAheadOfTheClock},
		"removed writer": {3, 3, (*simulation).removeWriterWithHintsAhead},
		"lost outbox":    {3, 3, (*simulation).loseOutboxWithHintsAhead},
	})
}

func (m *simulation) importAheadOfTheClock() {
	m.startReady()
	n := m.nodes[0]

	// The chunks span nine minutes.
	require.NoError(m.t, n.sendChunks(imported{}.add(time.Now().Add(time.Minute))))
	require.ErrorContains(m.t, n.sendChunks(imported{}.add(time.Now().Add(2*time.Minute))), "err-barograph-too-new")
}

// hintAheadOfTheClock writes samples of the future while the third node is stopped, and then stops the first, which has the hints.
func (m *simulation) hintAheadOfTheClock() (ahead time.Time) {
	// Repair compares slots of two hours, so the samples must lie in a later one than the present.
	const slot = 2 * time.Hour
	boundary := time.Now().Truncate(slot).Add(2 * slot)
	time.Sleep(time.Until(boundary.Add(-8 * time.Minute)))
	ahead = boundary.Add(time.Minute)

	m.startReady()
	m.stop(m.nodes[2])
	m.put(m.nodes[0], ahead, 1)
	m.stop(m.nodes[0])
	return ahead
}

// requireRepaired checks that a node gets the samples of hintAheadOfTheClock, and stops it.
func (m *simulation) requireRepaired(n *simNode, ahead time.Time) {
	m.t.Helper()
	closedGap := func() bool { return m.metric(n, "barograph_repair_closed_gaps_total") > 0 }
	require.True(m.t, m.eventually(2*time.Minute, closedGap), "%s repairs no gap", n.name)
	m.requireWholeSum(ahead)

	m.stop(n)
	require.Len(m.t, m.held(n), someSeries)
}

func (m *simulation) removeWriterWithHintsAhead() {
	ahead := m.hintAheadOfTheClock()
	writer, lacking := m.nodes[0], m.nodes[2]
	m.nodes = m.nodes[1:]
	m.startServing(lacking)

	removed := func() bool {
		return lacking.request(http.MethodPost, "/api/v1/cluster/remove?force=true&node="+writer.name, "", nil) == nil
	}
	require.True(m.t, m.eventually(time.Minute, removed))
	m.requireRepaired(lacking, ahead)
}

func (m *simulation) loseOutboxWithHintsAhead() {
	ahead := m.hintAheadOfTheClock()
	writer, lacking := m.nodes[0], m.nodes[2]
	require.NoError(m.t, writer.mem.RemoveAll(filepath.Join(writer.cfg.Storage.Path, "outbox")))

	m.startReady()
	m.requireRepaired(lacking, ahead)
}
