package regions

import (
	"net/http"
	"strconv"
	"strings"
)

// Two clusters may answer as the same region: the region and its copy, or a copy that was promoted and the region that it replaced.
// Each says in a header of its answers what it is, so that the right one is asked.

// role is what a cluster says about itself.
type role struct {
	copy     bool  // It is a copy of the region.
	promoted int64 // when it became the region, in ms, if it was a copy before
	active   bool  // It receives all samples itself, so as a copy it lacks none.
}

const (
	roleHeader   = "Barograph-Role"
	roleCopy     = "copy"
	rolePromoted = "promoted="
	// activeHeader marks an active site.
	activeHeader = "Barograph-Active"
)

func (o *Options) role() role {
	r, promoted := role{copy: o.Until != nil, active: o.Active != nil}, o.Promoted
	if r.active {
		promoted, r.copy = o.Active()
	}
	if !promoted.IsZero() {
		r.promoted = promoted.UnixMilli()
	}
	return r
}

// addTo sets the headers of a response.
func (r role) addTo(h http.Header) {
	h.Set(roleHeader, r.String())
	if r.active {
		h.Set(activeHeader, "true")
	}
}

// roleIn reads the headers of a response.
func roleIn(h http.Header) *role {
	r := parseRole(h.Get(roleHeader))
	r.active = h.Get(activeHeader) != ""
	return r
}

// isActive reports whether the cluster was one of two active sites when it last responded.
func (g *region) isActive() bool {
	r := g.role.Load()
	return r != nil && r.active
}

// String returns the text for the header, which is empty for a region that never was a copy.
func (r role) String() string {
	switch {
	case r.copy:
		return roleCopy
	case r.promoted != 0:
		return rolePromoted + strconv.FormatInt(r.promoted, 10)
	}
	return ""
}

// parseRole reads the text of a header. Releases that don't know it, and texts of later ones, are regions.
func parseRole(text string) *role {
	at, _ := strings.CutPrefix(text, rolePromoted)
	promoted, _ := strconv.ParseInt(at, 10, 64)
	return &role{copy: text == roleCopy, promoted: promoted}
}

// inOrder returns the cluster to be asked, and the one that is asked if it does not respond: nil if there is no other.
func (g *region) inOrder() (first, second *region) {
	if g.copy == nil {
		return g, nil
	}
	usual, other := g.role.Load(), g.copy.role.Load()
	switch {
	case other == nil || other.copy:
	case usual == nil && other.promoted > 0, usual != nil && (usual.copy || other.promoted > usual.promoted):
		return g.copy, g
	}
	return g, g.copy
}

// contested reports whether two clusters respond and claim to be the region.
func (g *region) contested() bool {
	if g.copy == nil || g.outage.Load() != nil || g.copy.outage.Load() != nil {
		return false
	}
	usual, other := g.role.Load(), g.copy.role.Load()
	return usual != nil && other != nil && !usual.copy && !other.copy && !(usual.active && other.active)
}
