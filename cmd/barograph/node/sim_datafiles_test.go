package node

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Offsets of bytes that matter.
const (
	// firstWALPayload follows the two copies of a file's header, and the header of its first record.
	firstWALPayload = 4096 + 64 + 20
	// firstTableBlock lies within the first block of a table. In the largest one of a small store, that has the header of a part.
	firstTableBlock = 10
	// placementEpoch follows the versions of the file, of the record and of the placement, and the cluster's ID.
	placementEpoch = 3 + 16
	// witnessCount is the number of writes in the first of its two copies.
	witnessCount = 8
)

var (
	lossIsReported   = damageOutcome{answers: warnedAnswer, problem: "samples-lost"}
	rescueIsReported = damageOutcome{problem: "rescue-snapshot"}
	sizeLimitWarns   = damageOutcome{answers: warnedAnswer}
)

func refuses(text string) damageOutcome  { return damageOutcome{refusal: text} }
func logsLine(text string) damageOutcome { return damageOutcome{log: text} }

// whenCorrupt sets the outcome of both kinds of corruption, and always that of all damage.
func (c fileCase) whenCorrupt(o damageOutcome) fileCase {
	c.garbage, c.changed = o, o
	return c
}

func (c fileCase) always(o damageOutcome) fileCase {
	c.missing = o
	return c.whenCorrupt(o)
}

