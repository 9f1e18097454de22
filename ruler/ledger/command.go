package ledger

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/ruler/rules"
)

const (
	// Name of the Raft state.
	Name = "rules"

	// FirstVersion is that of release 0.1.0.
	FirstVersion = 1
	// OutagesVersion adds outages and removed groups.
	OutagesVersion = 2
	// OwnersVersion adds groups with owners, and global groups.
	OwnersVersion = 3
	// version is the newest one.
	version = OwnersVersion
	// maxText is the most bytes kept of an error text, and maxTexts of those of a group's evaluation. There is always room
	// for shortText.
	maxText, maxTexts, shortText = 1 << 10, 1 << 20, 100
	// maxSeconds is the largest duration that an evaluation is counted with.
	maxSeconds = 24 * 60 * 60
	// MaxBytes limits the size of the ledger, as counted by Group.size. maxFiles is the limit for groups of rule files,
	// which may displace what fills the ledger. Both together fit into a snapshot, which may have 64 MiB.
	MaxBytes = 32 << 20
	maxFiles = 24 << 20
)

// Command is one change of the ledger. Exactly one of its fields is set.
type Command struct {
	Version   int         `json:"version"`
	Files     *Files      `json:"files,omitempty"`
	Set       *Set        `json:"set,omitempty"`
	Assign    *Assign     `json:"assign,omitempty"`
	Evaluated []Evaluated `json:"evaluated,omitempty"`
	Carry     *Record     `json:"carry,omitempty"`

	// Since version 2.
	Outage        *Outage        `json:"outage,omitempty"`
	Alive         *Alive         `json:"alive,omitempty"`
	Settle        *Settle        `json:"settle,omitempty"`
	StateTransfer *StateTransfer `json:"inherit,omitempty"`
}

// Files has the rule files of a node, with their digest.
type Files struct {
	Node   string   `json:"node"`
	Digest string   `json:"digest"`
	Groups []Source `json:"groups,omitempty"`
	// Keep keeps removed groups for other groups that take over their rules. It needs version 2.
	Keep bool `json:"keep,omitempty"`
	// LocalOnly is only in the logs of earlier releases. It says that the node has left out its global groups. A ledger that has
	// version 3 rejects such a command, which would remove them.
	LocalOnly bool `json:"localOnly,omitempty"`
}

// Source is the text of a group and its key.
type Source struct {
	Owner     string `json:"user,omitempty"` // since version 3
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	YAML      string `json:"yaml"`

	Mode rules.Mode `json:"mode,omitempty"` // since version 3
}

// Key returns the key of the group.
func (s *Source) Key() rules.Key {
	return rules.Key{Owner: s.Owner, Namespace: s.Namespace, Name: s.Name}
}

// Set changes groups of the rule API: it stores one, removes one if there is no text, or removes an owner's whole namespace
// if there is no name.
type Set struct {
	Source
	// KeepMode leaves an existing group in its mode.
	KeepMode bool `json:"keepMode,omitempty"`
}

// Assign assigns groups to nodes. Its lease must be the one after the last. At is the time of the assignment, in Unix
// milliseconds.
type Assign struct {
	Lease uint64       `json:"lease"`
	At    int64        `json:"at,omitempty"`
	Nodes []Assignment `json:"owners"`
}

// Assignment has the groups of a node.
type Assignment struct {
	Node   string      `json:"node"`
	Groups []rules.Key `json:"groups"`
}

// Evaluated is one evaluation of a group. Its timestamp is in Unix milliseconds.
type Evaluated struct {
	Owner     string `json:"user,omitempty"` // since version 3
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Lease and Edit identify the node and the text of the group at the evaluation.
	Lease uint64 `json:"lease"`
	Edit  uint64 `json:"edit"`

	At      int64    `json:"at"`
	Back    bool     `json:"back,omitempty"` // the clock was ahead: discard evaluations later than At
	Began   int64    `json:"began"`          // by the wall clock
	Seconds float64  `json:"seconds"`
	Cost    float64  `json:"cost,omitempty"` // seconds of the node's time that it used, which is less if others ran concurrently
	Rules   []Report `json:"rules"`          // of all rules, in order
	Alerts  []Change `json:"alerts,omitempty"`

	// Paused is set if the timestamp was skipped, because the group's owner may not run rules.
	Paused bool `json:"paused,omitempty"`
	// Deferred is the new Group.Deferred. If At is the group's last timestamp, nothing else changes, and the verdict is Done, as it
	// is on older nodes, which ignore the field.
	Deferred int64 `json:"deferred,omitempty"`
	// Backfilled, if set, is the new Group.Backfilled, and nothing else changes. At is 0 then, so the verdict is Done on older nodes too.
	Backfilled int64 `json:"made_up,omitempty"`
}

// Report is the outcome of a rule's evaluation.
type Report struct {
	ID      rules.ID `json:"id,string"`
	Seconds float64  `json:"seconds"`
	Series  int      `json:"series,omitempty"` // number of series in the result
	Err     string   `json:"err,omitempty"`

	// NoRegionLabel is set for a local rule that selects on the region label, which the stored series lack.
	NoRegionLabel bool `json:"warn,omitempty"`
	// ReadsDeltas is set for a rule that takes deltas for other samples.
	ReadsDeltas bool `json:"deltas,omitempty"`
	// Lacked is kept only for a rule without Err, whose room it takes.
	Lacked Lack `json:"lacked,omitzero"`

	// Missing is set if a global rule has no result because of a missing region. Only global rules have this field and the next.
	Missing Missing `json:"missing,omitempty"`
	// Resumed is the first timestamp after the last one that had Missing. The ledger sets it.
	Resumed int64 `json:"resumed,omitempty"`
	// Continues is the time at which another cluster had the alerts that the rule has not been able to continue yet.
	Continues int64 `json:"continues,omitempty"`
}

