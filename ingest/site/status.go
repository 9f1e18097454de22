package site

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// Path is where a node gives its Status to other sites.
const Path = "/api/v1/region/site"

const (
	maxRequestBytes = 1 << 10
	// writesMethod tells whether a node runs as a primary.
	writesMethod  = "site.writes"
	writesTimeout = 2 * time.Second
)

// request selects the larger parts of a Status.
type request struct {
	Details       bool `json:"details,omitempty"`
	Configuration bool `json:"configuration,omitempty"`
	// DeletedAfter asks for the deletions after the one with this number.
	DeletedAfter *uint64 `json:"deletedAfter,omitempty"`
}

// Status is what a site says about itself. docs/internals/formats/follow.md describes it.
type Status struct {
	// ID is that of the cluster. It is empty for a primary whose status a proxy blocks, of which nothing else is known.
	ID     string `json:"id"`
	Name   string `json:"name"`
	Region string `json:"region"`
	// Number is that of its cursor. The status with the highest one counts.
	Number  uint64 `json:"number"`
	Primary bool   `json:"primary"`
	Term    uint64 `json:"term"`
	Drill   bool   `json:"drill,omitempty"`

	// Finalized is set by every site that is not too old to switch.
	Finalized bool `json:"finalized"`
	// Follows is set if it has barograph.follow. Reaches has the IDs of the sites that respond at those URLs, and Source that of
	// the one which it has read last.
	Follows bool     `json:"follows"`
	Reaches []string `json:"reaches,omitempty"`
	Source  string   `json:"source,omitempty"`
	// ReachesAll is set if all of those URLs respond, so that it names no other sites.
	ReachesAll bool `json:"reachesAll,omitempty"`

	// PartlyFollows is set if only some of its nodes have barograph.follow. It comes only with Configuration.
	PartlyFollows bool `json:"partlyFollows,omitempty"`
	// Instance tells a standalone node from a copy of its data directory.
	Instance string `json:"instance,omitempty"`

	Leaderless   bool `json:"leaderless,omitempty"`
	RulesStalled bool `json:"rulesStalled,omitempty"`

	// PhaseAge is a duration, since the clocks of two sites may differ.
	Phase    standby.Phase    `json:"phase,omitempty"`
	PhaseAge time.Duration    `json:"phaseAge,omitempty"`
	Partner  string           `json:"partner,omitempty"`
	Resigned int64            `json:"resigned,omitempty"`
	Merged   map[string]int64 `json:"merged,omitempty"`

	RawRetention time.Duration `json:"rawRetention"`
	Retention    time.Duration `json:"retention"`

	// Silent is set if its notifications are disabled. LastDeletion is the number of its last deletion, and Deletions is nil unless
	// the request asks for them.
	Silent       bool       `json:"silent,omitempty"`
	LastDeletion uint64     `json:"lastDeletion,omitempty"`
	Deletions    *Deletions `json:"deletions,omitempty"`

	// Active is set if it runs with mode: active. It then has the results of ActiveOptions.Series and ActiveOptions.Digests.
	Active  bool              `json:"active,omitempty"`
	Series  int               `json:"series,omitempty"`
	Digests map[string]string `json:"digests,omitempty"`
	// Unfilled is set if an active site lacks samples that its rules need. UpSince is the end of its last outage, in ms.
	Unfilled bool  `json:"unfilled,omitempty"`
	UpSince  int64 `json:"upSince,omitempty"`
	// UnfilledUntil is the time after which such a site has all samples. It is 0 if it does not know.
	UnfilledUntil int64 `json:"unfilledUntil,omitempty"`
	// FillsGaps is set by every active site that is not too old. Apart is standby.Pair.Apart.
	FillsGaps bool        `json:"fillsGaps,omitempty"`
	Apart     series.Span `json:"apart,omitzero"`

	// Lag is how far a standby is behind its primary, and Every its barograph.follow.every.
	Lag   time.Duration `json:"lag,omitempty"`
	Every time.Duration `json:"every,omitempty"`
	// Followed is standby.Site.Followed.
	Followed []string `json:"followed,omitempty"`

	Details
	Configuration map[string]string `json:"configuration,omitempty"`

	// urls are those at which the site has responded.
	urls []string
	// clone is set if it has the ID of this site. It can't switch then.
	clone bool
	// ownDrill is set if it was promoted as a drill while it followed this site.
	ownDrill bool
}

// Deletions are those that users have made at a site, up to the one with the number Through.
type Deletions struct {
	List      []catalog.Deletion `json:"list,omitempty"`
	Through   uint64             `json:"through"`
	Forgotten feed.Forgotten     `json:"forgotten,omitzero"`
}

// Details is the part of a Status that only decisions need.
type Details struct {
	Detailed bool `json:"detailed,omitempty"`
	// ReadOnly is set once all living nodes of a former primary have stopped writing.
	ReadOnly bool          `json:"readOnly,omitempty"`
	Fork     standby.Fork  `json:"fork,omitzero"`
	Profile  merge.Profile `json:"profile,omitzero"`
	// Revision changes whenever the site has merged another history into its own.
	Revision    uint64          `json:"revision,omitempty"`
	RemoteWrite json.RawMessage `json:"remoteWrite,omitempty"`
}

