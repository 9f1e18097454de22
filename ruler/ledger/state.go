package ledger

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
)

// State is the ledger.
type State struct {
	mu          sync.Mutex
	version     int // newest version committed
	groups      map[rules.Key]*Group
	lease       uint64
	edits       uint64
	digests     map[string]string
	alive       Alive
	outages     []Outage
	removed     []*RemovedGroup // in the order in which they left
	removedSize int
	size        int
	used        map[string]int // bytes of the groups with owners, by quota
	view        *View          // nil after a change
	changed     chan struct{}  // closed by the next change
	reshaped    chan struct{}  // closed by the next change of groups, texts or assignments
}

// New returns an empty ledger.
func New() *State {
	return &State{
		version: FirstVersion, groups: map[rules.Key]*Group{}, digests: map[string]string{}, used: map[string]int{},
		changed: make(chan struct{}), reshaped: make(chan struct{}),
	}
}

// View returns the current state, and a channel that is closed when it changes.
func (s *State) View() (*View, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		s.view = &View{
			Version: s.version,
			Groups:  slices.SortedFunc(maps.Values(s.groups), func(a, b *Group) int { return a.Key.Compare(b.Key) }),
			Lease:   s.lease, Digests: maps.Clone(s.digests), Alive: s.alive, Outages: s.outages,
			Removed: slices.Clone(s.removed),
		}
	}
	return s.view, s.changed
}

// Reads returns an error if this node can't read the command's version, though others may.
func (s *State) Reads(command []byte) error {
	var c struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(command, &c); err == nil && c.Version > version {
		return versionError(c.Version)
	}
	return nil // Apply rejects what no version can read.
}

// Apply implements consensus.State.
func (s *State) Apply(command []byte) []byte {
	var r Result
	c, err := decodeCommand(command)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.version = max(s.version, c.Version)
		switch {
		case c.Files != nil:
			err = s.files(c.Files)
		case c.Set != nil:
			err = s.set(c.Set)
			s.trimRemoved(c.Set.Owner)
		case c.Assign != nil:
			err = s.assign(c.Assign)
		case c.Carry != nil:
			err = s.carry(c.Carry)
		case c.Outage != nil:
			err = s.outage(*c.Outage)
		case c.Alive != nil:
			err = s.live(*c.Alive)
		case c.Settle != nil:
			s.settle(c.Settle)
		case c.StateTransfer != nil:
			err = s.transferState(c.StateTransfer)
		default:
			r.Verdicts = make([]Verdict, len(c.Evaluated))
			for i := range c.Evaluated {
				r.Verdicts[i] = s.evaluated(&c.Evaluated[i])
			}
		}
		s.makeRoom()
		s.touch(c.Files != nil || c.Set != nil || c.Assign != nil || c.Carry != nil)
	}
	if err != nil {
		r.Err = err.Error()
	}
	if errors.Is(err, ErrNotFound) {
		r.Err = notFound
	}
	return encode(r)
}

// Reshaped returns a channel that is closed by the next change of groups, texts or assignments. Evaluations, which are far more
// frequent, change none of these.
func (s *State) Reshaped() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reshaped
}

