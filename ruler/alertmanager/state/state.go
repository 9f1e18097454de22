package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// Name is that of the state in the Raft group.
const Name = "alertmanager"

// State implements consensus.State.
type State struct {
	mu struct {
		sync.Mutex
		contents
		changed chan struct{}
	}
}

// contents is what Restore replaces.
type contents struct {
	dispatcher  Dispatcher
	posted, own table[Hash, *Alert]
	silences    table[string, *Silence]
	log         table[Hash, *Entry]
	history     []*Notification     // the oldest first; its elements are never overwritten
	resolved    table[Hash, *Alert] // see keepResolved

	// guarded is set if the command that is being applied has guardedVersion.
	guarded bool
	// fair is set if the command that is being applied has fairVersion. The remaining fields are for such commands.
	fair                   bool
	postedNames, ownNames  nameUsage
	silenceTexts, patterns *usage
}

func newContents() contents {
	c := contents{
		posted: newTable[Hash, *Alert]("posted alerts", PostedBytes), own: newTable[Hash, *Alert]("copies of alerts", OwnBytes),
		silences: newTable[string, *Silence]("silences", SilenceBytes), log: newTable[Hash, *Entry]("entries of the notification log", LogBytes),
		resolved: newTable[Hash, *Alert]("resolved alerts", ResolvedBytes),
	}
	c.trackFairBudgets()
	return c
}

// New returns an empty state.
func New() *State {
	s := &State{}
	s.mu.contents, s.mu.changed = newContents(), make(chan struct{})
	return s
}

// View is the state at one moment.
type View struct {
	Dispatcher  Dispatcher
	Posted, Own map[Hash]*Alert // by ID
	Silences    map[string]*Silence
	Log         map[Hash]*Entry
	History     []*Notification // the oldest first
	// Resolved has recent alerts that have left Posted and Own. One that has fired again since is also there.
	Resolved map[Hash]*Alert
}

// View returns the current state, and a channel that is closed by the next command. A record that has not changed is the same
// pointer in the next view.
func (s *State) View() (View, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.mu.contents
	return View{
		Dispatcher: c.dispatcher, Posted: c.posted.read(), Own: c.own.read(), Silences: c.silences.read(), Log: c.log.read(),
		History: slices.Clip(c.history), Resolved: c.resolved.read(),
	}, s.mu.changed
}

// Dispatcher returns the current dispatcher. Unlike View, it does not make the next command copy a table.
func (s *State) Dispatcher() Dispatcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.dispatcher
}

// Watch is Dispatcher with the channel of View.
func (s *State) Watch() (Dispatcher, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.dispatcher, s.mu.changed
}

// Silence returns a silence, or nil. It is as cheap as Dispatcher.
func (s *State) Silence(id string) *Silence {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.silences.rows[id]
}

// PatternBytes returns the memory that the patterns of the silences take once they are compiled, if they end after a time.
func (s *State) PatternBytes(after int64) (bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, silence := range s.mu.silences.rows {
		if silence.EndsAt > after {
			bytes += silence.patternSize()
		}
	}
	return bytes
}

// Posted returns a posted alert, or nil. It is as cheap as Dispatcher.
func (s *State) Posted(id Hash) *Alert {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.posted.rows[id]
}

// Reads implements consensus.State.
func (*State) Reads(command []byte) error {
	var c struct {
		Version int `json:"version"`
	}
	if json.Unmarshal(command, &c) == nil && c.Version > guardedVersion {
		return versionError(c.Version)
	}
	return nil // Apply refuses what no version can read.
}

// Apply implements consensus.State.
func (s *State) Apply(command []byte) []byte {
	var r Result
	cmd, err := decodeCommand(command)
	if err != nil {
		r.refuse(Invalid, err)
		return encode(r)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.fair, s.mu.guarded = cmd.Version >= fairVersion, cmd.Version >= guardedVersion
	switch c := &s.mu.contents; {
	case cmd.SetSilence != nil:
		c.setSilence(cmd.SetSilence, cmd.Now, &r)
	case cmd.ExpireSilence != nil:
		if old := c.findSilence(*cmd.ExpireSilence, &r); old != nil {
			if old.EndsAt <= cmd.Now {
				r.Skipped = 1
			}
			c.endSilence(old, cmd.Now)
		}
	case cmd.Claim != nil:
		c.claim(cmd.Claim, &r)
	case cmd.Step != nil:
		c.step(cmd.Step, cmd.Now, &r)
	case cmd.Import != nil:
		c.importRecords(cmd.Import, &r)
	default:
		c.post(cmd.Post, cmd.Now, &r)
		c.renew(cmd.Renew, cmd.Now, &r)
	}
	s.notifyLocked()
	return encode(r)
}

func (s *State) notifyLocked() {
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
}

// snapshot is the encoding of the state.
type snapshot struct {
	Version    int             `json:"version"`
	Dispatcher Dispatcher      `json:"dispatcher"`
	Alerts     []*Alert        `json:"alerts,omitempty"`
	Silences   []*Silence      `json:"silences,omitempty"`
	Log        []*Entry        `json:"log,omitempty"`
	History    []*Notification `json:"history,omitempty"`
	Resolved   []*Alert        `json:"resolved,omitempty"`
}

// Snapshot implements consensus.State. It returns nothing for an empty state, which earlier releases can then do without.
func (s *State) Snapshot() ([]byte, error) {
	s.mu.Lock()
	c := &s.mu.contents
	all := snapshot{
		Version: version, Dispatcher: c.dispatcher, Alerts: append(c.posted.sorted(), c.own.sorted()...), Silences: c.silences.sorted(),
		Log: c.log.sorted(), History: c.history, Resolved: c.resolved.sorted(),
	}
	s.mu.Unlock()
	if all.Dispatcher.Term == 0 && len(all.Alerts)+len(all.Silences)+len(all.Log) == 0 {
		return nil, nil
	}
	return encode(all), nil
}

// Restore implements consensus.State.
func (s *State) Restore(b []byte) error {
	all := snapshot{Version: version}
	if len(b) > 0 {
		all.Version = 0
		if err := json.Unmarshal(b, &all); err != nil {
			return fmt.Errorf("decode the state of Alertmanager: %w", err)
		}
	}
	if all.Version != version {
		return versionError(all.Version)
	}
	hasNullAlert := slices.Contains(all.Alerts, nil) || slices.Contains(all.Resolved, nil)
	if hasNullAlert || slices.Contains(all.Silences, nil) || slices.Contains(all.Log, nil) || slices.Contains(all.History, nil) {
		return errors.New("decode the state of Alertmanager: a record is null")
	}
	c := newContents()
	c.dispatcher, c.history = all.Dispatcher, all.History
	for _, a := range all.Alerts {
		c.tableOf(a).set(a.ID(), a)
	}
	for _, a := range all.Resolved {
		c.resolved.set(a.ID(), a)
	}
	for _, silence := range all.Silences {
		c.silences.set(silence.ID, silence)
	}
	for _, e := range all.Log {
		c.log.set(e.Key, e)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.contents = c
	s.notifyLocked()
	return nil
}
