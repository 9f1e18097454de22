package problems

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/integrity"
)

// Severity says how urgent a problem is.
type Severity string

// The severities, the gravest first.
const (
	Critical Severity = "critical" // Something fails, or the next fault makes it fail.
	Warning  Severity = "warning"
	Info     Severity = "info" // It ends without help, or is only worth knowing.
)

// Problem is an entry of the list.
type Problem struct {
	ID       string   `json:"id"`
	Severity Severity `json:"severity"`
	// Since is the time when the problem began, or was detected.
	Since time.Time `json:"since"`
	// Node is the name of the affected node; empty for a problem of the whole cluster.
	Node string `json:"node"`
	// Text describes the problem and its consequences, Mend the way to fix it.
	Text string `json:"text"`
	Mend string `json:"mend"`
	// Command is a shell command that belongs to the last sentence of Mend. It may be empty.
	Command string `json:"command"`
	// Muted is set if barograph.problems.mute has the ID. The severity is then Info.
	Muted bool `json:"muted,omitempty"`

	// about distinguishes problems with the same ID on one node.
	about string
}

// address is a placeholder in commands for the URL of the node, which only the client knows.
const address = "\x00"

// At returns the problem with the URL of the node in its command.
func (p Problem) At(url string) Problem {
	p.Command = strings.ReplaceAll(p.Command, address, Quote(strings.TrimSuffix(url, "/")))
	return p
}

// Known is the state of the cluster as one node sees it.
type Known struct {
	// Status of the cluster. A single node is the only one in it.
	Status cluster.Status
	// Standalone is true for a single node, which has no cluster.
	Standalone bool
	// Unanswered is the time range for which queries fail; nil if none do.
	Unanswered *Span
	// Lost is zero unless samples were lost with removed nodes, or on too many replicas.
	Lost placement.Loss
	// Shortfall has the days that only some replicas still have.
	Shortfall horizon.Shortfall
	// StorageLoss is zero unless a standalone node has lost samples.
	StorageLoss StorageLoss
	// LostParts are the parts of a standalone node whose headers are corrupt.
	LostParts []integrity.LostPart
	// Silent are the IDs of nodes that are alive in gossip, but do not answer RPCs.
	Silent []string
	// DialErrors has the last connection error of silent nodes, by their IDs.
	DialErrors map[string]string
	// KeysDiffer is set if this node has recently received gossip that it could not decrypt, or that was not encrypted.
	KeysDiffer bool
	// Links are those between living nodes that are broken or healing.
	Links []links.Link
	// Admin is true if the node serves the admin API.
	Admin bool
	// Rules that fail.
	Rules []Rule
	// Paused has the owner of each rule group that is paused, in order.
	Paused []string
	// DifferingRuleFiles has the names of the nodes whose rule files are not in force.
	DifferingRuleFiles []string
	// Differences are the settings that the nodes should share, but do not.
	Differences []Difference
	// ShorterKeep is a barograph.backup.keep that waits to take effect, or nil.
	ShorterKeep *backup.Shortening
	// RuleStateFull is set if rules leave out alerts for lack of room.
	RuleStateFull bool
	// Now is the current time, and Started the start of this node. If Now is zero, the lag of a standby is not checked.
	Now, Started time.Time
	// FollowInterval is barograph.follow.every.
	FollowInterval time.Duration
	RemoteWrite    sender.Overview
	// Archive is barograph.follow.archive.
	Archive bool
	// Replay is nil unless this node is replaying its write-ahead log.
	Replay    *storage.ReplayProgress
	Retention retentionrules.Status
}

// Span is a time range. A zero time leaves that end open.
type Span struct{ From, To time.Time }

// Rule is a rule that fails.
type Rule struct {
	File, Group, Name, Err string
	// MissingRegion is set if it is a global rule, and a missing region is the cause.
	MissingRegion bool
}

// kind holds the properties that all problems with one ID share.
type kind struct {
	id       string
	severity Severity
	// wait is the time that a problem must last before it is reported. linger is the time for which it is still reported after it has ended.
	wait, linger time.Duration
}

// lowMemory is the percentage of memory in use at which a node reports memory-low.
const lowMemory = 90

const (
	soon  = 10 * time.Second
	later = time.Minute
)

