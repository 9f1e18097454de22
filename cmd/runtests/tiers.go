package main

import "regexp"

// quick selects the tests of a package that are not slow and need no other program, flag or build tag.
const quick = ""

// A choice selects tests of one package, and says how to run them.
type choice struct {
	dir string
	// tests is a pattern for whole names, or quick. Each of its alternatives must match a test.
	tests string
	// subtests is a pattern for their first level of subtests. If it is empty, all of them run.
	subtests string
	mode     mode
	// args are flags of the tests, separated by spaces. They may contain freshSeed.
	args string
	// replaces is set if the run includes all that these tests do without args, so that the full suite need not do both.
	replaces bool
}

// freshSeed stands for a random seed, which is kept until its suite has passed.
const freshSeed = "SEED"

const (
	nodeDir    = "cmd/barograph/node"
	e2eDir     = "cmd/barograph/e2e"
	browserDir = "cmd/barograph/web/page/browser"
	distDir    = "cmd/dist"
)

// ciTests run for every change. With `make check test`, they have to end within 20 minutes
// on two cores, and within 35 if nothing is compiled yet.
var ciTests = []choice{
	// `make test` has simulated a cluster. These add a standby, a replica that missed a backfill, a switch of sites, active sites,
	// and nodes that return with the last copy of samples.
	{dir: nodeDir, tests: "TestSimulatedCopy|TestRestartWhileAWriterIsAway"},
	{dir: nodeDir, tests: "TestTwoSites|TestActiveSites", args: "-sim.seed=3"},
	{dir: nodeDir, tests: "TestReturningNodes", args: "-sim.seed=1"},
	// Odd samples live on a standalone node, and in a cluster.
	{dir: nodeDir, tests: "TestLifeOfSamples", args: "-sim.seed=1"},
	{dir: nodeDir, tests: "TestLifeOfSamples", args: "-sim.seed=2"},
	{dir: nodeDir, tests: "TestDamagedFiles|TestHistogramsAreAdmittedByTheirCost"},

	{dir: "storage", tests: "TestPowerLossAtEverySync|TestCrashAtEveryStep"},
	{dir: "querier", tests: "TestNativeDifferential|TestSlicedDifferential|TestRepeatedDifferential|TestDownsampledProperties|TestInterruptedWithinSeries"},
	{dir: "querier", tests: "TestInterruptedOperations", subtests: "(one_node|three_nodes)"},
	{dir: "cmd/barograph/config", tests: "TestVariantsOfConfiguration"},
	{dir: "ruler/alertmanager", tests: "TestVariantsOfRouting"},

	{dir: e2eDir, tests: "TestFixturesOfReleases|TestRescueSnapshotOfRelease080|TestReleasedData|TestReleasedCluster|TestKillUnderLoad|TestRescueSnapshotIsImportedByItsCommand"},
	{dir: e2eDir, tests: "TestOddFixturesOfRelease080|TestOddHistogramsOfRelease080"},
	{dir: e2eDir, tests: "TestTLSOnEveryPortUnderLoadFromPrometheus"},
	{dir: e2eDir, tests: "TestRollbackToPreviousRelease|TestQueriesAcrossReleases"},

	{dir: "storage/head", tests: quick, mode: race},
	{dir: "storage/wal", tests: quick, mode: race},
	{dir: "cluster/rpc", tests: quick, mode: race},
	{dir: "ingest/replication/outbox", tests: quick, mode: race},
	{dir: "ingest/replication/router", tests: quick, mode: race},
	{dir: "ingest/replication/stream", tests: quick, mode: race},
}

