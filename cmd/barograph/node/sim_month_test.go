package node

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	monthSteps  = flag.String("month.steps", "", "run these `steps` of TestMonthOfOperations, separated by spaces, instead of a random schedule")
	monthFresh  = flag.Int("month.fresh", 0, "run TestMonthOfOperations with so many new seeds")
	monthFailed = flag.Bool("month.failed", false, "run TestMonthOfOperations with the seeds that have failed before")
)

// failedMonths are the seeds that have found a fault, in a node or in a check.
var failedMonths = []uint64{
	5, 9201, // Current samples shared a request with one that was too old for the receiver.
	81059934,  // Remote write repeated one task for ever while some shards were unreadable.
	72146747,  // An alert resolved after an hour without a quorum, in which only some shards could be written.
	72146754,  // A group whose evaluation had waited for stalled disks skipped the first timestamps after the outage.
	352055701, // The checks did not expect that one late write after an outage defers recording rules.
	444078380, // Backups waited for a node that was down, for the sake of samples that had expired.
}

// shortMonth is the schedule that runs by default. It has every procedure and slip, and a few sicknesses.
const shortMonth = "upgrade roll-back upgrade limit-size add+crash wait+delete mistype-retention drain+twice lift-limit " +
	"omit-retention lose-node restart days back-up+delete return-node finalize+twice replace-volumes lose-store empty-file change-retention " +
	"stall-disk@leader fill-disk@follower set-clock@all revert-volume@beside-dead " +
	"hang-receiver storm block-receiver break-routes lose-node+crash replace-node days restore+twice"

// monthLimit is how long a month may take on a slow machine, in real time.
const monthLimit = 15 * time.Minute

// TestMonthOfOperations has an operator run the procedures of the manual on a cluster under load, and make mistakes. The
// guarantees must hold in every state, not only once all is well again. docs/internals/testing.md says how time passes.
func TestMonthOfOperations(t *testing.T) {
	testenv.NoRace(t)
	bubble.NeedStalls(t)
	if *simSeed != 0 || *monthSteps != "" {
		seed := cmp.Or(*simSeed, 1)
		steps := drawSchedule(seed)
		if *monthSteps != "" {
			steps = parseSchedule(t, seed, *monthSteps)
		}
		bubble.TestWithStalls(t, func(t *testing.T) { newMonth(t, seed).run(steps) })
		return
	}

	testenv.Long(t)
	var seeds []uint64
	if *monthFailed {
		seeds = slices.Clone(failedMonths)
	}
	firstFresh := cmp.Or(*simFirst, 1+uint64(rand.Uint32()))
	for i := range uint64(*monthFresh) { // Consecutive seeds have different sicknesses.
		seeds = append(seeds, firstFresh+i)
	}
	if len(seeds) == 0 {
		t.Parallel()
		flags := map[string][]string{
			"short": {"-month.steps=" + shortMonth},
		}
		for _, seed := range failedMonths {
			flags[fmt.Sprint(seed)] = []string{fmt.Sprint("-sim.seed=", seed)}
		}
		for name, args := range flags {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				apart(t, "TestMonthOfOperations", monthLimit, args...)
			})
		}
		return
	}

	var failed []uint64
	for _, seed := range seeds {
		run := func(t *testing.T) { apart(t, "TestMonthOfOperations", monthLimit, fmt.Sprint("-sim.seed=", seed)) }
		if !t.Run(fmt.Sprint(seed), run) {
			failed = append(failed, seed)
		}
	}
	t.Logf("%d of %d seeds failed: %v", len(failed), len(seeds), failed)
}

