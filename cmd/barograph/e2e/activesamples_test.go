//go:build !race

package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// rawSeries has samples by the labels of their series.
type rawSeries map[string][]model.SamplePair

// readRaw returns the samples that a server has in a period.
func readRaw(t *testing.T, addr, selector string, p period) rawSeries {
	t.Helper()

	// Prometheus 2 and 3 differ at the beginning of a range, so this one begins earlier.
	expr := fmt.Sprintf("%s[%dms]", selector, (p.length() + time.Second).Milliseconds())
	v, warnings, _, err := newAPI(t, addr).Query(t.Context(), expr, p.to.Add(time.Millisecond))
	require.NoError(t, err, expr)
	require.Empty(t, warnings, expr)

	all := rawSeries{}
	for _, s := range v.(model.Matrix) {
		all[s.Metric.String()] = s.Values
	}
	all = all.during(p)
	require.NotEmpty(t, all, "%s at %s", expr, addr)
	return all
}

func (r rawSeries) during(p period) rawSeries {
	clipped := rawSeries{}
	for name, samples := range r {
		samples = slices.DeleteFunc(slices.Clone(samples), func(s model.SamplePair) bool { return !p.contains(s.Timestamp.Time()) })
		if len(samples) > 0 {
			clipped[name] = samples
		}
	}
	return clipped
}

// check fails the test if fault describes one in any series.
func (r rawSeries) check(t *testing.T, what string, fault func(name string, samples []model.SamplePair) string) {
	t.Helper()
	var faults []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if text := fault(name, r[name]); text != "" {
			faults = append(faults, name+" "+text)
		}
	}

	const shown = 3
	if len(faults) > 0 {
		t.Errorf("%s: %d of %d series are wrong, such as:\n%s", what, len(faults), len(r), strings.Join(faults[:min(shown, len(faults))], "\n"))
	}
}

// checkEqual checks that the series have the wanted samples, and no others.
func (r rawSeries) checkEqual(t *testing.T, what string, want rawSeries) {
	t.Helper()
	assert.Equal(t, len(want), len(r), "%s: the number of series", what)
	want.check(t, what, func(name string, samples []model.SamplePair) string {
		missing, extra := samplesNotIn(samples, r[name]), samplesNotIn(r[name], samples)
		if len(missing)+len(extra) == 0 {
			return ""
		}
		return fmt.Sprintf("lacks %v, and should not have %v", missing, extra)
	})
}

func samplesNotIn(samples, others []model.SamplePair) []model.SamplePair {
	return slices.DeleteFunc(slices.Clone(samples), func(s model.SamplePair) bool {
		return slices.ContainsFunc(others, func(o model.SamplePair) bool { return o.Equal(&s) })
	})
}

// longestGap returns the longest part of a period without a sample.
func longestGap(samples []model.SamplePair, p period) (longest period) {
	times := []time.Time{p.from}
	for _, s := range samples {
		times = append(times, s.Timestamp.Time())
	}
	times = append(times, p.to)

	for i := 1; i < len(times); i++ {
		if gap := (period{times[i-1], times[i]}); gap.length() > longest.length() {
			longest = gap
		}
	}
	return longest
}

// sampleSource is a way in which samples get to the sites.
type sampleSource struct {
	name, selector string
	// maxGap is the limit for the time between two samples.
	maxGap time.Duration
	// regular is set if there is a sample every activeInterval.
	regular bool
}

// seamGap is the longest time between the samples of two sites, which have different offsets. A site copies no sample that is within
// three quarters of an interval of its own, which leaves up to 1.75 intervals. A single missing sample leaves two.
const seamGap = activeInterval * 19 / 10

var sampleSources = []sampleSource{
	{name: "scraped", selector: `{job="node",alertname=""}`, maxGap: seamGap, regular: true},
	{name: "relayed", selector: `{job="relayed",alertname=""}`, maxGap: seamGap, regular: true},
	{name: "recorded", selector: `sources:sum`, maxGap: seamGap, regular: true},
	{name: "alert", selector: `{alertname="FlagRaised",flag="` + flagAlways + `"}`, maxGap: seamGap, regular: true},
	{name: "pushed", selector: `{job="flink",__name__=~"flink_.+_Status_JVM_.+|push_time_seconds"}`, maxGap: activePushInterval},
}

