package deletions

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
)

const (
	// Name is the name of the state.
	Name = "deletions"

	version = 1
	// MaxPending limits the number of deletions that some node has not carried out yet.
	MaxPending = 1000
	// MaxBytes limits their total size.
	MaxBytes = 4 << 20
)

// Deletion is a deletion that all nodes carry out.
type Deletion struct {
	// Number is the deletion's place in the list. The first deletion has number 1.
	Number uint64 `json:"number,omitempty"`
	// Mint and Maxt are inclusive, in milliseconds.
	Mint int64 `json:"mint"`
	Maxt int64 `json:"maxt"`
	// What selects the samples to delete. If it is empty, nodes free the space of samples that were deleted before.
	What json.RawMessage `json:"what,omitempty"`
}

// Everything stands for a deletion that other nodes know and this node does not know yet.
func Everything(number uint64) Deletion {
	return Deletion{Number: number, Mint: math.MinInt64, Maxt: math.MaxInt64, What: json.RawMessage("{}")}
}

// State is the list of deletions.
type State struct {
	mu struct {
		sync.Mutex
		data
		changed chan struct{} // closed by the next change
	}
}

// data is the State in its snapshots.
type data struct {
	Version int `json:"version"`
	// Forgotten is the number of the last deletion that was removed from the list, since all nodes have carried it out.
	Forgotten uint64     `json:"forgotten"`
	Pending   []Deletion `json:"pending,omitempty"` // without gaps, starting with Forgotten+1
}

// NewState returns a State without deletions.
func NewState() *State {
	s := &State{}
	s.mu.Version, s.mu.changed = version, make(chan struct{})
	return s
}

// Pending returns the deletions that some nodes may not have carried out yet, the number of the last one that was
// removed from the list, and a channel that is closed when the list changes.
func (s *State) Pending() (pending []Deletion, forgotten uint64, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.Pending, s.mu.Forgotten, s.mu.changed
}

// ContinueAfter makes a list that was reset number its deletions after one that nodes have carried out. They would skip lower numbers.
func (s *State) ContinueAfter(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.Forgotten = number
}

// command has either Add or Forget.
type command struct {
	Version int       `json:"version"`
	Add     *Deletion `json:"add,omitempty"`
	Forget  uint64    `json:"forget,omitempty"`
}

type result struct {
	Number  uint64 `json:"number,omitempty"`
	Refused string `json:"refused,omitempty"`
}

// Add returns the command that adds a deletion to the list. Apply sets its number.
func Add(d Deletion) ([]byte, error) { return json.Marshal(command{Version: version, Add: &d}) }

// Forget returns the command that removes deletions up to a number from the list, since all nodes have carried them
// out.
func Forget(number uint64) ([]byte, error) {
	return json.Marshal(command{Version: version, Forget: number})
}

// Number returns the number of the deletion from the result of a command.
func Number(answer []byte) (uint64, error) {
	var r result
	if err := json.Unmarshal(answer, &r); err != nil {
		return 0, fmt.Errorf("decode the result of a deletion: %w", err)
	}
	if r.Refused != "" {
		return 0, errors.New(r.Refused)
	}
	return r.Number, nil
}

// Reads returns an error for a command of a later version.
func (s *State) Reads(b []byte) error {
	var c command
	if err := json.Unmarshal(b, &c); err == nil && c.Version > version {
		return fmt.Errorf("deletions have version %d, but this node supports %d", c.Version, version)
	}
	return nil // Apply rejects commands that no version can read.
}

// Apply implements consensus.State.
func (s *State) Apply(b []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer, err := json.Marshal(s.mu.apply(b))
	if err != nil {
		panic(err) // A result has only fields that JSON can encode.
	}
	s.changeLocked()
	return answer
}

func (s *State) changeLocked() {
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
}

func (d *data) apply(b []byte) result {
	var c command
	switch err := json.Unmarshal(b, &c); {
	case err != nil:
		return result{Refused: "a deletion that can't be read: " + err.Error()}
	case c.Add != nil:
		return d.add(*c.Add)
	}
	if last := d.Forgotten + uint64(len(d.Pending)); c.Forget > d.Forgotten && c.Forget <= last {
		d.Pending = slices.Clone(d.Pending[c.Forget-d.Forgotten:])
		d.Forgotten = c.Forget
	}
	return result{Number: d.Forgotten}
}

// sizeOf returns what counts against MaxBytes.
func sizeOf(list []Deletion) (bytes int) {
	for _, d := range list {
		bytes += len(d.What)
	}
	return bytes
}

func (d *data) add(one Deletion) result {
	bytes := sizeOf(d.Pending) + len(one.What)
	if len(d.Pending) >= MaxPending || bytes > MaxBytes {
		return result{Refused: fmt.Sprintf(
			"there are %d deletions that not all nodes have carried out: remove nodes that are gone for good", len(d.Pending))}
	}
	one.Number = d.Forgotten + uint64(len(d.Pending)) + 1
	d.Pending = append(slices.Clip(d.Pending), one) // Callers of Pending may still use the old list.
	return result{Number: one.Number}
}

// Snapshot implements consensus.State.
func (s *State) Snapshot() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return json.Marshal(s.mu.data)
}

// Restore implements consensus.State.
func (s *State) Restore(snapshot []byte) error {
	d := data{Version: version}
	if len(snapshot) > 0 {
		if err := json.Unmarshal(snapshot, &d); err != nil {
			return fmt.Errorf("read deletions: %w", err)
		}
	}
	if d.Version != version {
		return fmt.Errorf("deletions have version %d, but this node supports %d", d.Version, version)
	}
	for i, p := range d.Pending {
		if p.Number != d.Forgotten+uint64(i)+1 {
			return fmt.Errorf("read deletions: found number %d instead of %d", p.Number, d.Forgotten+uint64(i)+1)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.data = d
	s.changeLocked()
	return nil
}