// month is a cluster with its operator. The nodes of the fleet are the members that are meant to run.
type month struct {
	*simulation
	step      monthStep // in progress
	model     monthModel
	load      monthLoad
	webhook   *simWebhook
	backups   monthBackups
	sending   monthSending
	canaries  *canaries  // nil except around a sickness
	backfills *rand.Rand // apart from the choices of the steps

	aged           *agedHistory  // nil unless isAged
	extraRetention time.Duration // is added to each of monthRetentions
	crossedMerge   bool          // The nodes have merged a month that was not due at first.

	settings  nodeSettings // what the operator deploys
	machines  int          // how many there have been
	absent    *simNode     // the member that stays down, or nil
	damaged   []*simNode   // those that have lost samples
	small     *simNode     // the node that has had a size limit, or nil
	sizeLimit string       // of that node
	inFlag    bool         // The retention is set by its flag, and not in the file.

	stranded atomic.Pointer[strandedDays] // nil in any other state
}

func newMonth(t *testing.T, seed uint64) *month {
	rng := rand.New(rand.NewPCG(seed, 1))
	// The clock of a bubble starts at midnight. Flushes and seals depend on the time of day.
	time.Sleep(time.Duration(rng.Int64N(int64(oneDay))).Truncate(time.Second))

	m := &month{
		simulation: &simulation{fleet: newFleet(t, seed, shape{}), seed: seed, ledger: newBooks(), faults: rng},
		backups:    monthBackups{disk: vfs.NewMem(), checked: map[string]bool{}},
		backfills:  rand.New(rand.NewPCG(seed, 2)),
		settings:   nodeSettings{protocol: protocol.Oldest, retention: firstRetention},
		inFlag:     rng.IntN(2) == 0,
	}
	m.model.ledger = m.ledger
	m.model.retention = firstRetention
	m.model.longestRetention = firstRetention
	m.webhook = m.newWebhook()
	m.sending.receiver = m.newReceiver("central")
	require.NoError(t, m.backups.disk.MkdirAll(monthBackupDir, 0o700))
	return m
}

func (m *month) run(steps []monthStep) {
	defer func() {
		for _, n := range m.nodes { // After a failure, clients may be waiting for a disk.
			n.stall.set(noStall)
		}
		m.stopLoad()
		m.end()
		m.canaries.close()
		m.webhook.close()
		m.sending.receiver.close()
		m.report()
	}()
	m.note("schedule: %s", strings.Trim(fmt.Sprint(steps), "[]"))

	m.step = steps[0]
	if m.step.before.aged {
		m.makeAged()
	}
	m.bootstrap()
	m.install()
	m.startLoad()
	m.check()

	for i, step := range steps {
		m.note("STEP %d on day %d: %s, aimed at the %s; before it: %+v", i+1, time.Since(m.began)/oneDay, step, step.role, step.before)
		m.step = step
		m.faults = rand.New(rand.NewPCG(step.seed, 0))
		m.model.expire()
		if step.deletes {
			m.deleteSeries()
		}
		step.run(m)
		m.check()
		m.checkUpgradeStatus()
	}

	isWholeMonth := *monthSteps == "" || *monthSteps == shortMonth
	if m.aged != nil && isWholeMonth && !m.crossedMerge {
		m.fail("the month has crossed no monthly merge")
	}

	m.unblockBackups()
	m.backUp()
	m.stopLoad()
	m.checkSent()
}

// abortIfWrong ends the month after a failure, because the operator would not go on either.
func (m *month) abortIfWrong() {
	m.mu.Lock()
	wrong := m.mu.wrong
	m.mu.Unlock()
	if wrong > 0 {
		m.t.FailNow()
	}
}

// must ends the month if there is an error.
func (m *month) must(what string, err error) {
	if err != nil {
		m.fail("%s: %v", what, err)
		m.t.FailNow()
	}
}

// await repeats an attempt until it succeeds, and ends the month if that takes too long.
func (m *month) await(what string, timeout time.Duration, attempt func() error) {
	deadline := time.Now().Add(timeout)
	err := attempt()
	for err != nil && time.Now().Before(deadline) {
		time.Sleep(time.Second)
		err = attempt()
	}
	m.must(fmt.Sprintf("waited %s for %s", timeout, what), err)
}