// dataDirStates has the cases for the table in docs/reference/storage.md.
var dataDirStates = map[string]dataDirState{
	"standalone": {nodes: 1, factor: 1, build: (*dataDirs).busyStandaloneNode, files: []fileCase{
		fileCase{pattern: "wal/", within: "*.wal", change: flipAt(firstWALPayload)}.always(lossIsReported),
		fileCase{pattern: "wal/*.wal", change: flipAt(firstWALPayload)}.always(lossIsReported),
		fileCase{pattern: "wal/*.checkpoint", change: flipAt(firstWALPayload)}.always(lossIsReported),
		{
			pattern: "store/", within: "*.sst", change: flipAt(firstTableBlock),
			missing: lossIsReported, garbage: refuses("MANIFEST"), changed: lossIsReported,
		},
		{pattern: "store/generation", missing: lossIsReported},
		{pattern: "generation"},
		{pattern: "wal-end"},
		{pattern: "store/manifest-size"},
		{pattern: "build/"},
		{pattern: "build/marker-retention"},
		fileCase{pattern: "retention", change: changeDigitAfter(`"times":"`)}.
			always(damageOutcome{problem: "retention-recorded", log: "Could not read the recorded retention"}),
		{pattern: "new-data"},
		fileCase{pattern: "node-id", change: changeDigitAfter("ba7")}.always(refuses("node-id")),
		{pattern: "had-standby"},
		{pattern: "had-users"},
		fileCase{pattern: "scopes"}.whenCorrupt(refuses("/scopes")),
		{
			pattern: "pushed-groups",
			missing: damageOutcome{lacks: "pushed group", log: "The file of pushed groups is missing"},
			garbage: refuses("/pushed-groups"),
			changed: damageOutcome{lacks: "pushed group", log: "file of pushed groups is corrupt"},
		},
		fileCase{pattern: "ha-elections", onHost: true, missing: damageOutcome{lacks: "election"}}.
			whenCorrupt(damageOutcome{lacks: "election", log: "HA pair elections is corrupt"}),
		fileCase{pattern: "rules/", within: "*.log", missing: refuses("/had-rules")}.whenCorrupt(refuses("/rules")),
		{pattern: "had-rules"},
		fileCase{pattern: "rules/store/", within: "*.log"}.always(refuses("/rules")),
		{pattern: "rules/witness", change: flipAt(witnessCount), missing: refuses("/rules/witness"), garbage: refuses("/rules/witness")},
		{pattern: "alertmanager-config", onHost: true},
		{pattern: "active-queries", onHost: true},
		{pattern: "LOCK"},
		{pattern: "snapshots/", within: "*.sst"},
		{pattern: "build/*.sst"},
		{pattern: "build/*.chunks"},
		{pattern: "wal/*.tmp"},
		{pattern: "*.new"},
	}},

	"standalone after a loss": {nodes: 1, factor: 1, build: (*dataDirs).standaloneNodeWithLoss, intact: lossIsReported, files: []fileCase{
		fileCase{pattern: "samples-lost"}.whenCorrupt(lossIsReported),
		fileCase{pattern: "latest-loss", change: changeDigitAfter(`"noticed":`)}.always(lossIsReported),
	}},
	"acknowledged part": {nodes: 1, factor: 1, build: (*dataDirs).acknowledgedPart, files: []fileCase{
		{pattern: "acknowledged-*", missing: damageOutcome{problem: "samples-lost"}},
	}},
	"alarm": {nodes: 1, factor: 1, build: (*dataDirs).alarmThatHasEnded, files: []fileCase{
		fileCase{pattern: "alarms", missing: damageOutcome{lacks: "end of the alarm"}}.
			whenCorrupt(damageOutcome{lacks: "end of the alarm", log: "close their incidents by hand"}),
	}},
	"snapshot": {nodes: 1, factor: 1, build: (*dataDirs).restoredSnapshot, files: []fileCase{
		{pattern: "store/snapshot", missing: lossIsReported},
		fileCase{pattern: "catalog", missing: damageOutcome{answers: warnedAnswer, problem: "samples-lost", lacks: "rule group"}}.
			whenCorrupt(damageOutcome{lacks: "rule group", log: "Could not read the catalog"}),
		fileCase{pattern: "snapshot.json", change: changeDigitAfter(`"version":`)}.whenCorrupt(logsLine("Could not read the description")),
		fileCase{pattern: "coverage", change: changeDigitAfter(`"version":`)}.always(lossIsReported),
	}},
	"snapshot after a loss": {nodes: 1, factor: 1, build: (*dataDirs).restoredSnapshotWithLoss, intact: lossIsReported},
	"remote write": {nodes: 1, factor: 1, build: (*dataDirs).remoteWriteBacklog, files: []fileCase{
		{pattern: "sent"},
		{pattern: "writes"},
	}},
	"primary": {nodes: 1, factor: 1, build: (*dataDirs).primarySite, files: []fileCase{
		{pattern: "role.json", change: changeDigitAfter(`"number":`), garbage: refuses("/role.json")},
	}},
	"clock": {nodes: 1, factor: 1, build: (*dataDirs).clockThatHasJumped, intact: damageOutcome{problem: "clock-jumped"}, files: []fileCase{
		fileCase{pattern: "clock-jump", change: changeDigitAfter(`"reached":`)}.whenCorrupt(damageOutcome{problem: "clock-jumped"}),
	}},
	"long stop": {nodes: 1, factor: 1, build: (*dataDirs).clockAfterALongStop, files: []fileCase{
		{pattern: "build/marker-clock-gap", missing: damageOutcome{problem: "clock-jumped"}},
	}},

	"size limit": {nodes: 3, factor: 3, build: (*dataDirs).replicaAtItsSizeLimit, intact: damageOutcome{problem: "retention-size-reached"}, files: []fileCase{
		{pattern: "build/marker-size-reached", change: changeDigitAfter(`"at":`)},
	}},
	"hints": {nodes: 3, factor: 3, build: (*dataDirs).writerWithHints, files: []fileCase{
		{pattern: "outbox/", within: "*.sst", change: flipAt(firstTableBlock)},
		{pattern: "outbox/*.log"},
		fileCase{pattern: "placement", change: flipAt(placementEpoch)}.whenCorrupt(refuses("/placement")),
		fileCase{pattern: "raft/", within: "*.log"}.whenCorrupt(refuses("/raft")),
		fileCase{pattern: "raft/store/", within: "*.log"}.always(refuses("/raft")),
		{pattern: "raft/witness", change: flipAt(witnessCount), missing: refuses("/raft/witness"), garbage: refuses("/raft/witness")},
		fileCase{pattern: "node-id", change: changeDigitAfter("ba7")}.always(refuses("node-id")),
		{pattern: "version", change: changeDigitAfter(`"protocol":`), changed: refuses("/version")},
		{pattern: "wal/", within: "*.wal", change: flipAt(firstWALPayload)},
		{pattern: "store/", within: "*.sst", change: flipAt(firstTableBlock), garbage: refuses("MANIFEST")},
	}},
	"caches": {nodes: 3, factor: 3, build: (*dataDirs).writerWithHints, files: []fileCase{
		fileCase{pattern: "addresses"}.whenCorrupt(logsLine("Could not read the saved addresses")),
		fileCase{pattern: "stamps"}.whenCorrupt(logsLine("Could not read the stamps")),
		fileCase{pattern: "deletions"}.whenCorrupt(logsLine("/deletions")),
		{pattern: "spread.json", change: changeDigitAfter(`"epoch":`), garbage: logsLine("/spread.json")},
		{pattern: "build/tenure", change: changeDigitAfter(`"since":"`)},
		{pattern: "build/marker-release", change: changeDigitAfter(`"protocol":`)},
		{pattern: "disk-probe"},
		{pattern: "rules.gone/"},
	}},
	"missed writes": {nodes: 3, factor: 3, build: (*dataDirs).replicaWhoseHintsAreAway, files: []fileCase{
		{pattern: "doubts.json", change: changeDigitAfter(`"trusted":`), garbage: logsLine("it counts as incomplete")},
	}},
	"unrepaired loss": {nodes: 3, factor: 3, build: (*dataDirs).unrepairedReplica, files: []fileCase{
		fileCase{pattern: "repair.json", change: changeDigitAfter(`"to":`)}.always(logsLine("/repair.json")),
	}},
	"crash": {nodes: 3, factor: 3, build: (*dataDirs).crashWithoutSync, intact: logsLine("This node lacks samples"), files: []fileCase{
		fileCase{pattern: "unsynced"}.whenCorrupt(logsLine("This node lacks samples")),
	}},
	"dropped day": {nodes: 3, factor: 1, build: (*dataDirs).replicaWithoutOldDay, intact: sizeLimitWarns, files: []fileCase{
		fileCase{pattern: "horizon", change: changeDigitAfter(`"before":`)}.always(damageOutcome{answers: warnedAnswer, log: "/horizon"}),
	}},
	"removed node": {nodes: 3, factor: 1, build: (*dataDirs).clusterWithLoss, intact: lossIsReported, files: []fileCase{
		fileCase{pattern: "horizon", change: changeDigitAfter(`"epoch":`)}.always(lossIsReported),
		fileCase{pattern: "rescue", change: changeDigitAfter(`"loss":`)}.always(lossIsReported),
	}},
	"cluster of one": {nodes: 1, factor: 1, build: (*dataDirs).nodeWithLoss, intact: lossIsReported, files: []fileCase{
		fileCase{pattern: "horizon", change: changeDigitAfter(`"epoch":`)}.always(lossIsReported),
	}},
	"move": {nodes: 4, factor: 1, build: (*dataDirs).nodeThatIsCopying, intact: logsLine("Resuming a shard move"), files: []fileCase{
		fileCase{pattern: "fill.json", change: changeDigitAfter(`"before":`)}.whenCorrupt(logsLine("starting over")),
		{pattern: "newcomer"},
	}},
	"detached": {nodes: 3, factor: 1, build: (*dataDirs).memberThatRanDetached, intact: rescueIsReported, files: []fileCase{
		fileCase{pattern: "membership"}.always(rescueIsReported),
	}},
	"recovery": {nodes: 3, factor: 3, build: (*dataDirs).requestedRecovery, intact: logsLine("Replaced the Raft group"), files: []fileCase{{
		pattern: "recover", change: changeDigitAfter(""),
		missing: damageOutcome{problem: "voters-no-leader"},
		garbage: refuses("/recover"),
		changed: damageOutcome{problem: "voters-no-leader", log: "Not replacing the Raft group"},
	}}},
}

