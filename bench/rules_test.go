package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

func TestRuleFileIsRead(t *testing.T) {
	texts, err := rules.File([]byte(ruleFile(20, 3, 30*time.Second)), rules.Options{})
	require.NoError(t, err)
	require.Len(t, texts, 20)
	seen := map[string]bool{}
	for _, text := range texts {
		g, err := rules.Parse("bench", text, rules.Options{})
		require.NoError(t, err)
		require.Equal(t, 30*time.Second, g.Interval)
		require.Len(t, g.Rules, perGroup)
		for _, r := range g.Rules {
			name := r.Name + r.Labels.String()
			require.False(t, seen[name], name)
			seen[name] = true
		}
	}
}

// The first of three groups has all its timestamps, the second lacks one, and the third has recorded nothing.
func TestTimestampsAreHeldAgainstThoseDue(t *testing.T) {
	run := ruleRun{groups: 3, interval: 30 * time.Second}
	p := run.timestamps(queryResult{
		"a": {1_007_000: 1, 1_037_000: 1, 1_067_000: 1, 1_097_000: 1, 1_127_000: 1},
		"b": {1_030_000: 1, 1_060_000: 1, 1_120_000: 1},
	}, 1_000_000, 1_130_000)
	require.Equal(t, &punctuality{due: 5 + 4 + 4, done: 8}, p)
	require.InDelta(t, 8.0/13, p.share(), 1e-9)
}

// One of seven evaluations was late, and a group has moved to another node.
func TestLateEvaluationsAreCounted(t *testing.T) {
	const last = "group_last_evaluation_timestamp_seconds"
	before := &ruleState{at: time.Unix(1000, 0), nodes: []map[string]float64{
		{last + "{a}": 990, "group_lateness_seconds_count": 7, `group_lateness_seconds_bucket{le="1"}`: 7, "evaluations_total{b}": 9},
		{last + "{c}": 980, last + "{d}": 0},
	}}
	after := &ruleState{at: time.Unix(1120, 0), nodes: []map[string]float64{
		{
			"group_lateness_seconds_count": 12, `group_lateness_seconds_bucket{le="0.5"}`: 8, `group_lateness_seconds_bucket{le="1"}`: 11,
			`group_lateness_seconds_bucket{le="2.5"}`: 12, `group_lateness_seconds_bucket{le="+Inf"}`: 12,
		},
		{"group_lateness_seconds_count": 7, `group_lateness_seconds_bucket{le="1"}`: 7, "evaluations_total{b}": 4},
	}}
	p := &punctuality{due: 12, done: 12}
	p.addLate(before, after)
	require.Equal(t, &punctuality{due: 12, done: 12, within: 1, late: 1}, p)
	require.InDelta(t, 11.0/12, p.share(), 1e-9)
	require.InDelta(t, 4, after.grown(before, "evaluations_total"), 0)
	seen := map[string]bool{}
	before.evaluated(seen)
	require.Equal(t, map[string]bool{"{a}": true, "{c}": true}, seen)
	p = &punctuality{due: 1}
	p.addLate(&ruleState{nodes: []map[string]float64{{}}}, &ruleState{nodes: []map[string]float64{{}}})
	require.Equal(t, &punctuality{due: 1}, p)
}