// switches reports whether the site yields to higher terms, and fetches the writes of its predecessor.
func (s *Status) switches() bool { return s.Finalized && s.Follows }

// omits reports whether the site is known not to name the one with this ID.
func (s *Status) omits(id string) bool { return s.ReachesAll && !slices.Contains(s.Reaches, id) }

// onlyMirrors reports whether the site is a standby of the one with this ID, and has no writes of its own.
func (s *Status) onlyMirrors(id string) bool {
	return s.Finalized && !s.Primary && s.Source == id && s.Resigned == 0 && s.Phase == ""
}

// outranks reports whether the site has a better claim to be the primary than one with this term and ID.
func (s *Status) outranks(term uint64, id string) bool {
	return s.Term > 0 && !s.Drill && cmp.Or(cmp.Compare(s.Term, term), cmp.Compare(s.ID, id)) > 0
}

// ServeHTTP responds with the Status. The caller must limit the body of the request.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q request
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		http.Error(w, "decode the request: "+err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.status(r.Context(), q)) // The other site has gone.
}

// statusOf returns the part of a Status that follows from the cursor.
func statusOf(id string, m standby.Cursor, now time.Time) Status {
	status := Status{
		ID: id, Number: m.Number, Primary: m.IsPrimary(), Term: m.Site.Term, Drill: m.Site.Drill && m.Site.Phase != standby.TakingOver,
		Source: m.Primary, Phase: m.Site.Phase, Partner: m.Site.Partner, Resigned: m.Site.Resigned, Merged: m.Site.Merged,
		Followed: m.Site.Followed,
	}
	if m.Site.Phase != "" {
		status.PhaseAge = now.Sub(time.UnixMilli(m.Site.PhaseSince))
	}
	return status
}

func (s *Site) status(ctx context.Context, q request) Status {
	m := s.cursor()
	status := statusOf(s.opts.ClusterID(), m, s.opts.Clock.Now())
	if !s.opts.Follows && !status.Primary { // Its section was removed, so what it has recorded no longer applies.
		status = Status{ID: status.ID, Number: status.Number, Primary: true}
	}
	status.Name, status.Region, status.Instance = s.opts.Name, s.opts.Region, s.watcher.instance
	status.Finalized, status.Follows = true, s.opts.Follows
	v := s.watcher.view()
	for _, other := range v.sites {
		status.Reaches = append(status.Reaches, other.ID)
	}
	status.ReachesAll = len(v.sites) > 0 && v.err == nil && !v.pending

	_, hasLeader := s.opts.Peers.Leader()
	status.Leaderless = !hasLeader
	status.RulesStalled = s.writes() && s.opts.RulesStalled()
	retention := s.opts.Retention()
	status.RawRetention, status.Retention = retention.Samples, retention.Longest

	status.Silent, status.LastDeletion = s.watcher.settings().Silent, s.opts.Deletions.Last()
	if q.DeletedAfter != nil && s.opts.Sync(ctx) == nil {
		status.Deletions = &Deletions{}
		status.Deletions.List, status.Deletions.Through = s.opts.Deletions.Made(*q.DeletedAfter, maxSharedDeletions)
		status.Deletions.Forgotten = s.opts.Deletions.Forgotten()
	}
	if s.active() {
		status.Active, status.Series, status.Digests = true, s.opts.Active.Series(), s.opts.Active.Digests()
		status.FillsGaps, status.Apart = true, m.Site.Pair.Apart
		s.describeCoverage(&status, m)
	}
	if !s.writes() {
		status.Lag, status.Every = s.lag(m), s.watcher.settings().Every
	}

	if q.Details {
		profile := s.opts.Merger.Profile()
		status.Details = Details{
			Detailed: true, ReadOnly: s.ServesSuccessor() && s.readOnly(ctx), Fork: m.Site.Fork,
			Profile: profile, Revision: profile.Revision + m.Site.Merges, RemoteWrite: s.opts.RemoteWrite(),
		}
	}
	if q.Configuration {
		status.Configuration = s.opts.Configuration()
		others, _ := s.otherNodes(ctx) // A silent node is a problem of its own.
		status.PartlyFollows = slices.ContainsFunc(others, func(n nodeRole) bool { return n.Follows != s.opts.Follows })
	}
	return status
}

// readOnly reports whether no living node of this cluster runs as a primary.
func (s *Site) readOnly(ctx context.Context) bool {
	others, err := s.otherNodes(ctx)
	return err == nil && !s.writes() && !slices.ContainsFunc(others, func(n nodeRole) bool { return n.Writes })
}

// nodeRole is how a node was started: as a primary, and with barograph.follow.
type nodeRole struct {
	Writes  bool `json:"writes"`
	Follows bool `json:"follows"`
}

func (s *Site) otherNodes(ctx context.Context) ([]nodeRole, error) {
	ctx, cancel := context.WithTimeout(ctx, writesTimeout)
	defer cancel()
	return peers.GatherJSON[nodeRole](ctx, s.opts.Peers, writesMethod, struct{}{})
}
