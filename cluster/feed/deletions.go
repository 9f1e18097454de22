package feed

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// DeletionsName is the name of Deletions in the replicated state of a cluster.
const DeletionsName = "deleted"

const (
	deletionsVersion = 1
	// KeepDeletions is how long a reader may be away and still learn of all deletions.
	KeepDeletions = 30 * 24 * time.Hour
	// maxDeletions is how many are kept at most.
	maxDeletions = 10_000
)

// Deletion is a deletion of samples by a user.
type Deletion struct {
	series.Span
	Matchers []*labels.Matcher
	// Replicated is set if a standby has repeated it for its primary. Only backups learn of it, when the site is promoted.
	Replicated bool
	// Mirrored is set if an active site has repeated it for the other one. All readers but that site learn of it.
	Mirrored bool
}

// Deletions are the recent deletions of a cluster, for its readers. It implements consensus.State.
type Deletions struct {
	mu   sync.Mutex
	list list
}

// list is the snapshot: see docs/internals/formats/follow.md.
type list struct {
	Version int `json:"version"`
	// Last is the number of the last deletion: they are numbered from 1 on.
	Last   uint64    `json:"last"`
	Recent []deleted `json:"recent"`
	// Recovered is when a recovery of the Raft group has last deleted groups or silences, in ms.
	Recovered int64 `json:"recovered,omitempty"`
}

// deleted is a command, and an entry of the list.
type deleted struct {
	Version    int                  `json:"version"`
	At         int64                `json:"at"`
	Mint       int64                `json:"mint"`
	Maxt       int64                `json:"maxt"`
	Matchers   []series.KeptMatcher `json:"matchers"`
	Replicated bool                 `json:"replicated,omitempty"`
	Mirrored   bool                 `json:"mirrored,omitempty"`
}

// Record returns the command that adds a deletion.
func Record(at time.Time, d Deletion) []byte {
	text, err := json.Marshal(deleted{deletionsVersion, at.UnixMilli(), d.Mint, d.Maxt, series.KeepMatchers(d.Matchers), d.Replicated, d.Mirrored})
	if err != nil {
		panic(err) // All of its types can be encoded.
	}
	return text
}

// Since returns the own deletions after the one with a number, as far as they are known, and the number of the last one.
func (s *Deletions) Since(number uint64) (recent []Deletion, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.list.Last - uint64(len(s.list.Recent)) // the number before that of the first one in the list
	for i, one := range s.list.Recent {
		if first+uint64(i) < number || one.Replicated {
			continue
		}
		if ms, err := series.RestoreMatchers(one.Matchers); err == nil { // Apply has checked them.
			recent = append(recent, Deletion{Mint: one.Mint, Maxt: one.Maxt, Matchers: ms})
		}
	}
	return recent, s.list.Last
}

// Forgotten describes the deletions that a list no longer has: their numbers are up to Through, and they were made before Before.
type Forgotten struct {
	Through uint64 `json:"through"`
	Before  int64  `json:"before"`
}

// Concerns reports whether a reader has missed some of them. It knows the deletions up to a number, and needs those since a time.
// The time tells that from a recovery, which skips numbers.
func (f Forgotten) Concerns(known uint64, since int64) bool {
	return known < f.Through && since < f.Before
}

// Forgotten returns which deletions were too old or too many to keep.
func (s *Deletions) Forgotten() Forgotten {
	s.mu.Lock()
	defer s.mu.Unlock()
	recent := s.list.Recent
	if len(recent) == 0 {
		return Forgotten{}
	}
	f := Forgotten{Through: s.list.Last - uint64(len(recent)), Before: recent[len(recent)-1].At - KeepDeletions.Milliseconds()}
	if len(recent) == maxDeletions {
		f.Before = recent[0].At + 1
	}
	return f
}

// ContinueAfter makes a list that was reset number its deletions after those that its readers may have seen.
func (s *Deletions) ContinueAfter(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = list{Version: deletionsVersion, Last: number, Recovered: s.list.Recovered}
}

