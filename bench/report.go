package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strings"
	"time"
)

// line is a row of the table: a figure for each target in a scenario.
type line struct {
	scenario string
	what     string
	unit     string
	value    func(r *result) float64
	more     bool    // More is better, not less.
	must     float64 // limit for the ratio to the better peer, or for the figure itself if absolute is set
	absolute bool
	// ratio, if not nil, returns the ratio to the better peer, where it is not that of the figures.
	ratio func(o *outcome) float64
}

var lines = []line{
	{scenario: "steady", what: "ingest, server CPU", unit: "ns/sample", value: (*result).cpuPerSample, must: 0.22},
	{scenario: "steady", what: "peak RSS", unit: "B/series", value: (*result).rssPerSeries, must: 0.5},
	{scenario: "steady", what: "written to disk, all of it", unit: "B/sample", value: (*result).writtenPerSample, must: 0.7},
	{scenario: "steady", what: "query of the last hour, server CPU, geometric mean", unit: "ms", value: (*result).queryMean, must: 0.4},
	{scenario: "steady", what: "first answer after kill -9", unit: "s", value: (*result).restartSeconds, must: 1, absolute: true},
	{scenario: "steady", what: "acknowledged samples lost by it", value: (*result).lostSamples, absolute: true},
	{scenario: "million", what: "ingest with creation, server CPU", unit: "ns/sample", value: (*result).cpuPerSample, must: 0.4},
	{scenario: "million", what: "peak RSS", unit: "B/series", value: (*result).rssPerSeries, must: 0.5},
	{scenario: "million", what: "first answer after kill -9", unit: "s", value: (*result).restartSeconds, must: 5, absolute: true},
	{scenario: "million", what: "acknowledged samples lost by it", value: (*result).lostSamples, absolute: true},
	{scenario: "backfill", what: "ingest, server CPU", unit: "ns/sample", value: (*result).cpuPerSample, must: 0.35},
	{scenario: "backfill", what: "written to disk, all of it", unit: "B/sample", value: (*result).writtenPerSample, must: 1},
	{scenario: "day", what: "on disk when sealed", unit: "B/sample", value: (*result).diskPerSample, must: 0.75},
	{
		scenario: "day", what: "query of 1, 6 and 24 hours, server CPU, geometric mean; ratio to the better at each", unit: "ms",
		value: (*result).queryMean, must: 0.35, ratio: (*outcome).queryRatio,
	},
	{scenario: "day", what: "queries of 4 clients", unit: "/s", value: func(r *result) float64 { return r.perSecond }, more: true, must: 2},
	{scenario: "restart", what: "first answer after kill -9", unit: "s", value: (*result).restartSeconds, must: 0.5, absolute: true},
	{scenario: "restart", what: "acknowledged samples lost by it", value: (*result).lostSamples, absolute: true},
	{scenario: "hours", what: "ingest, server CPU", unit: "ns/sample", value: (*result).cpuPerSample, must: 0.22},
	{scenario: "hours", what: "peak RSS", unit: "B/series", value: (*result).rssPerSeries, must: 0.5},
}

func (r *result) cpuPerSample() float64     { return float64(r.cpu) / float64(r.samples) }
func (r *result) rssPerSeries() float64     { return float64(r.peakRSS) / float64(r.series) }
func (r *result) writtenPerSample() float64 { return float64(r.written) / float64(r.samples) }
func (r *result) diskPerSample() float64    { return float64(r.onDisk) / float64(r.samples) }
func (r *result) restartSeconds() float64   { return r.restart.Seconds() }
func (r *result) lostSamples() float64      { return float64(r.lost) }

// queryMean returns the geometric mean of the queries' CPU times in ms, or 0 if there were no queries.
func (r *result) queryMean() float64 {
	if len(r.queries) == 0 {
		return 0
	}
	var millis []float64
	for i := range r.queries {
		millis = append(millis, r.queryMillis(i))
	}
	return geometricMean(millis)
}

func (r *result) queryMillis(i int) float64 { return max(r.queries[i].Seconds()*1000, leastMillis) }

// queryRatios returns for each query how many times as much CPU time the first target uses as the better peer.
func (o *outcome) queryRatios() []float64 {
	peers := o.peers()
	if len(peers) == 0 {
		return nil
	}
	ratios := make([]float64, len(o.results[0].queries))
	for i := range ratios {
		best := math.Inf(1)
		for _, r := range peers {
			best = min(best, r.queryMillis(i))
		}
		ratios[i] = o.results[0].queryMillis(i) / best
	}
	return ratios
}

