package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Catalog is the state of a cluster beside its samples.
type Catalog struct {
	RuleGroups   []RuleGroup
	PushedGroups []PushedGroup
	// PushTarget is the scrape target that was recognized as the push port, as package push saves it. Only standbys apply it.
	PushTarget []byte
	// Alerting has the silences, alerts and notification log of the built-in Alertmanager, as encoded records by their keys.
	// Records are imported in the order of their keys.
	Alerting map[string][]byte
	Metadata []frame.Metadata
	// Deletions are never applied to the target of an import.
	Deletions []Deletion

	// Time is when the backup or snapshot was taken, in Unix milliseconds. Alerts continue from their state at that time.
	// It is zero in the catalog of a running cluster, so that an unchanged state has an unchanged encoding.
	Time int64
	// Snapshots are those whose samples have been imported. A node that was started on another snapshot of the same cluster
	// stops reporting their shards as missing. If they lack shards, pushed groups that lack series are rejected, so that a
	// later import can add them completely.
	Snapshots []*Snapshot
}

// RuleGroup is a group that was stored through the rule API.
type RuleGroup struct {
	// Owner is the scoped user that the group belongs to, if any. See scope.User.Owner.
	Owner           string
	Namespace, Name string
	// Definition is the group in YAML, as the rule API returns it.
	Definition string
	// Global is set if the group is evaluated over all regions, and PartialResponse if it then accepts missing ones.
	Global, PartialResponse bool
}

// String returns the name of the group for messages: NAMESPACE/NAME, followed by its owner.
func (g RuleGroup) String() string {
	if g.Owner != "" {
		return g.Namespace + "/" + g.Name + " of " + g.Owner
	}
	return g.Namespace + "/" + g.Name
}

// PushedGroup is a group of pushed series.
type PushedGroup struct {
	// Key is the grouping.Group of package push: its labels in the encoding of series.Labels.
	Key string
	// List is the encoded grouping.List of its series. It is read-only.
	List []byte
}

// alertingRecord is an element of Catalog.Alerting.
type alertingRecord struct {
	key   string
	value []byte
}

// alerting returns the records of Alerting in order.
func (c *Catalog) alerting() []alertingRecord {
	all := make([]alertingRecord, 0, len(c.Alerting))
	for _, key := range slices.Sorted(maps.Keys(c.Alerting)) {
		all = append(all, alertingRecord{key, c.Alerting[key]})
	}
	return all
}

func (c *Catalog) addAlerting(r alertingRecord) {
	if c.Alerting == nil {
		c.Alerting = map[string][]byte{}
	}
	c.Alerting[r.key] = r.value
}

// Deletion is a request to delete samples that a cluster has carried out.
type Deletion struct {
	// Number counts the deletions of the cluster, from 1.
	Number uint64
	// At is the time of the request. Mint and Maxt are inclusive. All are Unix milliseconds.
	At, Mint, Maxt int64
	Matchers       []series.KeptMatcher
}

func compareRuleGroups(a, b RuleGroup) int {
	return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

func comparePushedGroups(a, b PushedGroup) int { return cmp.Compare(a.Key, b.Key) }

func compareMetadata(a, b frame.Metadata) int {
	return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Help, b.Help), cmp.Compare(a.Unit, b.Unit))
}

func compareDeletions(a, b Deletion) int { return cmp.Compare(a.Number, b.Number) }