// Each file of a data directory is deleted, overwritten and changed in one place, with the outcome that the manual describes.
func TestDamagedFiles(t *testing.T) {
	testenv.NoRace(t)
	operations := map[string]operation{}
	for name, s := range dataDirStates {
		operations[name] = operation{s.nodes, s.factor, s.run}
	}
	runOperations(t, operations)
}

// Every kind of file has a row in the manual, every row has a case, and the two agree.
func TestDocsOfDataDirectory(t *testing.T) {
	rows := dataDirectoryRows(t)

	text, err := os.ReadFile(namesFile)
	require.NoError(t, err)
	_, names, found := strings.Cut(string(text), "# "+fileNames+"\n")
	require.True(t, found)
	for name := range strings.FieldsSeq(names) {
		isInSnapshot := strings.HasPrefix(name, "snapshots/") // A node that starts on one has it at the top.
		assert.True(t, isInSnapshot || hasRowFor(rows, name), "the manual has no row for %s", name)
	}

	tested := map[string]bool{}
	for _, s := range dataDirStates {
		for _, c := range s.files {
			row, ok := rows[c.pattern]
			assert.True(t, ok, "the manual has no row for %s", c.pattern)
			tested[c.pattern] = true

			assertDescribes(t, row.missing, c.missing, s.intact, c.pattern)
			assertDescribes(t, row.corrupt, c.garbage, s.intact, c.pattern)
			assertDescribes(t, row.corrupt, c.changed, s.intact, c.pattern)
		}
	}
	for pattern := range rows {
		assert.True(t, tested[pattern], "dataDirStates has no case for %s", pattern)
	}
}

type dataDirectoryRow struct{ missing, corrupt string }

// dataDirectoryRows returns the rows of the manual's table by each of their patterns.
func dataDirectoryRows(t *testing.T) map[string]dataDirectoryRow {
	page, err := os.ReadFile(path.Join(docsDir, "reference/storage.md"))
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| Name | Contents | If it is missing | If it is corrupt |\n|---|---|---|---|\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")

	rows, code := map[string]dataDirectoryRow{}, regexp.MustCompile("`([^`]+)`")
	for line := range strings.Lines(table) {
		cells := strings.Split(line, " | ")
		require.Len(t, cells, 4, line)
		row := dataDirectoryRow{missing: cells[2], corrupt: cells[3]}
		if strings.HasPrefix(row.corrupt, "The same.") {
			row.corrupt += row.missing
		}
		for _, match := range code.FindAllStringSubmatch(cells[0], -1) {
			rows[match[1]] = row
		}
	}
	return rows
}

// hasRowFor reports whether a pattern matches a name. One that begins with a star applies in every directory.
func hasRowFor(rows map[string]dataDirectoryRow, name string) bool {
	for pattern := range rows {
		subject := name
		if strings.HasPrefix(pattern, "*") {
			subject = path.Base(name)
		}
		if matches, _ := path.Match(path.Clean(pattern), subject); matches {
			return true
		}
	}
	return false
}

func assertDescribes(t *testing.T, cell string, o, intact damageOutcome, pattern string) {
	t.Helper()
	if o.refusal != "" {
		assert.Contains(t, cell, "does not start", pattern)
	}
	if o.problem != "" && o.problem != intact.problem {
		assert.Contains(t, cell, "`"+o.problem+"`", pattern)
	}
}
