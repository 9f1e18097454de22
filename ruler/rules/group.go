package rules

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// Key identifies a group.
type Key struct {
	// Owner is the scoped user who has stored the group, see scope.User.Owner. It is empty for groups of rule files and of
	// users without a scope.
	Owner     string `json:"User,omitempty"`
	Namespace string // the path of its file, or the namespace of the rule API
	Name      string
}

// Compare orders keys by owner, namespace and name.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Owner, o.Owner), cmp.Compare(k.Namespace, o.Namespace), cmp.Compare(k.Name, o.Name))
}

// String returns the key as used in metrics and logs. Without an owner or a very long name, it is the same as in Prometheus.
func (k Key) String() string { return k.withName(Shorten(k.Name)) }

// withName returns the owner and the namespace of the key, followed by a name.
func (k Key) withName(name string) string {
	if k.Owner != "" {
		return k.Owner + "/" + k.Namespace + ";" + name
	}
	return k.Namespace + ";" + name
}

// Group is a group of rules, which are evaluated in order, so that each sees the results of the previous ones.
type Group struct {
	Key
	Mode        Mode
	Interval    time.Duration // between evaluations, above 0
	QueryOffset time.Duration // subtracted from an evaluation's timestamp for its queries and samples
	Limit       int           // of series of a recording rule, or alerts of an alerting rule; 0 means none
	Rules       []Rule
}

// Kind of a rule.
type Kind uint8

// The kinds of rules.
const (
	Recording Kind = iota + 1
	Alerting
)

// String returns the kind as in the HTTP API.
func (k Kind) String() string {
	switch k {
	case Recording:
		return "recording"
	case Alerting:
		return "alerting"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Rule is a recording or an alerting rule. Its labels include those of its group, and override them.
type Rule struct {
	ID          ID
	Kind        Kind
	Name        string // of the metric or of the alert
	Expr        parser.Expr
	Labels      labels.Labels // templates for alerts
	Annotations labels.Labels // templates

	For           time.Duration
	KeepFiringFor time.Duration

	text       string // returned by Query
	unfiltered string // returned by Unfiltered
	needsAll   bool   // returned by NeedsAllSeries
	reads      reads
}

// Query returns the expression as Prometheus prints it, or the original text if it can't be parsed.
func (r *Rule) Query() string { return r.text }

// ID identifies a rule in its group, also after the group was edited.
type ID uint64

// identify sets the IDs of rules: a hash of kind, name and labels, and of the number of identical rules before it.
func identify(rules []Rule) {
	seen := map[ID]uint64{}
	for i := range rules {
		r := &rules[i]
		d := xxhash.New()
		_, _ = d.Write([]byte{byte(r.Kind)})
		_, _ = d.WriteString(r.Name)
		_, _ = d.WriteString(r.Labels.String())
		id := ID(d.Sum64())
		n := seen[id]
		seen[id] = n + 1
		if n > 0 {
			var b [8]byte
			binary.LittleEndian.PutUint64(b[:], n)
			_, _ = d.Write(b[:])
			id = ID(d.Sum64())
		}
		r.ID = id
	}
}

// offset is the position of the group's timestamps in the interval: a hash of its key, so that groups are spread, and all
// nodes compute the same. It is in whole milliseconds, as timestamps are.
func (g *Group) offset() int64 {
	return int64(xxhash.Sum64String(g.Key.withName(g.Key.Name)) % uint64(g.Interval.Milliseconds()))
}

// At returns the last timestamp of the group that is not after t, both in Unix milliseconds.
func (g *Group) At(t int64) int64 {
	interval := g.Interval.Milliseconds()
	since := t - g.offset()
	late := since % interval
	if late < 0 {
		late += interval
	}
	return t - late
}

// Next returns the first timestamp of the group after t, both in Unix milliseconds.
func (g *Group) Next(t int64) int64 { return g.At(t) + g.Interval.Milliseconds() }