// kinds has all kinds of problems, the most severe first, in the order of docs/reference/problems.md.
var kinds = []kind{
	{"writes-fail", Critical, 0, 0},
	{"queries-fail", Critical, 0, 0},
	{raftStateFailed, Critical, 0, 0},
	{"voters-no-leader", Critical, 5 * time.Second, 0},
	{logFailed, Critical, 0, 0},
	{diskStalled, Critical, 0, 0},
	{"disk-full", Critical, 0, 0},
	{"disk-waiting", Critical, 0, soon},
	{primaryDown, Critical, 0, 0},
	{secondaryDown, Critical, 0, 0},
	{noPrimary, Critical, soon, 0},
	{twoPrimaries, Critical, soon, 0},
	{"node-dead", Critical, 0, 0},
	{nodeDisconnected, Critical, 0, 0},
	{addressUnusable, Critical, 0, 0},
	{nodeDetached, Critical, 0, 0},
	{clusterRenamed, Critical, soon, 0},
	{"node-incompatible", Critical, 0, 0},
	{ruleStateFull, Critical, 0, 0},
	{"rules-fail", Critical, 0, 0},
	{rulesStuck, Critical, 0, 0},
	{"alertmanager-fails", Critical, 0, 0},
	{"alertmanager-none", Critical, 0, 0},
	{alertmanagerConfig, Critical, 0, 0},
	{receiverFails, Critical, 0, 0},
	{receiverBacklog, Critical, 0, 0},
	{alertsRefused, Critical, 0, 0},
	{"scrapes-fail", Critical, soon, 0},
	{operatorShards, Critical, 0, 0},
	{"discovery-not-built", Critical, 0, 0},
	{"files-damaged", Critical, 0, 0},
	{"shards-missing", Critical, 0, 0},
	{rescueFailed, Critical, 0, 0},
	{backupVanished, Critical, 0, 0},
	{backupForked, Critical, 0, 0},
	{accessLost, Critical, 0, 0},
	{accessDiffers, Critical, soon, 0},
	{accessWithoutTLS, Critical, 0, 0},
	{certificateUntrusted, Critical, 0, 0},
	{"clock-wrong", Critical, 0, soon},
	{"clocks-differ", Warning, soon, soon},
	{clockJumped, Warning, 0, 0},
	{linkBroken, Warning, 0, 0},
	{udpBlocked, Warning, 30 * time.Second, soon},
	{nameShared, Warning, 0, 0},
	{"node-silent", Warning, soon, soon},
	{"node-stopped", Warning, 0, 0},
	{"node-outside", Warning, later, 0},
	{"node-region", Warning, 0, 0},
	{duplicateNodeName, Warning, soon, 0},
	{zonesDiffer, Warning, soon, 0},
	{factorDiffers, Warning, rolloutTime, 0},
	{settingsDiffer, Warning, rolloutTime, 0},
	{tooFewNodes, Warning, soon, 0},
	{nodeIndispensable, Warning, 30 * time.Second, 0},
	{"shards-thin", Warning, soon, 0},
	{daysUnderReplicated, Warning, soon, 0},
	{samplesLost, Warning, 0, 0},
	{rescueSnapshot, Warning, 0, 0},
	{regionDown, Warning, soon, soon},
	{standbyDown, Warning, 2 * time.Minute, 0},
	{standbyLags, Warning, later, 0},
	{sitesUnmerged, Warning, 5 * time.Minute, 0},
	{siteDrill, Warning, 0, 0},
	{newPrimary, Warning, 0, 0},
	{missedDeletions, Warning, 0, 0},
	{sitesDiffer, Warning, later, 0},
	{siteStarved, Warning, 5 * time.Minute, 0},
	{siteUnshared, Warning, 3 * time.Minute, 0},
	{backupLate, Warning, later, 0},
	{backupLoss, Warning, soon, 0},
	{backupKeepShortened, Warning, 0, 0},
	{backupUnshared, Warning, soon, 0},
	{remoteWriteLate, Warning, later, 0},
	{remoteWriteRejected, Warning, 0, 0},
	{remoteWriteRemoved, Warning, 0, 0},
	{remoteWriteLost, Warning, 0, 0},
	{remoteWriteUnconfirmed, Warning, 0, 0},
	{remoteWriteUnusable, Warning, 0, 0},
	{remoteWriteOff, Warning, 0, 0},
	{"disk-low", Warning, 0, 0},
	{"memory-low", Warning, later, later},
	{seriesExceedMemory, Warning, 0, later},
	{memoryBudgetTooLarge, Warning, 0, 0},
	{memoryBudgetTooSmall, Warning, 0, 0},
	{"config-refused", Warning, 0, 0},
	{"config-differs", Warning, 0, 0},
	{configNeedsRestart, Warning, 0, 0},
	{webConfigRefused, Warning, 5 * time.Second, 0},
	{webConfigPending, Warning, 5 * time.Second, 0},
	{plainHTTPRefused, Warning, 0, 0},
	{writersRefused, Warning, 0, 0},
	{writersForbidden, Warning, 0, 0},
	{alertmanagerDiffers, Warning, rolloutTime, 0},
	{alertmanagerFull, Warning, 0, 0},
	{notificationsOff, Warning, 0, 0},
	{limitUnusable, Warning, 0, 0},
	{discoveryFails, Warning, 5 * time.Second, 0},
	{targetsInvalid, Warning, 0, 0},
	{"target-file-unreadable", Warning, 5 * time.Second, 0},
	{queryLogFails, Warning, 0, 0},
	{"duplicate-targets", Warning, 0, 0},
	{"push-overlap", Warning, 0, 0},
	{externalLabelsDiffer, Warning, later, 0},
	{scopeRecorded, Warning, 0, 0},
	{settingsUnrecorded, Warning, 0, 0},
	{retentionShortened, Warning, 0, 0},
	{retentionSizeReached, Warning, 0, 0},
	{retentionInvalid, Warning, 0, 0},
	{retentionRecorded, Warning, 0, 0},
	{retentionUnconfirmed, Warning, 0, 0},
	{retentionNeedsRestart, Warning, 0, 0},
	{"retention-differs", Warning, later, 0},
	{retentionPending, Warning, 0, 0},
	{retentionRulesDiffer, Warning, later, 0},
	{relabelDropsUsed, Warning, 0, 0},
	{relabelMerges, Warning, 0, 0},
	{sendersCollide, Warning, 0, 0},
	{"overloaded", Warning, soon, soon},
	{"limit-reached", Warning, 0, 0},
	{seriesLimitNear, Warning, 0, later},
	{pushLimitReached, Warning, 0, 0},
	{pushLimitNear, Warning, 0, later},
	{"samples-refused", Warning, recently + later, later},
	{"queries-refused", Warning, recently + later, later}, // Their conditions outlast the last refusal by recently.
	{"connections-refused", Warning, 0, 0},
	{queriesWait, Warning, time.Minute, 0},
	{peerTooOld, Warning, 0, 0},
	{"deltas-omitted", Warning, 0, 0},
	{"samples-displaced", Warning, 0, 0},
	{"rules-slow", Warning, 0, 0},
	{ruleFilesDiffer, Warning, 2 * time.Minute, 0},
	{"rules-paused", Warning, 0, 0},
	{"outbox-fills", Warning, 0, soon},
	{"outbox-given-up", Warning, 0, 0},
	{"series-unprocessed", Warning, 0, 0},
	{"background-fails", Warning, 0, 0},
	{certificateEnds, Warning, 0, 0},
	{"repair-late", Warning, 0, 0},
	{slowStart, Warning, 0, 0},
	{"node-starting", Info, 0, 0},
	{"node-stopping", Info, 0, 0},
	{clientsRefused, Info, 0, 0},
	{writersUnknown, Info, 0, 0},
	{"samples-missing", Info, later, 0},
	{"versions-differ", Info, later, 0},
	{upgradeNotFinalized, Info, 0, 0},
}