// RecordRecovery notes that a recovery has emptied a state that standbys mirror. It must be called before the Raft group runs.
func (s *Deletions) RecordRecovery(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list.Version, s.list.Recovered = deletionsVersion, at.UnixMilli()
}

// Recovered returns the time of the last such recovery in ms, or 0.
func (s *Deletions) Recovered() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list.Recovered
}

// Last returns the number of the last deletion.
func (s *Deletions) Last() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list.Last
}

// All returns the deletions that are still known, the oldest first.
func (s *Deletions) All() []catalog.Deletion {
	all, _ := s.known(func(deleted) bool { return true })
	return all
}

// Own is All without the replicated ones.
func (s *Deletions) Own() []catalog.Deletion {
	own, _ := s.known(func(d deleted) bool { return !d.Replicated })
	return own
}

// Made returns up to limit of the deletions that users have made at this site after the one with a number. through is the number
// after which the next call continues.
func (s *Deletions) Made(after uint64, limit int) (made []catalog.Deletion, through uint64) {
	made, last := s.known(func(d deleted) bool { return !d.Replicated && !d.Mirrored })
	made = slices.DeleteFunc(made, func(d catalog.Deletion) bool { return d.Number <= after })
	if len(made) > limit {
		return made[:limit], made[limit-1].Number
	}
	return made, last
}

func (s *Deletions) known(wanted func(deleted) bool) (_ []catalog.Deletion, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	all := make([]catalog.Deletion, 0, len(s.list.Recent))
	for i, d := range s.list.Recent {
		if wanted(d) {
			number := s.list.Last - uint64(len(s.list.Recent)-1-i)
			all = append(all, catalog.Deletion{Number: number, At: d.At, Mint: d.Mint, Maxt: d.Maxt, Matchers: d.Matchers})
		}
	}
	return all, s.list.Last
}

// Reads implements consensus.State.
func (s *Deletions) Reads(command []byte) error {
	var c deleted
	if json.Unmarshal(command, &c) == nil && c.Version != deletionsVersion {
		return fmt.Errorf("list of deletions: %w %d", fields.ErrVersion, c.Version)
	}
	return nil
}

// Apply implements consensus.State: it adds a deletion, and forgets those that are too old.
func (s *Deletions) Apply(command []byte) []byte {
	var c deleted
	if err := json.Unmarshal(command, &c); err != nil {
		return []byte(err.Error())
	}
	if len(c.Matchers) == 0 || c.Mint > c.Maxt {
		return []byte("a deletion without matchers or times")
	}
	if _, err := series.RestoreMatchers(c.Matchers); err != nil {
		return []byte(err.Error())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list.Version = deletionsVersion
	s.list.Last++
	recent := append(s.list.Recent, c)
	for len(recent) > maxDeletions || c.At-recent[0].At > KeepDeletions.Milliseconds() { // Numbers follow from the place in the list.
		recent = recent[1:]
	}
	s.list.Recent = recent
	return nil
}

// Snapshot implements consensus.State.
func (s *Deletions) Snapshot() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.list.Last == 0 && s.list.Recovered == 0 {
		return nil, nil
	}
	return json.Marshal(s.list)
}

// Restore implements consensus.State.
func (s *Deletions) Restore(snapshot []byte) error {
	var l list
	if len(snapshot) > 0 {
		if err := json.Unmarshal(snapshot, &l); err != nil {
			return fmt.Errorf("list of deletions: %w", err)
		}
		if l.Version != deletionsVersion || l.Last < uint64(len(l.Recent)) {
			return fmt.Errorf("list of deletions: %w %d", fields.ErrVersion, l.Version)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = l
	return nil
}

// Correction says that a merge of two sites' histories has erased or changed samples of a time range, last at a time in ms.
type Correction struct {
	series.Span
	At int64 `json:"at"`
}