// checkSamples checks all that the sites have stored in a period, in which one of them had an outage.
func (p *activePair) checkSamples(whole, outage period, survivor *activeSite) {
	t := p.t
	for _, s := range p.sites() {
		a := newAPI(t, s.nodes[0].web)
		newest := fmt.Sprintf(`min(timestamp(up{job=~"node|relayed"}) or timestamp(sources:sum)) > %d`, whole.to.Add(activeInterval).Unix())
		eventually(t, time.Minute, "the "+s.role+" has the last samples", func() bool { return len(now(t, a, newest)) == 1 })
	}

	// At either end of the outage, the samples of both sites meet.
	copied := period{outage.from.Add(activePushInterval), outage.to.Add(-activePushInterval)}
	for _, s := range p.sites() {
		for _, source := range sampleSources {
			what := fmt.Sprintf("the %s series of the %s", source.name, s.role)
			all := readRaw(t, s.nodes[0].web, source.selector, whole)
			source.check(t, what, all, whole)

			for _, n := range s.nodes[1:] {
				readRaw(t, n.web, source.selector, whole).checkEqual(t, what+" on "+n.name, all)
			}
			if source.name == "relayed" {
				all.checkEqual(t, what+", against Prometheus", readRaw(t, p.prometheus, source.selector, whole))
			}
			if s != survivor {
				all.during(copied).checkEqual(t, what+", against the other site", readRaw(t, survivor.nodes[0].web, source.selector, copied))
			}
		}
		p.checkSums(s, whole)
	}
}

// check looks for holes, for resets, and for the samples of both sites side by side.
func (source sampleSource) check(t *testing.T, what string, all rawSeries, whole period) {
	t.Helper()
	var total int
	var longest time.Duration
	all.check(t, "holes in "+what, func(_ string, samples []model.SamplePair) string {
		gap := longestGap(samples, whole)
		total, longest = total+len(samples), max(longest, gap.length())
		if gap.length() > source.maxGap {
			return fmt.Sprintf("has no sample for %s from %s", gap.length(), gap.from.Format(time.TimeOnly))
		}
		return ""
	})
	t.Logf("%s: %d series, %d samples, at most %s apart", what, len(all), total, longest.Round(time.Millisecond))

	all.check(t, "resets in "+what, func(name string, samples []model.SamplePair) string {
		for i := 1; i < len(samples) && isCounter(name); i++ {
			if samples[i].Value < samples[i-1].Value {
				return fmt.Sprintf("falls from %s to %s", samples[i-1], samples[i])
			}
		}
		return ""
	})

	// A period of n intervals has n or n+1 samples. A shift of the offset at the beginning of the outage is undone at its end.
	most := int(whole.length()/activeInterval) + 1
	all.check(t, "doubled samples in "+what, func(_ string, samples []model.SamplePair) string {
		if source.regular && len(samples) > most {
			return fmt.Sprintf("has %d samples instead of at most %d", len(samples), most)
		}
		return ""
	})
}

// isCounter reports whether the values of a series never fall. Flink exports its counters as gauges.
func isCounter(series string) bool {
	name, _, _ := strings.Cut(series, "{")
	return slices.ContainsFunc([]string{"_total", "_JVM_CPU_Time", "_ClassesLoaded", "_time_seconds"}, func(suffix string) bool {
		return strings.HasSuffix(name, suffix)
	})
}

// checkSums checks that each source counts exactly once at all times. Unlike raw samples, that shows a false stale marker.
func (p *activePair) checkSums(s *activeSite, whole period) {
	steps := promv1.Range{Start: whole.from, End: whole.to, Step: 250 * time.Millisecond}
	steps.Step = max(steps.Step, (whole.length() / 10_000).Round(time.Millisecond)) // A query may have 11,000 steps.
	for _, sum := range []string{sumOfSources, "sum(sources:sum)"} {
		expr := fmt.Sprintf("(%s or vector(0)) != %d", sum, wantedSum)
		wrong, warnings, _, err := newAPI(p.t, s.nodes[0].web).QueryRange(p.t.Context(), expr, steps)
		require.NoError(p.t, err, expr)
		assert.Empty(p.t, warnings, expr)
		assert.Empty(p.t, wrong.String(), "%s at the %s", expr, s.role)
	}
}