// rank is the index of a kind in kinds, or -1.
func rank(id string) int {
	return slices.IndexFunc(kinds, func(k kind) bool { return k.id == id })
}

// kindOf returns the kind with an ID. An ID from a newer node is unknown and counts as a warning.
func kindOf(id string) kind {
	if i := rank(id); i >= 0 {
		return kinds[i]
	}
	return kind{id: id, severity: Warning}
}

// List returns all problems, the most severe first.
func List(k Known) []Problem {
	l := &list{Known: k}
	l.look()
	l.self()
	l.shards()
	l.underReplicatedDays()
	l.losses()
	l.voters()
	l.nodes()
	l.suspectKeys()
	l.brokenLinks()
	l.duplicateNames()
	l.zones()
	l.indispensableNodes()
	l.differences()
	l.clocks()
	l.versions()
	l.upgrade()
	l.retention()
	l.retentionRules()
	l.externalLabels()
	l.access()
	l.rules()
	l.pausedRules()
	l.ruleFiles()
	l.fullRuleState()
	l.discoveries()
	l.invalidTargets()
	l.regions()
	l.standby()
	l.backups()
	l.remoteWrite()
	for i := range k.Status.Nodes {
		n := &k.Status.Nodes[i]
		if n.Health != "alive" {
			continue
		}
		for _, s := range n.Conditions {
			clusterWide := slices.Contains([]string{regionDown, remoteWriteUnusable, discoveryFails, targetsInvalid}, s.ID) || concernsBackups(s.ID)
			if !clusterWide {
				l.condition(n, s)
			}
		}
		if m := n.Memory; m != nil && m.Limit > 0 && 100*m.Used/m.Limit >= lowMemory {
			l.condition(n, Condition{ID: "memory-low", Count: 100 * m.Used / m.Limit})
		}
	}
	sortList(l.found)
	return l.found
}

func sortList(list []Problem) {
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(
			cmp.Compare(severities[a.Severity], severities[b.Severity]), cmp.Compare(place(a.ID), place(b.ID)),
			a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node), cmp.Compare(a.about, b.about))
	})
}

var severities = map[Severity]int{Critical: 0, Warning: 1, Info: 2}

// place is the rank for sorting: unknown IDs come last.
func place(id string) int {
	if i := rank(id); i >= 0 {
		return i
	}
	return len(kinds)
}

// list collects the problems for List.
type list struct {
	Known
	found []Problem
	// down are the members of the cluster that are not alive.
	down []*cluster.NodeStatus
}

// add adds a problem. Its default severity is that of its kind.
func (l *list) add(p Problem) {
	if p.Severity == "" {
		p.Severity = kindOf(p.ID).severity
	}
	l.found = append(l.found, p)
}
