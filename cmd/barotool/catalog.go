package main

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// catalogLine describes an entry of a catalog.
type catalogLine struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	Text string `json:"text"`
}

func (l catalogLine) String() string { return fmt.Sprintf("%s %q: %q", l.Kind, l.Name, l.Text) }

// dumpCatalog prints the catalog of a snapshot.
func (d *dump) dumpCatalog(path string) error {
	c, err := catalog.ReadSnapshotCatalog(d.fs, d.fs.PathDir(path))
	if err != nil {
		return d.printDamage(catalog.FileName, err)
	}
	if c == nil {
		return fmt.Errorf("%s no longer exists", path)
	}
	lines := []catalogLine{{"time", "snapshot", time.UnixMilli(c.Time).UTC().Format(time.RFC3339)}}
	for _, g := range c.RuleGroups {
		kind := "rule group"
		if g.Global {
			kind = "global rule group"
		}
		if g.PartialResponse {
			kind += " with partial responses"
		}
		lines = append(lines, catalogLine{kind, g.String(), g.Definition})
	}
	for _, g := range c.PushedGroups {
		name := grouping.Group(g.Key).String()
		l, err := grouping.DecodeList(g.List)
		if err != nil {
			return d.printDamage(name, err)
		}
		lines = append(lines, catalogLine{"pushed group", name, fmt.Sprintf("%d series of %s", len(l.Stay), l.Common)})
	}
	for _, key := range slices.Sorted(maps.Keys(c.Alerting)) {
		lines = append(lines, catalogLine{"alerting", key, string(c.Alerting[key])})
	}
	for _, m := range c.Metadata {
		lines = append(lines, catalogLine{"metadata", m.Metric, m.Type + ": " + m.Help})
	}
	for _, x := range c.Deletions {
		var budget series.RegexBudget
		matchers := make([]fmt.Stringer, len(x.Matchers))
		for i, m := range x.Matchers {
			if matchers[i], err = budget.Matcher(m.Type, m.Name, m.Value); err != nil {
				return d.printDamage(fmt.Sprint("deletion ", x.Number), err)
			}
		}
		lines = append(lines, catalogLine{"deletion", fmt.Sprint(x.Number), fmt.Sprintf("%v from %d to %d, at %d", matchers, x.Mint, x.Maxt, x.At)})
	}
	for _, l := range lines {
		if err := d.print("entry", l); err != nil {
			return err
		}
	}
	return nil
}
