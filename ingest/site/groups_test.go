package site

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
)

func TestMergeRuleGroups(t *testing.T) {
	version := func(definition string) []catalog.RuleGroup {
		if definition == "" {
			return nil
		}
		return []catalog.RuleGroup{{Namespace: "team", Name: "g", Definition: definition}}
	}

	for name, c := range map[string]struct{ base, own, theirs, want, discarded string }{
		"added there":                {theirs: "new", want: "new"},
		"added here":                 {own: "new", want: "new"},
		"edited there":               {base: "old", own: "old", theirs: "new", want: "new"},
		"edited here":                {base: "old", own: "new", theirs: "old", want: "new"},
		"removed there":              {base: "old", own: "old"},
		"removed here":               {base: "old", theirs: "old"},
		"edited alike":               {base: "old", own: "new", theirs: "new", want: "new"},
		"edited differently":         {base: "old", own: "ours", theirs: "theirs", want: "ours", discarded: "theirs"},
		"edited here, removed there": {base: "old", own: "new", want: "new"},
	} {
		changes, conflicts := mergeRuleGroups(hashRuleGroups(version(c.base)), version(c.own), version(c.theirs))
		got := c.own
		for _, g := range changes {
			got = g.Definition
		}
		require.Equal(t, c.want, got, name)
		require.Equal(t, version(c.discarded), conflicts, name)
	}
}
