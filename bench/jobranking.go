package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
)

// jobCost is one measurement.
type jobCost struct {
	cpu    float64 // seconds for one request or sample
	memory float64 // anonymous resident bytes afterwards
}

func byCPU(c jobCost) float64    { return c.cpu }
func byMemory(c jobCost) float64 { return c.memory }

// jobRow has the measurements of a job. The maps are by target.
type jobRow struct {
	job
	costs     map[string][]jobCost
	rejected  map[string]string // why a target has no figures
	unchecked bool              // Nothing was there to compare Barograph's answer with.
}

func newJobRow(j job) *jobRow {
	return &jobRow{job: j, costs: map[string][]jobCost{}, rejected: map[string]string{}}
}

func (r *jobRow) record(db *database, c jobCost) {
	r.costs[db.target.name] = append(r.costs[db.target.name], c)
}

// spreadLastCost takes the last measurement of each target, and adds its CPU time to each of the earlier ones.
func (r *jobRow) spreadLastCost() {
	for name, costs := range r.costs {
		earlier, last := costs[:len(costs)-1], costs[len(costs)-1]
		for i, c := range earlier {
			earlier[i] = jobCost{c.cpu + last.cpu, max(c.memory, last.memory)}
		}
		r.costs[name] = earlier
	}
}

// compare returns an error if Barograph's answer is not the right one, and rejects other targets with wrong answers. If want is
// nil, the right answer is that of Prometheus, or else that of the baseline.
func (r *jobRow) compare(answers map[string]queryResult, want queryResult) error {
	for _, reference := range []string{"prometheus", baselineName} {
		if want == nil && answers[reference] != nil {
			want = answers[reference]
			if len(want) == 0 {
				return errors.New("the answer of " + reference + " is empty")
			}
		}
	}
	if want == nil {
		want, r.unchecked = answers["barograph"], true
	}

	// VictoriaMetrics rounds, extrapolates and looks back differently. It only has to do about as much work.
	const victoriaTolerance = 0.1
	var err error
	for name, got := range answers {
		difference := differ(got, want)
		switch {
		case name == "victoria-metrics":
			if math.Abs(float64(got.points()-want.points())) > victoriaTolerance*float64(want.points()) {
				r.rejected[name] = fmt.Sprintf("%d points against %d", got.points(), want.points())
			}
		case difference != "" && name == "barograph":
			err = errors.New("wrong answer: " + difference)
		case difference != "":
			r.rejected[name] = "wrong answer"
		}
	}
	return err
}

// values returns one kind of figure from all measurements of a target, in ascending order.
func (r *jobRow) values(target string, by func(jobCost) float64) (values []float64) {
	for _, c := range r.costs[target] {
		if r.rejected[target] == "" {
			values = append(values, by(c))
		}
	}
	slices.Sort(values)
	return values
}

// best returns the lowest median of some targets. It is NaN if none of them has figures.
func (r *jobRow) best(by func(jobCost) float64, targets ...string) float64 {
	best := math.NaN()
	for _, target := range targets {
		values := r.values(target, by)
		if len(values) > 0 && (math.IsNaN(best) || median(values) < best) {
			best = median(values)
		}
	}
	return best
}

func (r *jobRow) toPeer(by func(jobCost) float64) float64 {
	return r.best(by, "barograph") / r.best(by, "victoria-metrics", "prometheus")
}

func (r *jobRow) toBaseline(by func(jobCost) float64) float64 {
	return r.best(by, "barograph") / r.best(by, baselineName)
}

func (r *jobRow) isPerSample() bool {
	return strings.HasPrefix(r.name, "write/") || strings.HasPrefix(r.name, "scrape/")
}

// score ranks the rows that miss the goal. The ratio of a cheap request is mostly that of the HTTP servers, so it has none.
func (r *jobRow) score() float64 {
	const goal, cheapRequest = 0.5, 0.002 // The latter is in CPU seconds.
	isCheap := !r.isPerSample() && r.best(byCPU, "barograph") < cheapRequest
	if r.toPeer(byCPU) > goal && !isCheap {
		return r.toPeer(byCPU) * r.weight
	}
	return math.NaN()
}

// withRange formats the median of a target's measurements, and their range.
func (r *jobRow) withRange(target string, by func(jobCost) float64, scale float64) string {
	text, values := figure(r.best(by, target)*scale), r.values(target, by)
	if len(values) > 1 {
		text += fmt.Sprintf(" (%s to %s)", figure(values[0]*scale), figure(values[len(values)-1]*scale))
	}
	return text
}