// queryRatio returns the geometric mean of queryRatios, or NaN if there are none.
func (o *outcome) queryRatio() float64 { return geometricMean(o.queryRatios()) }

func geometricMean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += math.Log(v)
	}
	return math.Exp(sum / float64(len(values)))
}

// leastMillis is the minimum that a query counts with, since the kernel's ticks of 10 ms can't measure less.
const leastMillis = 0.1

// row is a line with its measured values.
type row struct {
	line   line
	values []float64 // one for each target
	ratio  float64   // of the first target to the better peer
	change float64   // ratio of the first target to the baseline
}

// row returns false if the scenario has no measurement for the line.
func (l line) row(o *outcome) (row, bool) {
	r := row{line: l, ratio: math.NaN(), change: math.NaN()}
	measured := false
	for _, res := range o.results {
		v := l.value(res)
		measured = measured || v != 0
		r.values = append(r.values, v)
	}
	if b := o.baseline(); b != nil && l.value(b) > 0 {
		r.change = r.values[0] / l.value(b)
	}
	best := math.NaN()
	for _, res := range o.peers() {
		if v := l.value(res); math.IsNaN(best) || l.more && v > best || !l.more && v < best {
			best = v
		}
	}
	if best > 0 {
		r.ratio = r.values[0] / best
	}
	if l.ratio != nil {
		r.ratio = l.ratio(o)
	}
	return r, measured || l.absolute && o.results[0].atRisk > 0
}

// verdict returns whether the line is within its limit, as text.
func (r *row) verdict() string {
	got := r.ratio
	if r.line.absolute {
		got = r.values[0]
	}
	switch {
	case math.IsNaN(got):
		return ""
	case r.line.more && got >= r.line.must, !r.line.more && got <= r.line.must:
		return "yes"
	}
	return "no"
}

// demand returns the limit as text.
func (r *row) demand() string {
	sign, unit := "≤", " ×"
	if r.line.more {
		sign = "≥"
	}
	if r.line.absolute {
		if unit = ""; r.line.unit != "" {
			unit = " " + r.line.unit
		}
	}
	return sign + " " + fmt.Sprint(r.line.must) + unit
}

// run runs the chosen scenarios the given number of times. It prints a table for each run, and one for all runs.
func (c *config) run(ctx context.Context, out io.Writer, chosen []scenario, runs int) error {
	var all [][]row
	lost := int64(0)
	for n := range runs {
		var rows []row
		var outcomes []*outcome
		for i := range chosen {
			o, err := c.measure(ctx, &chosen[i])
			if err != nil {
				return fmt.Errorf("%s: %w", chosen[i].name, err)
			}
			outcomes = append(outcomes, o)
			for _, l := range lines {
				if r, ok := l.row(o); ok && l.scenario == o.scenario.name {
					rows = append(rows, r)
					progress("%s: %s: %v %s, %s to the better", r.line.scenario, r.line.what, r.values, r.line.unit, figure(r.ratio))
				}
			}
			lost += o.results[0].missing + o.results[0].lost
		}
		if runs > 1 {
			fmt.Fprintf(out, "### Run %d\n\n", n+1)
		}
		c.reportRun(out, outcomes, rows)
		all = append(all, rows)
	}
	if runs > 1 {
		reportAll(out, all)
	}
	if lost > 0 {
		return fmt.Errorf("%s does not hold what it acknowledged", c.targets[0].name)
	}
	return nil
}

