package coveragetest

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// outcome is what a reader has done. Any other text than these constants describes a broken promise.
type outcome string

const (
	whole outcome = "has all samples, and reports nothing"
	warns outcome = "returns what there is, and names the cause"
	fails outcome = "fails"
	skips outcome = "keeps nothing"
	waits outcome = "waits"
	notes outcome = "stores what there is, with the cause"

	failsAtEnd outcome = "stores what there is, and then fails with the cause"
)

func unexpected(format string, args ...any) outcome { return outcome(fmt.Sprintf(format, args...)) }

// row has a reader's outcome in each of the scenarios.
type row [len(scenarios)]outcome

// table is deliberately not derived from the policies in package coverage.
//
// The columns are: healthy, unreachable, isolated, lost, dropped, on a down node, copying, region down. In the last one, all
// readers that can read other regions do so. An isolated node has no leader, so it evaluates no rules.
var table = []struct {
	want row
	name string
	read func(reading) outcome
}{
	{row{whole, fails, warns, warns, warns, warns, warns, fails}, "query", reading.query},
	{row{whole, warns, warns, warns, warns, warns, warns, warns}, "partial query", reading.partialQuery},
	{row{whole, fails, warns, warns, warns, warns, warns, fails}, "label lookup", reading.labelValues},
	{row{whole, fails, warns, warns, warns, warns, warns, fails}, "series lookup", reading.series},
	{row{whole, skips, skips, skips, skips, skips, skips, skips}, "cache", reading.cache},
	{row{whole, fails, waits, warns, warns, warns, warns, fails}, "rule", reading.rule},
	{row{whole, fails, warns, warns, warns, warns, warns, fails}, "backtest", reading.backtest},
	{row{whole, fails, fails, fails, fails, fails, fails, whole}, "backfill", reading.backfill},
	{row{whole, fails, warns, warns, warns, warns, warns, whole}, "backfill --allow-missing", allowingMissing(reading.backfill)},
	{row{whole, fails, fails, fails, warns, fails, fails, fails}, "remote read", reading.remoteReadSamples},
	{row{whole, fails, fails, fails, warns, fails, fails, fails}, "streamed remote read", reading.remoteReadChunks},
	{row{whole, fails, fails, fails, warns, fails, fails, fails}, "federation", reading.federate},
	{row{whole, warns, warns, warns, warns, warns, warns, warns}, "partial remote read", reading.partialRemoteRead},
	{row{whole, fails, fails, fails, warns, fails, fails, whole}, "remote read of another region", reading.remoteReadOfOtherRegion},
	{row{whole, fails, fails, fails, fails, fails, fails, whole}, "export", reading.export},
	{row{whole, fails, fails, warns, warns, warns, warns, whole}, "export --allow-missing", allowingMissing(reading.export)},
	{row{whole, fails, failsAtEnd, failsAtEnd, failsAtEnd, failsAtEnd, failsAtEnd, whole}, "import", reading.importFromURL},
	{row{whole, fails, warns, warns, warns, warns, warns, whole}, "import --allow-missing", allowingMissing(reading.importFromURL)},
	{row{whole, fails, fails, fails, fails, fails, fails, fails}, "compare", reading.compare},
	{row{whole, warns, warns, warns, warns, warns, warns, whole}, "other region", reading.otherRegion},
	{row{whole, waits, waits, notes, notes, waits, notes, whole}, "backup", reading.backup},
	{row{whole, waits, waits, notes, notes, waits, notes, whole}, "standby", reading.standby},
}

// clients are the readers that may be newer than the node that they read.
var clients = []string{"backfill", "backfill --allow-missing", "export", "export --allow-missing", "compare", "other region"}

// Scenarios returns the names of the table's columns.
func Scenarios() (names []string) {
	for _, s := range scenarios {
		names = append(names, s.name)
	}
	return names
}

// Run tests all readers in one of the Scenarios.
func Run(t *testing.T, name string, opts Options) {
	column := slices.Index(Scenarios(), name)
	s := scenarios[column]
	w := newWorld(t, opts)
	end := s.begin(w)

	r := reading{world: w, node: w.home, cause: s.cause}
	r.awaitCause()
	r.since = time.Now()
	r.observer = w.startObserver(w.home, false)
	w.startKeepers()
	r.check(column)

	if opts.Mixed {
		r.checkAcrossReleases(column)
	}

	if end != nil {
		end()
		r.cause = ""
		r.awaitCause()
		r.since = time.Now()
		r.awaitKeepers()
	}
}

// check runs the named readers, or all, and compares them with a column. They run at once, since several mostly wait.
func (r reading) check(column int, names ...string) {
	var readers sync.WaitGroup
	for _, reader := range table {
		if len(names) > 0 && !slices.Contains(names, reader.name) {
			continue
		}

		readers.Go(func() {
			own, want := r, reader.want[column]
			own.patience = timeout
			if want == waits {
				own.patience = r.opts.Patience
			}

			began := time.Now()
			got := reader.read(own)
			r.t.Logf("%s: %s, after %s", reader.name, got, time.Since(began).Round(time.Millisecond))
			if got != want {
				r.t.Errorf("WRONG: %s, reading %s: want %q, got %q", reader.name, r.node.Name, want, got)
			}
		})
	}
	readers.Wait()
}

// checkAcrossReleases has a region of the previous release read this release, and the clients of this release read a node of the previous release.
func (r reading) checkAcrossReleases(column int) {
	r.observer = r.startObserver(r.home, true)
	r.check(column, "other region")

	for _, n := range r.members {
		if n.Old && n.running {
			r.node = n
			r.awaitCause()
			r.observer = r.startObserver(n, false)
			r.check(column, clients...)
		}
	}
}

// awaitKeepers waits until the readers that keep what they have read have all samples.
func (r reading) awaitKeepers() {
	r.patience = timeout
	r.await("the rule catches up", func() error { return expect(whole, r.rule()) })
	r.await("the backup catches up", func() error { return expect(whole, r.backup()) })

	// The standby's backlog is no measure here. A crash makes it compare its history again, which it does every five minutes at most.
	r.node, r.local = r.follower, true
	r.await("the standby catches up", func() error { return expect(whole, r.query()) })
}

func expect(want, got outcome) error {
	if got != want {
		return fmt.Errorf("want %q, got %q", want, got)
	}
	return nil
}
