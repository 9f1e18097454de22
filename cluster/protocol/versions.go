package protocol

import (
	"errors"
	"fmt"
)

// The versions of the releases.
const (
	Release010 = 2
	Release020 = 6
	Release030 = 7
	Release040 = 8
	Release050 = 9
	Release060 = 10
	Release070 = 11
	Release080 = 12
	Release090 = 13

	// Current is the version of this program.
	Current = Release090
	// Oldest is the version of the previous release, which is the only one that can run beside this one. Older data is treated as if
	// an upgrade to that release had just been finalized.
	Oldest = Release080
)

// The version that each feature needs.
const (
	RuleOutages  = 3 // version 2 of the ledger
	PushedGroups = 4
	Downsampling = 5
	Standbys     = Release020

	Forwarding   = Release030 // and version 2 of the placement
	Scopes       = Release030
	RuleOwners   = Release030 // version 3 of the ledger
	MarkedHints  = Release030
	ChunkImports = Release030
	Backups      = Release030
	RemoteWrite  = Release030

	Alertmanager    = Release040
	Deltas          = Release040 // and packed start timestamps
	MarkedQueries   = Release040 // Requests say whether they come from a rule.
	NumberedBackups = Release040
	RetentionRules  = Release040
	Usage           = Release040

	FairBudgets = Release050 // version 2 of the commands of the built-in Alertmanager
	ChangeLog   = Release050 // in the WAL, and the method leaf.history
	Sites       = Release050 // terms, the merging of two histories, and a standby that shares its work

	PagedCopies    = Release060 // the methods leaf.page and leaf.extents, which only the sender must support
	ResumableMoves = Release060 // the position within a time range in fill.json
	SharedRepair   = Release060 // One replica compares old days for all.
	PartSummaries  = Release060 // postings by day and by label name
	Witnesses      = Release060 // the methods repair.stamp and deletions.history, which only the called node must support

	CompactReplication   = Release060 // Streams code floats with package delta.
	CompressedForwarding = Release060
	ZonalScraping        = Release060 // The label __zone__ chooses among the scrapers of a target.

	RuleFileVotes   = Release070 // the gossip key rules.files, which only the node that publishes it must support
	CheapRules      = Release070 // Requests say whether they come from a cheap rule group.
	ChangesByMetric = Release070 // Requests for changes name the metrics of the query.
	LinkProbes      = Release070 // the gossip key links and the connections of kind probe, which only those nodes must support
	Bands           = Release070 // parts that are ordered by bands of shards, and have widened histograms

	MorePushedGroups = Release070 // commands with a higher limit on the lists of pushed series

	SettingVotes   = Release080 // the gossip key settings, which only the node that publishes it must support
	ZeroThresholds = Release080 // Exponential histograms of OTLP keep the width of their zero bucket.
	StateChecksums = Release080 // The files placement, horizon, repair.json and fill.json have checksums.
	ComparedLists  = Release080 // commands that replace the list of a pushed group only if it has not changed

	NamespaceSlashes = Release080 // in the rule API; earlier releases could not remove or restore such a group

	NormalizedForwarding = Release090 // Nodes validate and normalize histograms before they forward them.

	// Recorded is the first version that is committed to Raft, and Inferred the last one that takes effect without that.
	Recorded = Release050
	Inferred = Recorded - 1
)

// Finalize ends the message of a feature that waits for a version from Recorded on.
const Finalize = "once the upgrade is finalized (barograph cluster finalize)"

// TooOld follows the name of a site or a region that is refused.
const TooOld = "runs a release that is too old: upgrade it to 0.8.0 or later, and finalize that upgrade"

// ErrTooNew means that a cluster or a data directory needs a later release than this one.
var ErrTooNew = errors.New("an upgrade to a later release has been finalized: start that release")

// ProvenBy returns the version that all nodes must have supported before a Raft state got its first command.
func ProvenBy(state string) uint8 {
	switch state {
	case "pushed":
		return PushedGroups
	case "follow", "deleted":
		return Standbys
	case "backup", "remote_write":
		return Release030
	case "alertmanager", "retention", "usage":
		return Release040
	}
	return Release010
}

// Release returns the name of the first release that supports a version.
func Release(version uint8) string {
	switch {
	case version <= Release010:
		return "0.1.0"
	case version <= Release020:
		return "0.2.0"
	case version <= Release030:
		return "0.3.0"
	case version <= Release040:
		return "0.4.0"
	case version <= Release050:
		return "0.5.0"
	case version <= Release060:
		return "0.6.0"
	case version <= Release070:
		return "0.7.0"
	case version <= Release080:
		return "0.8.0"
	case version <= Release090:
		return "0.9.0"
	}
	return fmt.Sprintf("protocol version %d", version)
}