func (c *config) reportRun(out io.Writer, outcomes []*outcome, rows []row) {
	fmt.Fprintf(out, "%s/%s, %d CPUs, %s; %d samples in a request, %d connections.\n",
		runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), time.Now().UTC().Format(time.DateOnly), c.batch, c.conns)
	for _, o := range outcomes {
		fmt.Fprintf(out, "%s: %d series (%d at a time), %d samples over %s, %d of a series in a request.\n",
			o.scenario.name, o.rec.series, o.rec.plan.series, o.rec.samples, o.scenario.span, o.rec.plan.perSeries)
	}
	head, rule := "\n| | |", "| --- | --- |"
	for _, r := range outcomes[0].results {
		head += " " + r.target + " " + r.version + " |"
		rule += " ---: |"
	}
	if len(c.baseline) > 0 {
		head += " ratio to the baseline |"
		rule += " ---: |"
	}
	fmt.Fprintln(out, head+" ratio to the better | must be | is |\n"+rule+" ---: | ---: | --- |")
	for _, r := range rows {
		var text strings.Builder
		fmt.Fprintf(&text, "| %s | %s |", r.line.scenario, strings.TrimSuffix(r.line.what+", "+r.line.unit, ", "))
		for _, v := range r.values {
			text.WriteString(" " + figure(v) + " |")
		}
		if len(c.baseline) > 0 {
			text.WriteString(" " + figure(r.change) + " |")
		}
		fmt.Fprintln(out, text.String(), figure(r.ratio), "|", r.demand(), "|", r.verdict(), "|")
	}
	fmt.Fprintln(out)
	for _, o := range outcomes {
		o.reportQueries(out)
		o.reportAnswers(out)
		for _, r := range o.results {
			if r.atRisk > 0 {
				fmt.Fprintf(out, "%s: %s had acknowledged %d samples when it was killed.\n", o.scenario.name, r.target, r.atRisk)
			}
			if r.missing > 0 {
				fmt.Fprintf(out, "%s: %s does not find %d acknowledged samples.\n", o.scenario.name, r.target, r.missing)
			}
			for _, f := range r.failures {
				fmt.Fprintf(out, "%s: %s failed: %s\n", o.scenario.name, r.target, f)
			}
		}
	}
	fmt.Fprintln(out)
}

// reportQueries prints the queries that use more CPU time on the first target than on the better peer.
func (o *outcome) reportQueries(out io.Writer) {
	first := o.results[0]
	if len(o.peers()) == 0 || len(first.queries) == 0 {
		return
	}
	worst, over, ratios := 0.0, 0, o.queryRatios()
	for i, q := range questions(o.scenario, o.rec) {
		ratio := ratios[i]
		worst = max(worst, ratio)
		if ratio > 1 {
			over++
			fmt.Fprintf(out, "- %s: %s takes %s ms, %s times the best of the others\n",
				q.String(), first.target, figure(first.queries[i].Seconds()*1000), figure(ratio))
		}
	}
	fmt.Fprintf(out, "%s: of %d queries %d cost %s more than the better of the others; the worst costs %s times it.\n",
		o.scenario.name, len(first.queries), over, first.target, figure(worst))
}

// reportAnswers compares the answers of all targets with Prometheus' answers.
func (o *outcome) reportAnswers(out io.Writer) {
	i := slices.IndexFunc(o.results, func(r *result) bool { return r.target == "prometheus" })
	if i < 0 || len(o.results[i].answers) == 0 {
		return
	}
	reference, asked := o.results[i], questions(o.scenario, o.rec)
	for _, r := range o.results {
		if r == reference {
			continue
		}
		same := 0
		for i := range r.answers {
			d := differ(r.answers[i], reference.answers[i])
			if d == "" {
				same++
			} else if r.target == "barograph" {
				fmt.Fprintf(out, "- %s: %s\n", asked[i].String(), d)
			}
		}
		fmt.Fprintf(out, "%s: %d of %s's %d answers equal Prometheus' to 1e-9.\n", o.scenario.name, same, r.target, len(r.answers))
	}
}

// reportAll prints one table of all runs.
func reportAll(out io.Writer, all [][]row) {
	head, rule := "### All runs\n\n| | | must be |", "| --- | --- | ---: |"
	for n := range all {
		head += fmt.Sprintf(" run %d |", n+1)
		rule += " ---: |"
	}
	fmt.Fprintln(out, head+" is |\n"+rule+" --- |")
	for i, r := range all[0] {
		var text strings.Builder
		fmt.Fprintf(&text, "| %s | %s | %s |", r.line.scenario, r.line.what, r.demand())
		verdict := "yes"
		for _, rows := range all {
			got := rows[i].ratio
			if r.line.absolute {
				got = rows[i].values[0]
			}
			text.WriteString(" " + figure(got) + " |")
			if rows[i].verdict() != "yes" {
				verdict = "no"
			}
		}
		fmt.Fprintln(out, text.String(), verdict, "|")
	}
}

func figure(v float64) string {
	switch {
	case math.IsNaN(v):
		return "-"
	case v == 0:
		return "0"
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}
