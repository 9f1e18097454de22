package protocol

import (
	"errors"
	"fmt"
)

// The versions of releases. Those before Oldest only date stored data.
const (
	Release050 = 9
	Release070 = 11
	Release080 = 12
	Release090 = 13

	// Current is the version of this program.
	Current = Release090
	// Oldest is the version of the previous release, which is the only one that can run beside this one. Older data is treated as if
	// an upgrade to that release had just been finalized.
	Oldest = Release080
)

// The version that each feature of this release needs.
const (
	NormalizedForwarding = Release090 // Nodes validate and normalize histograms before they forward them.
	ListedTurns          = Release090 // The list of a pushed group says whether processes take turns in it.
	MarkedPuts           = Release090 // At an active site, the timestamp of a push shows whether it was a PUT.
	CheckedImports       = Release090 // Replicas say which samples of an import conflict with theirs, and what their size limits keep.
	AnnouncedLosses      = Release090 // Nodes publish that they have sent BarographSamplesLost.
	GuardedSilences      = Release090 // Edits of silences are conditional, and the history of notifications keeps resolved alerts.
)

// TooOld follows the name of a site or a region that is refused.
const TooOld = "runs a release that is too old: upgrade it to 0.8.0 or later, and finalize that upgrade"

// ErrTooNew means that a cluster or a data directory needs a later release than this one.
var ErrTooNew = errors.New("an upgrade to a later release has been finalized: start that release")

// releases has the highest version of each release. Those up to 0.4.0 save none, but 0.5.0 saves theirs until it is finalized.
var releases = []struct {
	version uint8
	name    string
}{
	{2, "0.1.0"},
	{6, "0.2.0"},
	{7, "0.3.0"},
	{8, "0.4.0"},
	{Release050, "0.5.0"},
	{10, "0.6.0"},
	{Release070, "0.7.0"},
	{Release080, "0.8.0"},
	{Release090, "0.9.0"},
}

// Release returns the name of the first release that supports a version.
func Release(version uint8) string {
	for _, r := range releases {
		if version <= r.version {
			return r.name
		}
	}
	return fmt.Sprintf("protocol version %d", version)
}
