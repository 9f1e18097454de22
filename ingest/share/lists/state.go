package lists

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/storage/base/fields"
)

const (
	// StateName is the name of the State in the replicated state of a cluster.
	StateName = "pushed"
	// MaxBytes limits the total size of all groups and their lists for commands of the first version. It must never change, since
	// all nodes must apply a command alike.
	MaxBytes = 16 << 20
	// RaisedMaxBytes is the same for commands of the second version.
	RaisedMaxBytes = 32 << 20

	version = 1
	// raisedVersion is only for commands, which differ from those of the first version in nothing but their limit.
	raisedVersion = 2
	// comparingVersion is for commands with the raised limit, whose entries are followed by their conditions.
	comparingVersion = 3
	// overhead is added for each group, for its memory besides the bytes.
	overhead = 16
	// smallest is the minimum size of a group in a command or snapshot.
	smallest = 2
)

// status is the result for a list.
type status byte

const (
	taken   status = iota
	full           // there is no room for it
	bad            // the whole command is invalid
	changed        // its condition does not hold
)

var errFormat = errors.New("series lists of pushed groups are corrupt")

// State has the lists of all groups. It implements consensus.State.
type State struct {
	mu struct {
		sync.RWMutex
		lists   map[string][]byte // The lists are immutable.
		bytes   int
		changes uint64
		// barriers are closed when a command removes their group. See Lists.CatchUp.
		barriers map[string]chan struct{}
		observe  func(group string, had, has bool)
	}
}

// NewState returns a State without groups.
func NewState() *State {
	s := &State{}
	s.mu.lists, s.mu.barriers = map[string][]byte{}, map[string]chan struct{}{}
	s.mu.observe = func(string, bool, bool) {}
	return s
}

// Observe calls a function for each list that exists, and then for each change. had and has say whether the group had a list before,
// and has one now. The function must not use the State.
func (s *State) Observe(observe func(group string, had, has bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.observe = observe
	for group := range s.mu.lists {
		observe(group, false, true)
	}
}

// Get returns the list of a group, nil if there is none. It is read-only.
func (s *State) Get(group string) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.lists[group]
}

// All yields the groups and their lists, which are read-only.
func (s *State) All() iter.Seq2[string, []byte] {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return maps.All(maps.Clone(s.mu.lists))
}

// Size returns the number of groups, their total size, and the number of changes so far.
func (s *State) Size() (groups, bytes int, changes uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.mu.lists), s.mu.bytes, s.mu.changes
}

// entry is a group and its list; an empty list removes the group.
type entry struct {
	group string
	list  []byte
}

func sizeOf(group string, list []byte) int { return len(group) + len(list) + overhead }

// appendEntries encodes a command or a snapshot.
func appendEntries(b []byte, version byte, n int, entries iter.Seq[entry]) []byte {
	b = binary.AppendUvarint(append(b, version), uint64(n))
	for e := range entries {
		b = fields.AppendText(fields.AppendText(b, e.group), e.list)
	}
	return b
}

// A condition makes an entry apply only if the group has the list that its writer knows.
type condition struct {
	set      bool
	checksum uint64
}

// Checksum identifies a list. That of a group without one is 0.
func Checksum(list []byte) uint64 {
	if len(list) == 0 {
		return 0
	}
	return xxhash.Sum64(list)
}

// holds reports whether an entry may replace a list. A command that was proposed twice finds its own result.
func (c condition) holds(old []byte, e entry) bool {
	return !c.set || Checksum(old) == c.checksum || bytes.Equal(old, e.list)
}

func (c condition) append(b []byte) []byte {
	if !c.set {
		return append(b, 0)
	}
	return binary.AppendUvarint(append(b, 1), c.checksum)
}

// decodeEntries decodes a snapshot, or a command without conditions. The entries refer to b.
func decodeEntries(b []byte, version byte) ([]entry, error) {
	r := fields.Of(b, errFormat)
	entries := readEntries(&r, version)
	return entries, r.End()
}