const jobTableHeader = "| Row | CPU in | Barograph | Baseline | VictoriaMetrics | Prometheus | Ratio | To baseline " +
	"| Memory, MiB | Of baseline | Memory ratio | Score | Notes |\n|---|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---|"

func (r *jobRow) String() string {
	unit, scale := "ms", 1e3
	if r.isPerSample() {
		unit, scale = "µs/sample", 1e6
	}

	var notes []string
	for _, name := range slices.Sorted(maps.Keys(r.rejected)) {
		notes = append(notes, name+": "+r.rejected[name])
	}
	if r.unchecked {
		notes = append(notes, "not checked without prometheus or -baseline")
	}

	const perMiB = 1.0 / (1 << 20)
	return "| " + strings.Join([]string{
		r.name, unit, r.withRange("barograph", byCPU, scale), r.withRange(baselineName, byCPU, scale),
		figure(r.best(byCPU, "victoria-metrics") * scale), figure(r.best(byCPU, "prometheus") * scale),
		figure(r.toPeer(byCPU)), figure(r.toBaseline(byCPU)),
		r.withRange("barograph", byMemory, perMiB), r.withRange(baselineName, byMemory, perMiB), figure(r.toPeer(byMemory)),
		figure(r.score()), strings.Join(notes, "; "),
	}, " | ") + " |"
}

// jobRanking has the rows by name.
type jobRanking map[string]*jobRow

// add adds a row, whose measurements join those of earlier runs.
func (all jobRanking) add(r *jobRow) {
	if earlier := all[r.name]; earlier != nil {
		for name, costs := range earlier.costs {
			r.costs[name] = append(r.costs[name], costs...)
		}
		maps.Copy(r.rejected, earlier.rejected)
	}
	all[r.name] = r
}

// jobGroups are the rows on the large input whose ratios are summarized.
var jobGroups = []struct {
	name, rows string
	by         func(jobCost) float64
}{
	{"lists with a regex or `!~`", "(read|flushed|days)/values-regex|read/(series-limit|names-regex)", byCPU},
	{"new selectors and `/series` on disk", "flushed/(series|labels-regex|names-of-namespace|values-wide|negative|regex.*)|days/series", byCPU},
	{"federation, remote read, raw samples and tables", "read/(federate|remote-.*|raw.*|table.*)", byCPU},
	{"memory of scraping text formats", "scrape/(text|openmetrics|.*churn)", byMemory},
	{"writes in random order", "write/out-of-order", byCPU},
	{"all but `chore/`, `deleted/` and `variables/`", "(write|scrape|read|flushed|native|days)/.*", byCPU},
}

// print prints the rows with the worst first, and then summaries.
func (all jobRanking) print(out io.Writer) {
	rows := slices.SortedFunc(maps.Values(all), func(a, b *jobRow) int {
		return cmp.Or(cmp.Compare(b.score(), a.score()), cmp.Compare(b.toPeer(byCPU), a.toPeer(byCPU)), cmp.Compare(a.name, b.name))
	})
	fmt.Fprintln(out, jobTableHeader)
	for _, r := range rows {
		fmt.Fprintln(out, r)
	}

	fmt.Fprintln(out, "\n| Large rows | Ratio to the better peer | Ratio to the baseline |\n|---|---|---|")
	for _, group := range jobGroups {
		members := regexp.MustCompile("^(" + group.rows + ")/large$")
		var toPeer, toBaseline []float64
		for _, r := range rows {
			if members.MatchString(r.name) {
				toPeer, toBaseline = append(toPeer, r.toPeer(group.by)), append(toBaseline, r.toBaseline(group.by))
			}
		}
		fmt.Fprintf(out, "| %s | %s | %s |\n", group.name, summarizeRatios(toPeer), summarizeRatios(toBaseline))
	}

	for _, r := range rows {
		none := all[strings.Replace(r.name, "deleted/1000", "deleted/none", 1)]
		if none != nil && none != r {
			times := func(target string) string { return figure(r.best(byCPU, target) / none.best(byCPU, target)) }
			fmt.Fprintf(out, "\n%s takes %s times the CPU of %s (baseline: %s).\n", r.name, times("barograph"), none.name, times(baselineName))
		}
	}
}

// summarizeRatios leaves out the rows that have no ratio.
func summarizeRatios(ratios []float64) string {
	ratios = slices.DeleteFunc(ratios, math.IsNaN)
	if len(ratios) == 0 {
		return noFigure
	}
	return fmt.Sprintf("%s to %s; geometric mean of %d: %s", figure(slices.Min(ratios)), figure(slices.Max(ratios)), len(ratios), figure(geometricMean(ratios)))
}
