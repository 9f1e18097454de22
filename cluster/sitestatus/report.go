package sitestatus

import "time"

// Report describes the role of a site with barograph.follow, and the progress of its replication.
type Report struct {
	// Region is the name of the region, and Follows has the URLs at which the standby reads it, without passwords.
	Region  string   `json:"region"`
	Follows []string `json:"follows,omitempty"`
	// Until is the time up to which it has the newest samples; zero before it has any.
	Until time.Time `json:"until,omitzero"`
	// BacklogSeconds is the total length of the older time ranges that it still has to read.
	BacklogSeconds int64 `json:"owedSeconds"`
	// Promoted is when it became the primary; zero while it is a standby.
	Promoted time.Time `json:"promoted,omitzero"`
	// PrimaryDown is nil while the primary works, as far as this node knows.
	PrimaryDown *PrimaryFailure `json:"primaryDown,omitempty"`
	// KeepsGroupsUntil is set while the standby keeps the groups and silences that its primary has lost, with its disks or in a recovery.
	KeepsGroupsUntil time.Time `json:"keepsGroupsUntil,omitzero"`
	// LostUntil is set if the primary may have lost samples up to that time before this site could copy them.
	LostUntil time.Time `json:"lostUntil,omitzero"`
	// MissedDeletions is set if this site may keep samples that were deleted at the other one.
	MissedDeletions bool `json:"missedDeletions,omitempty"`
	// NoPrimary is set if all sites respond, and none is the primary.
	NoPrimary bool `json:"noPrimary,omitempty"`

	// Term is that of this primary, or the highest one that this standby has seen. Drill is set if no site yields to it.
	Term  uint64 `json:"term,omitempty"`
	Drill bool   `json:"drill,omitempty"`
	// Phase is the step of a switch that is under way, and Abandoned says why the last one was not completed.
	Phase     string `json:"phase,omitempty"`
	Abandoned string `json:"abandoned,omitempty"`
	// PromotionRisk is a harm that a promotion of this standby would do, although it needs no --force.
	PromotionRisk string `json:"promotionRisk,omitempty"`
	// Unmerged is set while a former primary has writes that its successor has not fetched.
	Unmerged bool `json:"unmerged,omitempty"`
	// Sites are the others that respond, and Error is what keeps this node from reading them.
	Sites []OtherSite `json:"sites,omitempty"`
	Error string      `json:"error,omitempty"`
	// SilentStandbys is only set on a primary.
	SilentStandbys []SilentStandby `json:"silentStandbys,omitempty"`
	// Advice says what is outstanding or left to do after a promotion.
	Advice []string `json:"advice,omitempty"`

	// Active is set with mode: active. The site is then the secondary unless Promoted is set, and BacklogSeconds is the length of
	// its holes.
	Active *Active `json:"active,omitempty"`
}

// Active describes one of two active sites.
type Active struct {
	// Notifies is set if this site sends notifications without waiting for the other one.
	Notifies bool `json:"notifies"`
	// Silent is set if its notifications are disabled.
	Silent bool `json:"silent,omitempty"`
	// OtherDown is nil while the other site works, as far as this node knows.
	OtherDown *PrimaryFailure `json:"otherDown,omitempty"`
	// Unfilled is set while the site has samples to copy from the other one.
	Unfilled bool `json:"unfilled,omitempty"`
	// Series and OtherSeries are estimates of the sites' active series. The latter is 0 if it is unknown.
	Series      int `json:"series"`
	OtherSeries int `json:"otherSeries,omitempty"`
	// Differences names the settings in which the sites differ.
	Differences []string `json:"differences,omitempty"`
}

// Restarting is the phase in which the site has a new role, but this node still runs in the old one.
const Restarting = "restarting"

// OtherSite is a site that barograph.follow names.
type OtherSite struct {
	// Name is empty if a proxy blocks its status.
	Name    string `json:"name"`
	URL     string `json:"url"`
	Primary bool   `json:"primary"`
	Term    uint64 `json:"term,omitempty"`
	Drill   bool   `json:"drill,omitempty"`
	// Active is set if it runs with mode: active, Silent if its notifications are disabled, and Reaches if it reads this site.
	Active  bool `json:"active,omitempty"`
	Silent  bool `json:"silent,omitempty"`
	Reaches bool `json:"reaches,omitempty"`
	// LagSeconds is how far it is behind its primary, and EverySeconds how often it polls. They are 0 unless it is a standby.
	LagSeconds   int64 `json:"lagSeconds,omitempty"`
	EverySeconds int64 `json:"everySeconds,omitempty"`
}

// SilentStandby is a standby that barograph.follow names, and that does not respond.
type SilentStandby struct {
	// Name is empty if it has not responded since this node started. URL is the first of its URLs.
	Name  string `json:"name,omitempty"`
	URL   string `json:"url"`
	Error string `json:"error"`
	// Rejects is set if it runs, but refuses the credentials of this site.
	Rejects bool `json:"rejects,omitempty"`
}

// PrimaryFailure says why the primary of a standby, or the other active site, can't be relied on to send alerts.
type PrimaryFailure struct {
	Since time.Time `json:"since"`
	// Stalled is set if it responds, but has stopped evaluating rules. Otherwise Error says why it is unreachable.
	Stalled bool   `json:"stalled,omitempty"`
	Error   string `json:"error,omitempty"`
	// Rejects is set if it runs, but refuses the credentials of this site.
	Rejects bool `json:"rejects,omitempty"`
}

// Describe returns the failure and its cause as the predicate of a sentence.
func (f *PrimaryFailure) Describe() string {
	if f.Stalled {
		return f.Summary()
	}
	return f.Summary() + " (" + f.Error + ")"
}

// Summary is Describe without the error.
func (f *PrimaryFailure) Summary() string {
	since := f.Since.Format(time.RFC3339)
	switch {
	case f.Stalled:
		return "responds, but has not evaluated rules since at least " + since
	case f.Rejects:
		return "is running, but has rejected the credentials of this site since " + since
	}
	return "has been unreachable since " + since
}