func readEntries(r *fields.Reader, version byte) (entries []entry) {
	r.Version(version)
	for range r.Count(smallest) {
		e := entry{string(r.Text()), r.Text()}
		if e.group == "" {
			r.Invalid()
		}
		if r.Err() != nil {
			break
		}
		entries = append(entries, e)
	}
	return entries
}

// decodedCommand has a condition for each entry.
type decodedCommand struct {
	entries    []entry
	conditions []condition
	maxBytes   int // the limit that applies to the entries
}

func decodeCommand(command []byte) (decodedCommand, error) {
	c, commandVersion := decodedCommand{maxBytes: MaxBytes}, byte(version)
	if len(command) > 0 && (command[0] == raisedVersion || command[0] == comparingVersion) {
		c.maxBytes, commandVersion = RaisedMaxBytes, command[0]
	}
	r := fields.Of(command, errFormat)
	c.entries = readEntries(&r, commandVersion)

	c.conditions = make([]condition, len(c.entries))
	if commandVersion == comparingVersion {
		for i := range c.conditions {
			if r.UpTo(1) == 1 {
				c.conditions[i] = condition{set: true, checksum: r.Uvarint()}
			}
		}
	}
	return c, r.End()
}

// Reads implements consensus.State: it returns an error for commands of newer versions.
func (s *State) Reads(command []byte) error {
	if _, err := decodeCommand(command); errors.Is(err, fields.ErrVersion) {
		return err
	}
	return nil
}

// Apply replaces lists, and returns the result for each.
func (s *State) Apply(command []byte) []byte {
	c, err := decodeCommand(command)
	if err != nil {
		return []byte{version, byte(bad)}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	answer := []byte{version}
	for i, e := range c.entries {
		result := changed
		if c.conditions[i].holds(s.mu.lists[e.group], e) {
			result = s.putLocked(e, c.maxBytes)
		}
		answer = append(answer, byte(result))
		if reached := s.mu.barriers[e.group]; reached != nil {
			close(reached)
			delete(s.mu.barriers, e.group)
		}
	}
	return answer
}

func (s *State) putLocked(e entry, maxBytes int) status {
	old, known := s.mu.lists[e.group]
	if !known && len(e.list) == 0 {
		return taken
	}
	grows := 0
	if known {
		grows -= sizeOf(e.group, old)
	}
	if len(e.list) > 0 {
		grows += sizeOf(e.group, e.list)
	}
	if grows > 0 && s.mu.bytes+grows > maxBytes {
		return full
	}
	s.mu.bytes += grows
	s.mu.changes++
	s.mu.observe(e.group, known, len(e.list) > 0)
	if len(e.list) == 0 {
		delete(s.mu.lists, e.group)
	} else {
		s.mu.lists[e.group] = slices.Clone(e.list)
	}
	return taken
}

// Snapshot returns the encoded state; it is empty without groups.
func (s *State) Snapshot() ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.mu.lists) == 0 {
		return nil, nil
	}
	return appendEntries(make([]byte, 0, s.mu.bytes+16), version, len(s.mu.lists), func(yield func(entry) bool) {
		for _, group := range slices.Sorted(maps.Keys(s.mu.lists)) {
			if !yield(entry{group, s.mu.lists[group]}) {
				return
			}
		}
	}), nil
}

// Restore replaces the state by a snapshot.
func (s *State) Restore(snapshot []byte) error {
	lists, bytes := map[string][]byte{}, 0
	if len(snapshot) > 0 {
		entries, err := decodeEntries(snapshot, version)
		if err != nil {
			return fmt.Errorf("restore: %w", err)
		}
		last := ""
		for _, e := range entries {
			if e.group <= last || len(e.list) == 0 {
				return fmt.Errorf("restore: %w: group %q", errFormat, e.group)
			}
			last = e.group
			lists[e.group] = slices.Clone(e.list)
			bytes += sizeOf(e.group, e.list)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for group := range lists {
		s.mu.observe(group, false, true)
	}
	for group := range s.mu.lists {
		s.mu.observe(group, true, false)
	}
	s.mu.lists, s.mu.bytes = lists, bytes
	s.mu.changes++
	return nil
}
