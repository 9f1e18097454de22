package problems

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/push"
)

func TestPushLimits(t *testing.T) {
	const raiseGroups, raiseBytes = "raise barograph.push.max_groups.", "raise barograph.push.max_bytes."
	for name, c := range map[string]struct {
		usage   push.Usage
		refused map[string]time.Time // by the key of the limit
		want    []string
		remedy  string
	}{
		"below 80 %": {usage: push.Usage{Key: "max_groups", Used: 79, Limit: 100}},
		"80 % of the groups": {
			usage: push.Usage{Key: "max_groups", Used: 80, Limit: 100}, remedy: raiseGroups,
			want: []string{"push-limit-near: n2 uses 80 % of barograph.push.max_groups: it has 80 of 100 groups. At the limit, pushes of new groups are rejected."},
		},
		"near the ceiling": {
			usage: push.Usage{Key: "max_bytes", Used: 900, Limit: 1000, Ceiling: true}, remedy: "Neither a higher limit nor more nodes raise the ceiling.",
			want: []string{"push-limit-near: n2 uses 90 % of the cluster's ceiling on barograph.push.max_bytes: the series lists of all groups take 900 of 1000 bytes. " +
				"At the limit, pushes of new groups and new series are rejected."},
		},
		"full": {
			usage: push.Usage{Key: "max_groups", Used: 100, Limit: 100}, refused: map[string]time.Time{"max_groups": now}, remedy: raiseGroups,
			want: []string{
				"push-limit-reached: n2 rejects pushes of new groups because of barograph.push.max_groups: it has 100 of 100 groups.",
				"push-limit-near: n2 uses 100 % of barograph.push.max_groups: it has 100 of 100 groups. At the limit, pushes of new groups are rejected.",
			},
		},
		"the share of a scope": {
			usage: push.Usage{Key: "max_bytes", Used: 500, Limit: 1000}, refused: map[string]time.Time{"max_bytes": now}, remedy: raiseBytes,
			want: []string{"push-limit-reached: n2 rejects pushes of new groups and new series because of barograph.push.max_bytes: " +
				"the series lists of all groups take 500 of 1000 bytes. A user with a scope may use only as much as remains free."},
		},
		"rejected long ago": {usage: push.Usage{Key: "max_groups", Used: 1, Limit: 100}, refused: map[string]time.Time{"max_groups": now.Add(-recently)}},
		"another limit":     {usage: push.Usage{Key: "max_groups", Used: 1, Limit: 100}, refused: map[string]time.Time{"max_series": now}},
	} {
		n := newFakeNode(t)
		if c.usage.Key == groupsKey {
			n.gateway.groups = c.usage
		} else {
			n.gateway.bytes = c.usage
		}
		for key, at := range c.refused {
			n.gateway.refusals = counts{key: 1}
			n.conditions(at)
		}
		k := reporting(n.conditions(now)...)

		var got []string
		for _, p := range List(k) {
			got = append(got, p.ID+": "+p.Text)
			require.Equal(t, Warning, p.Severity, name)
			require.Contains(t, p.Mend, "barograph.push.ttl", name)
			require.Contains(t, p.Mend, c.remedy, name)
		}
		require.Equal(t, c.want, got, name)
	}
}
