package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestNestedDifferential is TestDifferential for scalars, dates, and the subqueries that Prometheus' engine evaluates from parts.
func TestNestedDifferential(t *testing.T) {
	testenv.NoRace(t)
	cases, computed := 0, 0
	for seed := range dataSets(t, *differentialTime/2, func() { require.Greater(t, computed, cases/2) }) {
		d := newDifferential(t, seed, false)
		for range 100 {
			d.compareWith(d.atRandomTimes(d.nested(2)), false)
			cases++
		}
		d.compareWith(d.instantQuery("("+d.nested(1)+")"+d.subqueryRange()), false)
		computed += d.parts("computed")
	}
	t.Logf("%d queries: %d parts computed over columns", cases, computed)
}

// The first argument of info is evaluated over columns, unless its time decides at which time info reads its own series.
func TestInfoOverColumns(t *testing.T) {
	d := newWorkloadDifferential(t, 1)
	d.store = &fixedStore{}
	const minute = 60_000
	add := func(from, to int64, labels ...string) {
		var samples []series.Sample
		for at := from; at < to; at += minute / 4 {
			samples = append(samples, series.Sample{T: at, V: float64(at)})
		}
		ls := series.FromStrings(append(labels, "job", "api", "instance", "a")...)
		chunks := randomChunks(rand.New(rand.NewPCG(1, 1)), append(samples, series.Sample{T: to, V: staleMarker}))
		d.store.series = append(d.store.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
	}
	add(0, 60*minute, "__name__", "requests_total")
	add(0, 25*minute, "__name__", "target_info", "version", "1")
	add(25*minute, 60*minute, "__name__", "target_info", "version", "2")
	sortSeries(d.store.series)

	features := []string{"promql-experimental-functions"}
	d.plain = d.open(d.store, querier.Options{Features: features, Plain: true})
	d.again = d.plain
	d.columns = []*querier.Engine{d.open(d.store, querier.Options{Features: features, Registerer: d.metrics})}

	for expr, wantParts := range map[string]int{
		"info(rate(requests_total[2m]))":                                1,
		`sum by (version) (info(abs(requests_total), {version=~".+"}))`: 1,
		"info(rate(requests_total[2m] offset 10m))":                     0,
		"info(rate(requests_total[2m] @ 600))":                          0,
		"info(max_over_time(abs(requests_total)[2m:1m] offset 10m))":    0,
		"info(requests_total offset 10m) / on () sum(requests_total)":   1,
	} {
		before := d.parts("computed")
		d.compareWith(d.instantQuery(expr), false)
		require.Equal(t, wantParts, d.parts("computed")-before, expr)
	}
}

// instantQuery returns a query in the middle of the data.
func (d *differential) instantQuery(expr string) request {
	return request{expr: expr, ask: func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
		return e.Instant(d.context(e), expr, time.UnixMilli(1_800_000), opts)
	}}
}

// nested returns an expression with a scalar, a date, or a subquery whose function or contents are left to Prometheus' engine.
func (d *differential) nested(depth int) string {
	inner := d.pick(d.function(), d.selector(), d.aggregation(d.function()))
	if depth > 0 && d.rng.IntN(2) == 0 {
		inner = d.nested(depth - 1)
	}
	operator := d.pick("*", "/", "-", ">", "<= bool")

	switch d.rng.IntN(6) {
	case 0:
		return fmt.Sprintf("(%s) %s %s", inner, operator, d.seriesScalar())
	case 1:
		return fmt.Sprintf("%s %s (%s)", d.seriesScalar(), operator, inner)
	case 2:
		return fmt.Sprintf("(%s) %s on () %s", inner, d.pick("and", "unless"), d.pick("minute() > 20", "hour() == 1", "vector("+d.seriesScalar()+") > 3"))
	case 3:
		inner = fmt.Sprintf(d.pick("timestamp(%s)", "absent(%s)", "clamp_max(%s, scalar(count(many)))"), inner)
	}
	return d.pick("max_over_time", "count_over_time", "ts_of_last_over_time", "absent_over_time") + "((" + inner + ")" + d.subqueryRange() + ")"
}

// seriesScalar returns a scalar that depends on series.
func (d *differential) seriesScalar() string {
	one := func() string {
		return "scalar(" + d.pick("count(many)", `gauge{i="0"}`, "max(gauge)", d.selector(), `mixed{i="1"}`) + ")"
	}
	return fmt.Sprintf(d.pick("%s", "%s", "(-%s)", "(2 * %s)", "(time() - %s)", "(%s + "+one()+")"), one())
}

func (d *differential) subqueryRange() string {
	return d.pick("[5m:1m]", "[3m:17s]", "[10m:]", "[1m:2m]") + d.pick("", "", "", " offset 1m", " offset -13s", " @ 1500")
}

// Prometheus adds the offset of a subquery to the @ modifiers in it, but only if the subquery begins at the query's first step.
func TestAtModifierInSubqueryWithOffset(t *testing.T) {
	d := newDifferential(t, 8254654451087647973, false)
	for _, expr := range []string{
		"absent_over_time((avg(rate(custom[5m] @ start())) unless on () hour() == 1)[1m:2m] offset -13s)",
		"max_over_time((sum(count_over_time(custom[30m] @ 600)) + time())[1m:2m] offset -40s)",
	} {
		for _, start := range []int64{345, 360} {
			d.compareWith(d.rangeQuery(expr, querier.Window{Start: time.Unix(start, 0), End: time.Unix(900, 0), Step: 45 * time.Second}), false)
		}
	}
}
