package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

const (
	// version is that of snapshots, and of the first commands.
	version = 1
	// fairVersion is that of the commands to which the budgets in fair.go apply. They have the same fields.
	fairVersion = 2
	// guardedVersion is that of the commands which SetSilence.guard may stop, and whose steps keep resolved alerts and their failures.
	guardedVersion = 3
)

// Command is a change of the state. Apart from Now, it has Post and Renew, or one of the other fields.
type Command struct {
	Version int `json:"version"`
	// Now is the time by the clock of the proposer.
	Now int64 `json:"now"`

	// Post adds, updates and resolves posted alerts. The state sets their Since and UpdatedAt, and a missing StartsAt.
	Post []*Alert `json:"post,omitempty"`
	// Renew is Post for alerts that are unchanged, without their texts.
	Renew []Renewal `json:"renew,omitempty"`

	SetSilence *SetSilence `json:"setSilence,omitempty"`
	// ExpireSilence ends a silence, unless it has ended already.
	ExpireSilence *SilenceRef `json:"expireSilence,omitempty"`

	Claim  *Claim  `json:"claim,omitempty"`
	Step   *Step   `json:"step,omitempty"`
	Import *Import `json:"import,omitempty"`
}

// Renewal sets the expiry of a posted alert, if that still fires with the same Content.
type Renewal struct {
	ID      Hash  `json:"id"`
	Content Hash  `json:"content"`
	EndsAt  int64 `json:"endsAt"`
}

// SilenceRef names a silence for a user. With an Owner, only the silences of that owner are found.
type SilenceRef struct {
	ID    string `json:"id"`
	Owner string `json:"owner,omitempty"`
}

// SetSilence creates or changes a silence. A change that would rewrite the past ends the old silence and creates a new one, as in
// Alertmanager. Either way, the silence keeps its owner.
type SetSilence struct {
	// Silence has the caller as its Owner, and an unused ID for the case that it is new.
	Silence Silence `json:"silence"`
	// Replaces is the ID of the silence to change, if any.
	Replaces string `json:"replaces,omitempty"`
	// IfUpdatedAt refuses the change if that silence has ended, or has another UpdatedAt. 0 sets no condition.
	IfUpdatedAt int64 `json:"ifUpdatedAt,omitempty"`
}

// Claim makes a node the dispatcher, if the current one is still as the node has seen it.
type Claim struct {
	Node string     `json:"node"`
	Seen Dispatcher `json:"seen"`
}

// Step has the changes that the dispatcher makes. If its outcome is unknown, the next Step may repeat them.
type Step struct {
	Term   uint64 `json:"term"`
	Number uint64 `json:"number"`
	Config string `json:"config,omitempty"`
	Rank   int    `json:"rank,omitempty"`

	// Own adds and replaces copies of this cluster's alerts.
	Own []*Alert `json:"own,omitempty"`
	// Expire resolves posted alerts, and Forget removes resolved alerts of both kinds.
	Expire []AlertRef `json:"expire,omitempty"`
	Forget []AlertRef `json:"forget,omitempty"`
	// Log replaces entries. One without alerts is removed.
	Log     []*Entry        `json:"log,omitempty"`
	History []*Notification `json:"history,omitempty"`
	// KeepSilences keeps those that ended long ago, since another active site has yet to learn of their end.
	KeepSilences bool `json:"keepSilences,omitempty"`
	// Release ends the term, so that another node can take over at once.
	Release bool `json:"release,omitempty"`
}

// AlertRef names an alert as the dispatcher has seen it. It no longer applies once the alert has another EndsAt.
type AlertRef struct {
	ID     Hash  `json:"id"`
	EndsAt int64 `json:"endsAt"`
}

// Refusal is the kind of a command's error.
type Refusal string

// The refusals.
const (
	Invalid  Refusal = "invalid"
	NotFound Refusal = "not found"
	Full     Refusal = "full"
	// Conflict is for the change of a silence that is no longer as its editor has seen it.
	Conflict Refusal = "conflict"
	// Fenced is for a Claim or a Step that comes too late.
	Fenced Refusal = "fenced"
)

// Result is the outcome of a command.
type Result struct {
	// Refusal is set if the command, or some of its records, had no effect. Err has the first reason.
	Refusal Refusal `json:"refusal,omitempty"`
	Err     string  `json:"error,omitempty"`
	// Refused counts the records that were left out, and Skipped those that were there already.
	Refused int `json:"refused,omitempty"`
	Skipped int `json:"skipped,omitempty"`
	// Evicted counts the resolved alerts that made room for firing ones before their ends were sent.
	Evicted int `json:"evicted,omitempty"`
	// Stale has the IDs of the renewals that did not apply. These alerts must be posted in full.
	Stale Set `json:"stale,omitempty"`
	// SilenceID is that of the silence that was set.
	SilenceID string `json:"silenceID,omitempty"`
}

func (r *Result) refuse(kind Refusal, err error) {
	if r.Refused++; r.Refusal == "" {
		r.Refusal, r.Err = kind, err.Error()
	}
}

// Encode returns the command for a proposal.
func (c Command) Encode() []byte {
	c.Version = max(c.Version, version)
	return encode(c)
}

// DecodeResult decodes the result of a proposal.
func DecodeResult(b []byte) (r Result, err error) {
	if err := json.Unmarshal(b, &r); err != nil {
		return r, fmt.Errorf("decode the result of a command: %w", err)
	}
	return r, nil
}

func decodeCommand(b []byte) (c Command, err error) {
	if err := json.Unmarshal(b, &c); err != nil {
		return c, err
	}
	if c.Version < version || c.Version > guardedVersion {
		return c, versionError(c.Version)
	}
	if s := c.Step; slices.Contains(c.Post, nil) || s != nil && (slices.Contains(s.Own, nil) || slices.Contains(s.Log, nil) || slices.Contains(s.History, nil)) {
		return c, errors.New("a record is null")
	}
	return c, nil
}

func versionError(v int) error {
	return fmt.Errorf("the state of Alertmanager has version %d, which this node does not know", v)
}

// encode does not escape HTML, which would make texts up to six times as long.
func encode(v any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic(err) // All types of this package can be encoded.
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
