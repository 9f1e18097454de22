package state

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// Hash is the start of a SHA-256 hash. Unlike with a fingerprint, a user can't construct labels with the hash of another's alert.
type Hash uint64

// HashOf returns the hash of some texts and a label set.
func HashOf(labels model.LabelSet, texts ...string) Hash {
	b := binary.AppendUvarint(make([]byte, 0, 512), uint64(len(texts)))
	for _, text := range texts {
		b = fields.AppendText(b, text)
	}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		b = fields.AppendText(fields.AppendText(b, name), labels[name])
	}
	sum := sha256.Sum256(b)
	return Hash(binary.BigEndian.Uint64(sum[:]))
}

// Set is a sorted list of distinct hashes.
type Set []Hash

// NewSet sorts hashes in place, and removes duplicates.
func NewSet(hashes []Hash) Set {
	slices.Sort(hashes)
	return slices.Compact(hashes)
}

// Has reports whether the set contains a hash.
func (s Set) Has(h Hash) bool {
	_, found := slices.BinarySearch(s, h)
	return found
}

func (s Set) hasAll(other Set) bool {
	return !slices.ContainsFunc(other, func(h Hash) bool { return !s.Has(h) })
}

// MarshalJSON encodes the hashes as one string, which is half as long as a list of numbers.
func (s Set) MarshalJSON() ([]byte, error) {
	b := make([]byte, 0, 8*len(s))
	for _, h := range s {
		b = binary.BigEndian.AppendUint64(b, uint64(h))
	}
	return json.Marshal(b)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Set) UnmarshalJSON(text []byte) error {
	var b []byte
	if err := json.Unmarshal(text, &b); err != nil {
		return err
	}
	if len(b)%8 != 0 {
		return errors.New("a set of hashes is cut off")
	}
	var hashes []Hash
	for one := range slices.Chunk(b, 8) {
		hashes = append(hashes, Hash(binary.BigEndian.Uint64(one)))
	}
	*s = NewSet(hashes)
	return nil
}

// Alert is a posted alert, or the copy of one of this cluster's own. All times in this package are Unix milliseconds.
type Alert struct {
	// Owner is the user with a scope who has posted the alert or owns its rule; see scope.User.Owner.
	Owner string `json:"owner,omitempty"`
	// Rule is the name of the alerting rule. It is empty for a posted alert.
	Rule         string         `json:"rule,omitempty"`
	Labels       model.LabelSet `json:"labels"`
	Annotations  model.LabelSet `json:"annotations,omitempty"`
	GeneratorURL string         `json:"generatorURL,omitempty"`
	// Before has the labels that external labels or relabelling have changed, with their earlier values; "" if they were added.
	Before   model.LabelSet `json:"before,omitempty"`
	StartsAt int64          `json:"startsAt"`
	// EndsAt is when the alert was resolved. Until then, it is when a posted alert expires.
	EndsAt   int64 `json:"endsAt,omitempty"`
	Resolved bool  `json:"resolved,omitempty"`
	// Since is when this cluster learned that the alert fires. group_wait counts from then.
	Since int64 `json:"since,omitempty"`
	// UpdatedAt is 0 for an alert from another cluster, until a post or a rule confirms it.
	UpdatedAt int64 `json:"updatedAt,omitempty"`
}

// ID identifies the alert among all alerts of the state.
func (a *Alert) ID() Hash {
	if a.Rule != "" {
		return HashOf(a.Labels, a.Owner, "own")
	}
	return HashOf(a.Labels, a.Owner)
}

// Content is the hash of the texts that may change while the alert fires.
func (a *Alert) Content() Hash { return HashOf(a.Annotations, a.GeneratorURL) }

// Silence mutes the alerts that satisfy all of its matchers.
type Silence struct {
	ID string `json:"id"`
	// Owner is the user with a scope who has created the silence. It then covers only the alerts that this user may see.
	Owner       string               `json:"owner,omitempty"`
	Matchers    []series.KeptMatcher `json:"matchers"`
	StartsAt    int64                `json:"startsAt"`
	EndsAt      int64                `json:"endsAt"`
	UpdatedAt   int64                `json:"updatedAt"`
	CreatedBy   string               `json:"createdBy,omitempty"`
	Comment     string               `json:"comment,omitempty"`
	Annotations model.LabelSet       `json:"annotations,omitempty"`
	// Alert is set for an acknowledgement. That mutes only the alert with this ID, and ends with it.
	Alert Hash `json:"alert,omitempty"`
	// RegexBytes is the memory of the compiled matchers, which counts towards the budget.
	RegexBytes int `json:"regexBytes,omitempty"`
}

// Entry is what the notification log knows of one group of alerts and one integration. Its sets have hashes of labels.
type Entry struct {
	Key Hash `json:"key"`
	// At is the time of the last notification that was delivered; 0 if there was none.
	At int64 `json:"at,omitempty"`
	// Firing has the alerts that the receiver knows to fire.
	Firing Set `json:"firing,omitempty"`
	// Uncertain has the alerts that the receiver may believe to fire: a notification about them was begun, or they are muted.
	// Both their firing and their end are still to be sent.
	Uncertain Set `json:"uncertain,omitempty"`
	// Shared has those of these alerts that the log of another active site has had too. SharedWith is the hash of that site's ID.
	Shared     Set  `json:"shared,omitempty"`
	SharedWith Hash `json:"sharedWith,omitempty"`
	// Data belongs to the integration, such as the thread of a Slack message.
	Data []byte `json:"data,omitempty"`
}

// Notification is an item of the history.
type Notification struct {
	// Key is that of the log's entry.
	Key         Hash           `json:"key"`
	At          int64          `json:"at"`
	Receiver    string         `json:"receiver"`
	Integration string         `json:"integration"`
	GroupLabels model.LabelSet `json:"groupLabels,omitempty"`
	// Firing and Resolved have the IDs of the alerts.
	Firing   Set `json:"firing,omitempty"`
	Resolved Set `json:"resolved,omitempty"`
	// Err says why the notification failed; it is empty if it was delivered.
	Err string `json:"error,omitempty"`
}

// Dispatcher is the node that sends notifications.
type Dispatcher struct {
	// Node is empty if there has been none, or if the last one has stopped.
	Node string `json:"node,omitempty"`
	Term uint64 `json:"term,omitempty"`
	// Step is the number of the last Step of the term. It shows the other nodes that the dispatcher is alive.
	Step uint64 `json:"step,omitempty"`
	// Config is the digest of the configuration in force, which a node that stands in for the majority lacks.
	Config string `json:"config,omitempty"`
	// Rank is above 0 if the node is a poor choice. A node with a lower rank replaces it at once.
	Rank int `json:"rank,omitempty"`
}