// fullTests are what the full suite adds to the quick tests, the tests of CI and the long suite.
var fullTests = []choice{
	{dir: e2eDir, tests: "TestUpgradeAndRegroup", args: "-upgrade.nodes=12", replaces: true},
	{dir: e2eDir, tests: "TestYears", args: "-years.trial=10s", replaces: true},
	{dir: e2eDir, tests: "TestBackupAndRestore|TestBackupWithKills", args: "-backup.full", replaces: true},
	{dir: e2eDir, tests: "TestCopyAtAnotherSite|TestRegionsOfAnEarlierBuild|TestRegionsWithOldData", args: "-regions.series=20000", replaces: true},
	{dir: e2eDir, tests: "TestActiveSites", args: "-active.outage=10m", replaces: true},
	{dir: browserDir, tests: "Test.*", mode: invariants, args: "-all-browsers", replaces: true},
	{dir: "storage", tests: "Test.*Crash.*|Test.*PowerLoss.*|Test.*Conformance.*|TestBackfillRandomly", mode: invariants, args: "-thorough", replaces: true},
	{dir: "cluster/gossip", tests: "TestFactsSpreadInPackets", args: "-large", replaces: true},
	{dir: "cluster/discover", tests: "TestKubernetes", mode: kubernetes},
	{dir: "ingest/remotewrite/sender/client", tests: "Test.*", mode: clouds},
	{dir: distDir, tests: "Test.*", mode: dist, args: "-barograph=../../bin/barograph", replaces: true},

	{dir: nodeDir, tests: "TestSimulation|TestFaultsInTwoZones|TestTargetsUnderFaults|TestPushesUnderFaults", mode: invariants, args: "-sim.first=SEED"},
	{dir: nodeDir, tests: "TestLargeCluster|TestRemovedSeries|TestPager|TestBrokenLinks|TestReturningNodes", mode: invariants, args: "-sim.first=SEED"},
	{dir: nodeDir, tests: "TestLifeOfSamples", mode: invariants, args: "-sim.first=SEED"},
	{dir: nodeDir, tests: "TestTwoSites|TestActiveSites|TestCutOffSites", mode: invariants, args: "-sim.seed=SEED"},
	{dir: nodeDir, tests: "TestSimulatedCopy", mode: invariants, args: "-sim.copy=SEED"},
	{dir: nodeDir, tests: "TestMonthOfOperations", mode: invariants, args: "-month.fresh=2 -sim.first=SEED"},
	{dir: "cluster/backup", tests: "TestBadDays", mode: invariants, args: "-baddays.seed=SEED"},
	{dir: "querier", tests: "TestInterruptedOperations|TestInterruptedWithinSeries", mode: invariants, args: "-interrupt.seed=SEED"},
	// Without a time, each test compares a fixed number of data sets, so that a repeated run reaches the one that has failed.
	{dir: "querier", tests: "Test.*Differential.*|TestDownsampledProperties|TestCached|TestCachedInCluster", mode: invariants, args: "-differential.seed=SEED -differential.time=0"},
}

// fuzzInputs is the number of inputs that each fuzz target tries. With a limit on time, a busy machine would try fewer, and could
// fail a target whose last input is cut short.
const fuzzInputs = 10_000

// slowFuzzTargets has smaller numbers for the targets that would take more than a minute.
var slowFuzzTargets = map[string]int{"ingest/bulk.FuzzCorruptChunks": 100}

// wholeNodeDirs have the packages whose tests run whole nodes. They depend on nearly all code, and take hours.
var wholeNodeDirs = []string{nodeDir, e2eDir}

// outsideTests are in no tier on purpose, by directory. All but TestPods are benchmarks, or tools that need a user's files.
var outsideTests = map[string][]string{
	e2eDir: {
		"TestCostOfRules", "TestIdleTraffic", "TestImportFigures", "TestNotificationsCost", "TestNotificationsLatency",
		"TestOTLPCost", "TestPauseOfASwitch", "TestRegionsFigures",
	},
	browserDir: {"TestDashboardNotes", "TestOutsideDashboard"},
	distDir:    {"TestDiscoveryFigures", "TestPods"},
}

// sampledSeeds matches the reasons for which a subtest may be skipped in the full suite: a test takes only the first seeds of the
// conformance tests, all of which run with -thorough.
var sampledSeeds = regexp.MustCompile(`only with -thorough|more seeds`)