// touch invalidates the view and wakes those who wait for a change.
func (s *State) touch(reshaped bool) {
	s.view = nil
	if reshaped {
		close(s.reshaped)
		s.reshaped = make(chan struct{})
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// put replaces a group, or removes it if g is nil.
func (s *State) put(k rules.Key, g *Group) {
	if old := s.groups[k]; old != nil {
		s.charge(k.Owner, -old.bytes)
	}
	if g == nil {
		delete(s.groups, k)
		return
	}
	g.bytes = g.size()
	s.charge(k.Owner, g.bytes)
	s.groups[k] = g
}

func (s *State) assign(a *Assign) error {
	if a.Lease != s.lease+1 {
		return fmt.Errorf("lease %d does not follow lease %d", a.Lease, s.lease)
	}
	s.lease = a.Lease
	for _, o := range a.Nodes {
		for _, k := range o.Groups {
			if g := s.groups[k]; g != nil && g.Node != o.Node {
				next := *g
				next.Node, next.Lease = o.Node, a.Lease
				if next.Since == 0 {
					next.Since = a.At
				}
				s.put(k, &next)
			}
		}
	}
	return nil
}

func (s *State) evaluated(e *Evaluated) Verdict {
	k := rules.Key{Owner: e.Owner, Namespace: e.Namespace, Name: e.Name}
	g := s.groups[k]
	switch {
	case g == nil:
		return Gone
	case g.Lease != e.Lease:
		return Replaced
	case g.Edit != e.Edit:
		return Edited
	case e.Backfilled != 0:
		next := *g
		next.Backfilled = e.Backfilled
		s.put(k, &next)
		return Done
	case e.At == g.At && g.Deferred != 0 && (e.Deferred == 0 || e.Deferred > g.Deferred):
		next := *g
		next.Deferred = e.Deferred
		s.put(k, &next)
		return Done
	case e.At == g.At, e.At < g.At && !e.Back:
		return Done
	}
	next := *g
	if e.Back {
		next.Since, next.Alerts = min(g.Since, e.At), alert.SetBack(g.Alerts, g.At, e.At)
	}
	next.At, next.Began, next.Seconds, next.Rules, next.Deferred = e.At, e.Began, e.Seconds, e.Rules, e.Deferred
	if next.Paused = e.Paused; !e.Paused {
		next.Restored = 0
	}
	cost := min(max(e.Cost, 0), maxSeconds)
	next.Cost = cost
	if g.At != 0 {
		const weight = 0.2 // of the new value in the moving average
		next.Cost = g.Cost + weight*(cost-g.Cost)
	}
	e.Clip()
	if g.Mode.IsGlobal() {
		e.noteResumed(g.Rules)
	}
	next.Alerts = e.alerts(next.Alerts)
	if !s.fits(&next) {
		if e.clip(shortText); !s.fits(&next) { // Its alerts have grown.
			return Full
		}
	}
	s.put(k, &next)
	return Taken
}

// noteResumed sets Report.Resumed, given the reports of the previous evaluation.
func (e *Evaluated) noteResumed(before []Report) {
	resumed := map[rules.ID]int64{}
	for _, r := range before {
		if r.Missing != "" {
			resumed[r.ID] = e.At
		} else if r.Resumed != 0 {
			resumed[r.ID] = min(r.Resumed, e.At) // The clock may have been set back.
		}
	}
	for i := range e.Rules {
		if r := &e.Rules[i]; r.Missing == "" {
			r.Resumed = resumed[r.ID]
		}
	}
}

// alerts returns the alerts after the evaluation. Those of removed rules are dropped.
func (e *Evaluated) alerts(before map[rules.ID][]*alert.Alert) map[rules.ID][]*alert.Alert {
	after := make(map[rules.ID][]*alert.Alert, len(before))
	for _, r := range e.Rules {
		if alerts := before[r.ID]; len(alerts) > 0 {
			after[r.ID] = alerts
		}
	}
	for i := range e.Alerts {
		c := &e.Alerts[i]
		if after[c.Rule] = c.with(after[c.Rule]); len(after[c.Rule]) == 0 {
			delete(after, c.Rule)
		}
	}
	return after
}

// snapshot is the encoded form of the state.
type snapshot struct {
	Version int               `json:"version"`
	Lease   uint64            `json:"lease"`
	Edits   uint64            `json:"edits"`
	Digests map[string]string `json:"digests,omitempty"`
	Groups  []Record          `json:"groups,omitempty"`

	// Since version 2.
	Alive   Alive           `json:"alive,omitzero"`
	Outages []Outage        `json:"outages,omitempty"`
	Removed []removedRecord `json:"left,omitempty"`
}

// Record is the encoded form of a Group.
type Record struct {
	Source
	Origin  Origin   `json:"origin"`
	Edit    uint64   `json:"edit"`
	Node    string   `json:"owner,omitempty"`
	Lease   uint64   `json:"lease,omitempty"`
	Since   int64    `json:"since,omitempty"`
	At      int64    `json:"at,omitempty"`
	Began   int64    `json:"began,omitempty"`
	Seconds float64  `json:"seconds,omitempty"`
	Cost    float64  `json:"cost,omitempty"`
	Rules   []Report `json:"rules,omitempty"`
	Alerts  []Change `json:"alerts,omitempty"`

	// Restored needs no newer version. A node that ignores it only lets the `for` of the group's alerts begin again.
	Restored int64 `json:"restored,omitempty"`
	// Deferred needs none either.
	Deferred int64 `json:"deferred,omitempty"`
	// Nor does Backfilled. A node that ignores it backfills its groups in any order.
	Backfilled int64 `json:"made_up,omitempty"`

	// Since version 3.
	Paused bool `json:"paused,omitempty"`
}

// Record returns the encoded form of the group.
func (g *Group) Record() *Record {
	r := &Record{
		Source: g.Source(), Origin: g.Origin, Edit: g.Edit,
		Node: g.Node, Lease: g.Lease, Since: g.Since, At: g.At, Began: g.Began, Seconds: g.Seconds, Cost: g.Cost, Rules: g.Rules,
		Restored: g.Restored, Deferred: g.Deferred, Backfilled: g.Backfilled, Paused: g.Paused,
	}
	for id, alerts := range g.Alerts {
		c, _ := Changes(nil, alerts)
		c.Rule = id
		r.Alerts = append(r.Alerts, c)
	}
	slices.SortFunc(r.Alerts, func(a, b Change) int { return cmp.Compare(a.Rule, b.Rule) })
	return r
}

func (r *Record) group() *Group {
	g := &Group{
		Key: r.Key(), Origin: r.Origin, YAML: r.YAML, Mode: r.Mode, Edit: r.Edit,
		Node: r.Node, Lease: r.Lease, Since: r.Since, At: r.At, Began: r.Began, Seconds: r.Seconds, Cost: r.Cost, Rules: r.Rules,
		Restored: r.Restored, Deferred: r.Deferred, Backfilled: r.Backfilled, Paused: r.Paused, Alerts: map[rules.ID][]*alert.Alert{},
	}
	for i := range r.Alerts {
		g.Alerts[r.Alerts[i].Rule] = r.Alerts[i].with(nil)
	}
	return g
}

// Snapshot implements consensus.State.
func (s *State) Snapshot() ([]byte, error) {
	view, _ := s.View()
	s.mu.Lock()
	edits, written := s.edits, s.version
	s.mu.Unlock()
	out := snapshot{Version: written, Lease: view.Lease, Edits: edits, Digests: view.Digests, Alive: view.Alive, Outages: view.Outages}
	for _, g := range view.Groups {
		out.Groups = append(out.Groups, *g.Record())
	}
	for _, l := range view.Removed {
		out.Removed = append(out.Removed, removedRecord{Record: *l.Record(), Marked: l.Marked})
	}
	return encode(out), nil
}

// Restore implements consensus.State.
func (s *State) Restore(data []byte) error {
	in := snapshot{Version: FirstVersion}
	if len(data) > 0 {
		if err := json.Unmarshal(data, &in); err != nil {
			return err
		}
	}
	if in.Version < FirstVersion || in.Version > version {
		return fmt.Errorf("snapshot has version %d; this node reads versions %d to %d", in.Version, FirstVersion, version)
	}
	fresh := New()
	fresh.version, fresh.lease, fresh.edits = in.Version, in.Lease, in.Edits
	if in.Version > FirstVersion {
		fresh.alive, fresh.outages = in.Alive, in.Outages
		for _, r := range in.Removed {
			g := r.group()
			g.bytes = g.size()
			fresh.removedSize += g.bytes
			fresh.removed = append(fresh.removed, &RemovedGroup{Group: g, Marked: r.Marked})
		}
	}
	maps.Copy(fresh.digests, in.Digests)
	for _, r := range in.Groups {
		if (r.Owner != "" || r.Mode.IsGlobal()) && in.Version < OwnersVersion {
			return fmt.Errorf("snapshot has version %d, but needs version %d", in.Version, OwnersVersion)
		}
		if err := r.checkMode(); err != nil {
			return err
		}
		g := r.group()
		fresh.put(g.Key, g)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version, s.groups, s.lease, s.edits, s.digests, s.size = fresh.version, fresh.groups, fresh.lease, fresh.edits, fresh.digests, fresh.size
	s.alive, s.outages, s.removed, s.removedSize, s.used = fresh.alive, fresh.outages, fresh.removed, fresh.removedSize, fresh.used
	s.touch(true)
	return nil
}