// Missing says how a missing region has made a global rule fail.
type Missing string

const (
	// MissingRegion means that the rule's own query lacked the region.
	MissingRegion Missing = "region"
	// MissingInput means that the rule reads the result of a rule that has failed.
	MissingInput Missing = "input"
)

// Change has the new and changed alerts of a rule, and the labels of those that are gone.
type Change struct {
	Rule rules.ID   `json:"rule,string"`
	Put  []Alert    `json:"put,omitempty"`
	Gone []LabelSet `json:"gone,omitempty"`
}

// Encode returns the encoded command.
func (c *Command) Encode() []byte {
	c.Version = c.needs()
	return encode(c)
}

// needs returns the lowest version that can express the command.
func (c *Command) needs() int {
	switch {
	case c.hasOwner() || c.HasGlobal():
		return OwnersVersion
	case c.Outage != nil || c.Alive != nil || c.Settle != nil || c.StateTransfer != nil || c.Files != nil && c.Files.Keep:
		return OutagesVersion
	}
	return FirstVersion
}

// HasGlobal reports whether the command stores a global group.
func (c *Command) HasGlobal() bool {
	return slices.ContainsFunc(c.sources(), func(s Source) bool { return s.Mode.IsGlobal() })
}

// sources returns the groups that the command stores.
func (c *Command) sources() []Source {
	switch {
	case c.Files != nil:
		return c.Files.Groups
	case c.Set != nil:
		return []Source{c.Set.Source}
	case c.Carry != nil:
		return []Source{c.Carry.Source}
	}
	return nil
}

func (s *Source) checkMode() error {
	if !s.Mode.Valid() {
		return fmt.Errorf("group %s has the unknown mode %.20q", s.Key(), s.Mode)
	}
	return nil
}

// hasOwner reports whether the command names a group with an owner.
func (c *Command) hasOwner() bool {
	switch {
	case c.Set != nil:
		return c.Set.Owner != ""
	case c.Carry != nil:
		return c.Carry.Owner != ""
	case c.StateTransfer != nil:
		return c.StateTransfer.Owner != ""
	case c.Assign != nil:
		return slices.ContainsFunc(c.Assign.Nodes, func(a Assignment) bool {
			return slices.ContainsFunc(a.Groups, func(k rules.Key) bool { return k.Owner != "" })
		})
	}
	return slices.ContainsFunc(c.Evaluated, func(e Evaluated) bool { return e.Owner != "" })
}

func decodeCommand(data []byte) (*Command, error) {
	c := &Command{}
	if err := json.Unmarshal(data, c); err != nil {
		return nil, err
	}
	if c.Version < FirstVersion || c.Version > version {
		return nil, versionError(c.Version)
	}
	if c.Version < c.needs() {
		return nil, fmt.Errorf("command has version %d, but needs version %d", c.Version, c.needs())
	}
	n := 0
	for _, set := range []bool{c.Files != nil, c.Set != nil, c.Assign != nil, c.Evaluated != nil, c.Carry != nil, c.Outage != nil, c.Alive != nil, c.Settle != nil, c.StateTransfer != nil} {
		if set {
			n++
		}
	}
	if n != 1 {
		return nil, errors.New("command must have exactly one field set")
	}
	for _, s := range c.sources() {
		if err := s.checkMode(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func versionError(v int) error {
	return fmt.Errorf("command has version %d; this node reads versions %d to %d", v, FirstVersion, version)
}

// Result is the result of a command.
type Result struct {
	Err string `json:"err,omitempty"` // why the whole command was rejected
	// Verdicts has one entry for each evaluation.
	Verdicts []Verdict `json:"verdicts,omitempty"`
}

// Verdict is the result of a proposed evaluation.
type Verdict string

// The verdicts. Their texts are sent to other nodes.
const (
	Taken    Verdict = ""
	Gone     Verdict = "the group is no more"
	Replaced Verdict = "the group has another lease"
	Edited   Verdict = "the group has another text"
	Done     Verdict = "the group was evaluated then, or later, already"
	Full     Verdict = "the rules and alerts would be more than is allowed"
)

// notFound stands for ErrNotFound in a result; nodes of other releases read it.
const notFound = "no such group"

// DecodeResult decodes the result of Apply on any node. evaluated is the number of evaluations in the command.
func DecodeResult(data []byte, evaluated int) (*Result, error) {
	r := &Result{}
	if err := json.Unmarshal(data, r); err != nil {
		return nil, err
	}
	if r.Err == notFound {
		r.Err = ErrNotFound.Error()
	}
	if r.Err != "" {
		return nil, &RefusedError{Text: r.Err}
	}
	if len(r.Verdicts) != evaluated {
		return nil, fmt.Errorf("%d verdicts for %d evaluations", len(r.Verdicts), evaluated)
	}
	return r, nil
}

// RefusedError says why a whole command was rejected.
type RefusedError struct{ Text string }

func (e *RefusedError) Error() string { return e.Text }

// Clip shortens error texts to the lengths that are kept.
func (e *Evaluated) Clip() { e.clip(max(shortText, min(maxText, maxTexts/max(1, len(e.Rules))))) }

func (e *Evaluated) clip(most int) {
	for i := range e.Rules {
		e.Rules[i].Err = clip(e.Rules[i].Err, most)
		if e.Rules[i].Err != "" {
			e.Rules[i].Lacked = Lack{}
		}
	}
}

// encode marshals values whose types are known to marshal. HTML is not escaped, since expressions are full of < and >.
func encode(v any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic(err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
