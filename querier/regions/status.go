package regions

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/scope"
)

// Status describes another region, as this node sees it.
type Status struct {
	Name string `json:"name"`
	Link
	// Standby is nil if none is configured.
	Standby *Link `json:"standby,omitempty"`
}

// Link is the state of the connection to a region or to its standby.
type Link struct {
	// URLs are those of the configuration, without credentials.
	URLs []string `json:"urls"`
	// State is "up" or "down", or "unknown" until the first probe has ended.
	State string `json:"state"`
	// Active is set if it was one of two active sites when it last responded.
	Active bool `json:"active,omitempty"`
	// LatencySeconds is how long the last probe took. It is only set while the link is up.
	LatencySeconds float64 `json:"latencySeconds,omitempty"`
	// DownSince and LastError are only set while the link is down.
	DownSince time.Time `json:"downSince,omitzero"`
	LastError string    `json:"lastError,omitempty"`
}

// Status returns the other regions, sorted by name. The result is not nil.
func (r *Regions) Status() []Status {
	all := []Status{}
	for _, g := range r.known.Load().others {
		s := Status{Name: g.Name, Link: g.link()}
		if g.copy != nil {
			s.Standby = new(g.copy.link())
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Status) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (g *region) link() Link {
	l := Link{URLs: []string{}, State: "unknown", Active: g.isActive()}
	for _, text := range g.URLs {
		l.URLs = append(l.URLs, redact.Text(text))
	}
	if o := g.outage.Load(); o != nil {
		l.State, l.DownSince, l.LastError = "down", o.since.UTC(), o.why.Error()
	} else if latency := g.latency.Load(); latency != nil {
		l.State, l.LatencySeconds = "up", latency.Seconds()
	}
	return l
}

// Choices returns the names of the regions that a user with a scope may query: own, and then the others in order. It returns
// nil if there are no others, or if Request.Admit would reject the scope.
func Choices(own string, configured []string, label string, s *scope.Scope) []string {
	others := slices.DeleteFunc(slices.Sorted(slices.Values(configured)), func(name string) bool { return name == own })
	if len(others) == 0 || (&Request{label: label}).Admit(s) != nil {
		return nil
	}
	return slices.Insert(others, 0, own)
}
