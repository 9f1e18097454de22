package alarmtest

import (
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The queries whose purpose is to report a disturbance.
var (
	reportDown = []string{
		"NodeDown", "AlertmanagerDown", "FlinkJobManagerDown", "BarographNodeDown", "barograph-node/Scraping and rules/Targets down/A",
	}
	reportRestart = []string{"NodeRestarted"}
	// If up ends too, nothing tells these events from a scraper that has stopped.
	reportSilence = []string{"FlinkJobDown", "FlinkPushesMissing"}
)

// lowIsBad are the queries whose value must not fall either. Sums and rates may, since part of what they count is missing.
var lowIsBad = []string{
	"barograph-cluster/Load/Free disk space/A",
	"barograph-node/Status/Free disk space/A",
	"barograph-regions/Connections/Region reachability/A",
	"flink/Back pressure/Idle time/A",
}

const watchdog = "BarographWatchdog"

// differs allows for rounding, and for a slow gauge whose last sample is one scrape old. NaN differs from everything.
func differs(a, b float64) bool {
	isClose := math.Abs(a-b) <= 0.0002*math.Abs(b)+1e-9
	return !isClose
}

func TestHealthyTargetsRaiseNoAlarm(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	queries := readQueries(t)
	healthy := newStore(t, world{}, queries)
	for _, q := range queries {
		p, found := healthy.show(q, q.horizon()).first(func(_ point, v float64) bool { return q.alert || len(q.thresholds) > 0 && v >= q.thresholds[0] })
		assert.Equal(t, q.name == watchdog, found, "%s: %v", q.name, p)
	}
}

// No query shows anything worse than it does for the same targets without the disturbance.
func TestDisturbancesRaiseNoAlarm(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	queries := readQueries(t)
	for _, c := range []struct {
		name      string
		world     world
		reporting []string
	}{
		{"a target goes down", world{down: forever}, reportDown},
		{"a target is down for 30 seconds", world{down: 30 * time.Second}, reportDown},
		{"a target is down for 40 minutes", world{down: 40 * time.Minute}, reportDown},
		{"series end without stale markers", world{vanishes: true}, reportSilence},
		{"counters reset", world{restarts: true}, reportRestart},
		{"counters reset after 30 seconds of downtime", world{restarts: true, down: 30 * time.Second}, slices.Concat(reportDown, reportRestart)},
		{"the series of a new process begin", world{begins: true, restarts: true}, nil},
		{"the series of an old process begin", world{begins: true}, nil},
		{"series begin just before a single error", world{begins: true, singleError: true}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			both := c.world
			both.all = true
			undisturbed := newStore(t, world{singleError: c.world.singleError}, queries)
			stores := map[string]*store{"one target": newStore(t, c.world, queries), "all targets": newStore(t, both, queries)}
			for _, q := range queries {
				if slices.Contains(c.reporting, q.name) {
					continue
				}
				truth := undisturbed.show(q, q.horizon())
				for which, disturbed := range stores {
					values := disturbed.show(q, q.horizon())
					p, found := values.first(func(p point, v float64) bool {
						isBetter := v >= 0 && v < truth[p] && !slices.Contains(lowIsBad, q.name)
						return differs(v, truth[p]) && !isBetter
					})
					if found {
						t.Errorf("%s, %s: %s is %v after %s, instead of %v", q.name, which, p.series, values[p], p.after, truth[p])
					}
				}
			}
		})
	}
}

// A stat with a sparkline does not present the last value of a dead target as the current one.
func TestStatsEndWithTheirTargets(t *testing.T) {
	queries := readQueries(t)
	dead := newStore(t, world{fault: allTargetsDown}, queries)
	stats := slices.DeleteFunc(slices.Clone(queries), func(q query) bool { return !q.lastOfRange })
	require.NotEmpty(t, stats)
	for _, q := range stats {
		assert.Len(t, dead.rangeQuery(q.expr, onset-time.Hour, onset-step), 1, q.name)
		assert.Zero(t, dead.rangeQuery(q.expr, onset-time.Hour, onset+time.Minute).Len(), q.name)
	}
}

// Each query shows its faults in time, both in old series and in those of a process that has just started.
func TestFaultsAreShown(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	queries, deadlines := readQueries(t), readDeadlines(t)
	old, young := world{}, world{begins: true, restarts: true, all: true}
	for _, q := range queries {
		assert.NotEmpty(t, deadlines[q.name], "add a line for %s to testdata/deadlines", q.name)
		for _, d := range deadlines[q.name] {
			for w, limit := range map[world]time.Duration{old: d.old, young: d.young} {
				if limit == forever {
					continue
				}
				healthy := newStore(t, w, queries).show(q, limit)
				w.fault = d.fault
				faulty := newStore(t, w, queries).show(q, limit)
				assert.True(t, standsOut(q, faulty, healthy), "%s does not show %s within %s (new series: %t)", q.name, d.fault, limit, w.begins)
			}
		}
		delete(deadlines, q.name)
	}
	require.Empty(t, deadlines, "these queries do not exist")
}

// standsOut reports whether a fault turns a stat red, or changes what another query shows.
func standsOut(q query, faulty, healthy shown) bool {
	if len(q.thresholds) > 0 {
		_, isRed := faulty.first(func(_ point, v float64) bool { return v >= slices.Max(q.thresholds) })
		return isRed
	}
	_, appears := faulty.first(func(p point, v float64) bool { return differs(v, healthy[p]) })
	_, disappears := healthy.first(func(p point, v float64) bool { return differs(faulty[p], v) })
	return appears || disappears
}

type deadline struct {
	fault      string
	old, young time.Duration
}

func readDeadlines(t *testing.T) map[string][]deadline {
	text, err := os.ReadFile("testdata/deadlines")
	require.NoError(t, err)
	duration := func(text string) time.Duration {
		if text == "-" {
			return forever
		}
		d, err := time.ParseDuration(text)
		require.NoError(t, err)
		return d
	}

	all := map[string][]deadline{}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(strings.TrimSpace(line), " | ")
		require.Len(t, fields, 4, line)
		d := deadline{fault: fields[1], old: duration(fields[2]), young: duration(fields[3])}
		require.Less(t, d.old, forever, line)
		all[fields[0]] = append(all[fields[0]], d)
	}
	return all
}
