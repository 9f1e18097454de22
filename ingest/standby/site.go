package standby

import "encoding/json"

// Site is what a cluster records about switches between itself and other sites. Package site changes it. Times are in ms.
type Site struct {
	// Term orders the primaries of a region. On a standby, it is the highest one that has been seen.
	Term uint64 `json:"term,omitempty"`
	// First is when the site became the primary without taking over from another one; 0 on a standby.
	First int64 `json:"first,omitempty"`
	// Drill is set by a promotion to which no site yields. It stays until the site's history has been merged.
	Drill bool `json:"drill,omitempty"`
	Switch

	// Until is the time up to which the site had its primary's samples at its promotion, and RemoteWrite what that primary still
	// had to send. Outstanding is set as long as the former primary may have writes that this site lacks.
	Until       int64           `json:"until,omitempty"`
	RemoteWrite json.RawMessage `json:"remoteWrite,omitempty"`
	Outstanding bool            `json:"outstanding,omitempty"`

	// Fork is the last point from which this site's history may differ from another's, and Adopted is Fork.At of the last one
	// that another site has made.
	Fork    Fork  `json:"fork,omitzero"`
	Adopted int64 `json:"adopted,omitempty"`

	// Resigned is when the site stopped being a primary. It is 0 again once its successor has fetched its writes.
	Resigned int64 `json:"resigned,omitempty"`
	// Diverged is set while a standby may have samples that conflict with its primary's. Revision is the primary's revision at
	// the last search for such samples.
	Diverged bool   `json:"diverged,omitempty"`
	Revision uint64 `json:"revision,omitempty"`

	// Merging is the history that a primary is fetching. Merged has Resigned of those that it has fetched, by cluster ID, and
	// Merges counts them. The map is read-only.
	Merging Merging          `json:"merging,omitzero"`
	Merged  map[string]int64 `json:"merged,omitempty"`
	Merges  uint64           `json:"merges,omitempty"`

	// Followed has the IDs of the clusters that the site has read, directly or through another one. It is read-only.
	Followed []string `json:"followed,omitempty"`
	// PrimaryFinalized is set if the last one that it has read has said that it can switch. It is recorded with Followed.
	PrimaryFinalized bool `json:"primaryFinalized,omitempty"`

	// Pair is zero unless the site is one of two active ones.
	Pair Pair `json:"pair,omitzero"`
}

// Phase is a step of a planned switch.
type Phase string

// The standby goes through the first two phases, and the primary through the third.
const (
	CatchingUp  Phase = "catching-up"
	TakingOver  Phase = "taking-over"
	HandingOver Phase = "handing-over"
)

// Switch is a planned switch. Its Phase is empty if none is under way.
type Switch struct {
	Phase      Phase `json:"phase,omitempty"`
	PhaseSince int64 `json:"phaseSince,omitempty"`
	// Partner is the cluster ID of the other site, and PartnerNumber the number of its cursor when this site began to hand over.
	Partner       string `json:"partner,omitempty"`
	PartnerNumber uint64 `json:"partnerNumber,omitempty"`
	// AsDrill is set if the switch will end in a drill.
	AsDrill bool `json:"asDrill,omitempty"`
	// Abandoned says why the last switch was not completed.
	Abandoned string `json:"abandoned,omitempty"`
}

// Fork describes the promotion of a standby that had nothing but its primary's data.
type Fork struct {
	// At is the time of the promotion, or DrillEnd, and Until the time up to which the standby had the primary's samples.
	At    int64 `json:"at"`
	Until int64 `json:"until"`
	// By is the cluster ID of the standby, and From that of the primary.
	By   string `json:"by"`
	From string `json:"from"`
	// Stamp is that moment in the standby's own change feed.
	Stamp []byte `json:"stamp,omitempty"`
	// FromStamp is the standby's position in the primary's feed. A primary that does not know it may lack what the standby has,
	// and compares its whole history. It is empty if that is known to be necessary.
	FromStamp []byte `json:"fromStamp,omitempty"`
	// DrillEnd is when a drill became a failover. Deletions before it are undone.
	DrillEnd int64 `json:"drillEnd,omitempty"`
	// RuleGroups has a hash of each rule group, by the hash of its name. It tells which site has changed a group since.
	RuleGroups map[uint64]uint64 `json:"ruleGroups,omitempty"`
}

// Merging identifies a merge whose remaining times are the backlog of the cursor.
type Merging struct {
	// Resigned is that of the other site, and Began is when this one applied its deletions.
	Resigned int64 `json:"resigned"`
	Began    int64 `json:"began"`
	// Stamp becomes that of the cursor at the end.
	Stamp []byte `json:"stamp"`
}

// IsPrimary reports whether the cluster is to accept writes.
func (m Cursor) IsPrimary() bool {
	return (m.Promoted != 0 || m.Site.First != 0) && m.Site.Phase != HandingOver
}
