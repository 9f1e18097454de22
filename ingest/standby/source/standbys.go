package source

import (
	"cmp"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// standbyHeader describes the standby that sends a request, in the syntax of a URL's query.
	standbyHeader = "Barograph-Standby"
	// forgetStandbyAfter is how long a standby is listed after its last request.
	forgetStandbyAfter = 24 * time.Hour
	// maxStandbys is how many standbys a node remembers. Another one replaces the one that was seen least recently.
	maxStandbys = 64
	// maxNameBytes is the length to which IDs and names are cut.
	maxNameBytes = 128
)

// Standby is a standby of the region, as it described itself in its last request.
type Standby struct {
	// ID is that of its cluster, and Name the name of its cluster or only node. If it has sent neither, both are its host.
	ID   string `json:"id"`
	Name string `json:"name"`
	// Until is the time up to which it has the newest samples; zero if that is unknown.
	Until time.Time `json:"until,omitzero"`
	// BacklogSeconds is the total length of the older time ranges that it still has to read.
	BacklogSeconds int64 `json:"backlogSeconds"`
	// TakesDeltas says that all its nodes know deltas and packed start timestamps, without which it is refused.
	TakesDeltas bool `json:"takesDeltas,omitempty"`
	// Active is set for the other one of two active sites, which is not listed, and gets pushed groups only with WantsPushed.
	Active      bool `json:"-"`
	WantsPushed bool `json:"-"`
	// LastSeen is set by the region.
	LastSeen time.Time `json:"lastSeen"`
}

// Header returns the header with which a standby describes itself.
func (s Standby) Header() http.Header {
	v := url.Values{"id": {s.ID}, "name": {s.Name}, "deltas": {"true"}, "backlog": {strconv.FormatInt(s.BacklogSeconds, 10)}}
	if s.Active {
		v.Set("active", "true")
	}
	if s.WantsPushed {
		v.Set("pushed", "true")
	}
	if !s.Until.IsZero() {
		v.Set("until", s.Until.UTC().Format(time.RFC3339Nano))
	}
	return http.Header{standbyHeader: {v.Encode()}}
}

// standbyOf reads the header of a request from a host. Invalid fields count as missing, since replication does not need them.
func standbyOf(h http.Header, host string) Standby {
	v, _ := url.ParseQuery(h.Get(standbyHeader))
	text := func(key string) string {
		s := cmp.Or(v.Get(key), host)
		return strings.Clone(strings.ToValidUTF8(excerpt.Head(s, maxNameBytes, ""), "?"))
	}
	s := Standby{ID: text("id"), Name: text("name"), TakesDeltas: v.Get("deltas") == "true", Active: v.Get("active") == "true"}
	s.WantsPushed = v.Get("pushed") == "true"
	if until, err := time.Parse(time.RFC3339, v.Get("until")); err == nil && until.Unix() > 0 && until.UTC().Year() <= 9999 { // JSON has no later times.
		s.Until = until.UTC()
	}
	if backlog, err := strconv.ParseInt(v.Get("backlog"), 10, 64); err == nil {
		s.BacklogSeconds = max(backlog, 0)
	}
	return s
}

// standbys are those that have read from this node.
type standbys struct {
	mu   sync.Mutex
	byID map[string]Standby
}

// record returns the standby that sends a request.
func (l *standbys) record(r *http.Request) Standby {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		host = r.RemoteAddr
	}
	s := standbyOf(r.Header, host)
	s.LastSeen = time.Now().UTC()

	l.mu.Lock()
	defer l.mu.Unlock()
	if s.Active {
		delete(l.byID, s.ID) // It may have been a standby before.
		return s
	}
	if l.byID == nil {
		l.byID = map[string]Standby{}
	}
	if _, known := l.byID[s.ID]; !known {
		delete(l.byID, host) // It may have just been upgraded.
		if len(l.byID) >= maxStandbys {
			delete(l.byID, slices.MinFunc(slices.Collect(maps.Values(l.byID)), func(a, b Standby) int { return a.LastSeen.Compare(b.LastSeen) }).ID)
		}
	}
	l.byID[s.ID] = s
	return s
}

// Standbys returns the standbys that have recently read from this node, in no particular order.
func (s *Source) Standbys() []Standby {
	l := &s.standbys
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byID, func(_ string, s Standby) bool { return time.Since(s.LastSeen) > forgetStandbyAfter })
	return slices.Collect(maps.Values(l.byID))
}

// MergeStandbys returns the latest entry of each standby from the lists of several nodes, sorted by name. It reuses all.
func MergeStandbys(all []Standby) []Standby {
	slices.SortFunc(all, func(a, b Standby) int { return cmp.Or(cmp.Compare(a.ID, b.ID), b.LastSeen.Compare(a.LastSeen)) })
	all = slices.CompactFunc(all, func(a, b Standby) bool { return a.ID == b.ID })
	slices.SortStableFunc(all, func(a, b Standby) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
