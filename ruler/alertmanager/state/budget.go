package state

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/common/model"
)

// The budgets, in bytes. The size of a record is an upper limit of its size in a snapshot.
const (
	PostedBytes   = 16 << 20
	OwnBytes      = 8 << 20
	SilenceBytes  = 6 << 20
	LogBytes      = 6 << 20
	HistoryBytes  = 2 << 20
	ResolvedBytes = 4 << 20
)

// The size of a record without its texts and sets.
const (
	alertBytes, silenceBytes, entryBytes, notificationBytes = 256, 288, 128, 192
	// sharedBytes is what an entry of an active site adds to that.
	sharedBytes = 48
	// labelBytes and matcherBytes are the same for their elements.
	labelBytes, matcherBytes = 6, 32
	hashBytes                = 11
)

// textSize returns an upper limit of the size of a valid UTF-8 text in JSON.
func textSize[T ~string](text T) int {
	n := len(text)
	for _, r := range string(text) {
		switch {
		case r == '"' || r == '\\' || r == '\n':
			n++
		case r < ' ' || r == '\u2028' || r == '\u2029':
			n += 5
		}
	}
	return n
}

func labelsSize(ls model.LabelSet) (n int) {
	for name, value := range ls {
		n += labelBytes + textSize(name) + textSize(value)
	}
	return n
}

// Size returns what the alert takes of its budget. It does not change when the alert is resolved.
func (a *Alert) Size() int {
	return alertBytes + textSize(a.Owner) + textSize(a.Rule) + labelsSize(a.Labels) + labelsSize(a.Before) +
		labelsSize(a.Annotations) + textSize(a.GeneratorURL)
}

// Size returns what the silence takes of its budget.
func (s *Silence) Size() int { return s.textSize() + min(s.patternSize(), SilenceBytes) }

func (s *Silence) patternSize() int { return min(max(s.RegexBytes, 0), PatternBytes) }

func (s *Silence) textSize() int {
	n := silenceBytes + textSize(s.ID) + textSize(s.Owner) + textSize(s.CreatedBy) + textSize(s.Comment) + labelsSize(s.Annotations)
	for _, m := range s.Matchers {
		n += matcherBytes + textSize(m.Name) + textSize(m.Value)
	}
	return n
}

// Size returns what the entry takes of its budget.
func (e *Entry) Size() int {
	size := entryBytes + hashBytes*(len(e.Firing)+len(e.Uncertain)) + len(e.Data)*4/3
	if e.SharedWith != 0 {
		size += sharedBytes + hashBytes*len(e.Shared)
	}
	return size
}

// Size returns what the notification takes of its budget.
func (n *Notification) Size() int {
	return notificationBytes + textSize(n.Receiver) + textSize(n.Integration) + labelsSize(n.GroupLabels) + textSize(n.Err) +
		hashBytes*(len(n.Firing)+len(n.Resolved))
}

func (a *Alert) owner() string   { return a.Owner }
func (s *Silence) owner() string { return s.Owner }
func (*Entry) owner() string     { return "" }

type record interface {
	comparable
	Size() int
	owner() string
}

// usage is what records take of a budget. One owner may use a quarter of it, and all owners together three quarters, so that they
// can't crowd out each other or the users without a scope.
type usage struct {
	what   string // in errors
	budget int
	used   int
	owned  int
	shares map[string]int
}

func newUsage(what string, budget int) usage {
	return usage{what: what, budget: budget, shares: map[string]int{}}
}

// table has the records of one kind, within their budget.
type table[K Hash | string, R record] struct {
	usage
	rows map[K]R
	// track is called with 1 for each record that is added, and with -1 for each that is removed.
	track func(r R, sign int)
	// shared is set while a reader has rows, which must then be copied before a change.
	shared bool
}

func newTable[K Hash | string, R record](what string, budget int) table[K, R] {
	return table[K, R]{usage: newUsage(what, budget), rows: map[K]R{}, track: func(R, int) {}}
}

// read returns the rows, which never change afterwards.
func (t *table[K, R]) read() map[K]R {
	t.shared = true
	return t.rows
}

// sorted returns the rows in the order of their keys.
func (t *table[K, R]) sorted() []R {
	var rows []R
	for _, k := range slices.Sorted(maps.Keys(t.rows)) {
		rows = append(rows, t.rows[k])
	}
	return rows
}

// room returns an error unless an owner may use more bytes.
func (u *usage) room(owner string, bytes int) error {
	switch {
	case bytes <= 0:
	case u.exceedsShare(owner, bytes):
		return fmt.Errorf("the %s of %q would exceed the limit of %d KiB for each owner", u.what, owner, u.budget/4>>10)
	case owner != "" && u.owned+bytes > u.budget/4*3:
		return fmt.Errorf("the %s of all users with a scope would exceed their limit of %d KiB", u.what, u.budget/4*3>>10)
	case u.used+bytes > u.budget:
		return fmt.Errorf("all %s together would exceed the limit of %d KiB", u.what, u.budget>>10)
	}
	return nil
}

// exceedsShare reports whether more bytes would exceed the limit of one owner.
func (u *usage) exceedsShare(owner string, bytes int) bool {
	return owner != "" && u.shares[owner]+bytes > u.budget/4
}

// growth returns how many more bytes a record takes than the one that it would replace.
func (t *table[K, R]) growth(k K, r R) int {
	if old, ok := t.rows[k]; ok && old.owner() == r.owner() {
		return r.Size() - old.Size()
	}
	return r.Size()
}

// put adds or replaces a record if it fits.
func (t *table[K, R]) put(k K, r R) error {
	err := t.room(r.owner(), t.growth(k, r))
	if err == nil {
		t.set(k, r)
	}
	return err
}

// set adds or replaces a record regardless of the budget.
func (t *table[K, R]) set(k K, r R) {
	t.remove(k)
	t.unshare()
	t.rows[k] = r
	t.charge(r.owner(), r.Size())
	t.track(r, 1)
}

func (t *table[K, R]) remove(k K) {
	if old, ok := t.rows[k]; ok {
		t.unshare()
		delete(t.rows, k)
		t.charge(old.owner(), -old.Size())
		t.track(old, -1)
	}
}

func (t *table[K, R]) unshare() {
	if t.shared {
		t.rows, t.shared = maps.Clone(t.rows), false
	}
}

func (u *usage) charge(owner string, bytes int) {
	u.used += bytes
	if owner == "" {
		return
	}
	u.owned += bytes
	if u.shares[owner] += bytes; u.shares[owner] == 0 {
		delete(u.shares, owner)
	}
}
