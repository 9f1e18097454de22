package problems

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/limit"
)

// textsOf returns the problems of a node with these conditions.
func textsOf(t *testing.T, conditions []Condition) (texts []string) {
	for _, p := range List(reporting(conditions...)) {
		require.Equal(t, Warning, p.Severity)
		require.NotEmpty(t, p.Mend)
		texts = append(texts, p.ID+": "+p.Text)
	}
	return texts
}

func TestLimitsOnSeries(t *testing.T) {
	const newSeries = " At the limit, new series are rejected."
	for name, c := range map[string]struct {
		series, limit, needed, labels, ofUser int
		want                                  []string
	}{
		"below 85 %": {series: 84, needed: 84, labels: 84, ofUser: 84},
		"ordinary series": {
			series: 95, needed: 86, want: []string{"series-limit-near: n2 uses 95 % of barograph.limits.active_series." + newSeries},
		},
		"histograms": {series: 20, needed: 85, want: []string{"series-limit-near: n2 uses 85 % of its memory for series." + newSeries}},
		"long labels": {labels: 90, want: []string{
			"series-limit-near: n2 uses 90 % of its memory for labels. At the limit, new series with more than 1 KiB of labels are rejected.",
		}},
		"a user": {ofUser: 85, want: []string{
			`series-limit-near: n2 uses 85 % of its share of limits.active_series of the user "team". At the limit, new series of that user are rejected.`,
		}},
		"an explicit limit that fits": {series: 200, limit: 1000, needed: 100},
		"no limit": {series: 200, limit: -1, needed: 150, want: []string{
			"series-exceed-memory: The series of n2 need 150 % of its memory for series, so the operating system may kill it.",
		}},
	} {
		n := newFakeNode(t)
		if c.limit != 0 {
			n.configure(fmt.Sprintf("barograph: {limits: {active_series: %d}}", c.limit), nil)
		}
		n.storage.health.ActiveSeries, n.limits.options.ActiveSeries = c.series, cmp.Or(c.limit, 100)
		n.seriesMemory = fakeSeriesMemory{series: limit.Usage{Used: int64(c.needed), Limit: 100}, labels: limit.Usage{Used: int64(c.labels), Limit: 100}}
		n.quotas = fakeQuotas{"team": {Series: c.ofUser, Limit: 100}}
		require.Equal(t, c.want, textsOf(t, n.conditions(now)), name)
	}
}

func TestMemoryBudget(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		budget, container int64
		want              []string
	}{
		"unknown":              {},
		"without a container":  {budget: 512 * mib},
		"all of its container": {budget: 512 * mib, container: 512 * mib},
		"without a unit": {budget: 512, want: []string{
			"memory-budget-too-small: n2 has a memory budget of only 512 bytes, so it is slow, and rejects most writes and queries.",
		}},
		"above its container": {budget: 512 * mib, container: 256 * mib, want: []string{
			"memory-budget-too-large: n2 has a memory budget of 512MiB, but its container or machine has only 256MiB, so the operating system may throttle or kill it.",
		}},
	} {
		n := newFakeNode(t)
		n.memory, n.containerLimit = config.Memory(c.budget), c.container
		require.Equal(t, c.want, textsOf(t, n.conditions(now)), name)
	}
}
