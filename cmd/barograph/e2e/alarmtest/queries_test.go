package alarmtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const docs = "../../../../docs/"

// query is a query of a panel, or a rule.
type query struct {
	// name is that of a rule, or "dashboard/row/panel/reference".
	name, expr string

	record  string // of a recording rule
	alert   bool
	pending time.Duration // the alert's for

	// lastOfRange is set for a stat that shows the last value of a range query.
	lastOfRange bool
	// thresholds are the values at which a stat turns amber or red, in ascending order.
	thresholds []float64
}

func readQueries(t *testing.T) (all []query) {
	read := func(pattern string, parse func(*testing.T, []byte) []query) {
		files, err := filepath.Glob(docs + pattern)
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			all = append(all, parse(t, text)...)
		}
	}
	read("grafana/*.json", dashboardQueries)
	read("examples/*.rules.yml", ruleQueries)
	read("examples/*.alerts.yml", ruleQueries)

	names := map[string]bool{}
	for _, q := range all {
		require.False(t, names[q.name], "two queries are called %s", q.name)
		names[q.name] = true
	}
	return all
}

type panel struct {
	Type, Title string
	Panels      []panel // of a collapsed row
	Targets     []struct {
		RefID, Expr string
		Instant     bool
	}
	FieldConfig struct {
		Defaults struct {
			Thresholds struct{ Steps []struct{ Value *float64 } }
		}
	}
}

// dashboardQueries gives each variable the value "All".
func dashboardQueries(t *testing.T, text []byte) (all []query) {
	var dashboard struct {
		UID        string
		Templating struct{ List []struct{ Name string } }
		Panels     []panel
	}
	require.NoError(t, json.Unmarshal(text, &dashboard))
	values := []string{"$__rate_interval", model.Duration(4 * scrapeInterval).String()}
	for _, v := range dashboard.Templating.List {
		values = append(values, "$"+v.Name, ".*")
	}
	variables := strings.NewReplacer(values...)

	var panels []panel
	for _, p := range dashboard.Panels {
		panels = append(append(panels, p), p.Panels...)
	}
	var row string
	for _, p := range panels {
		if p.Type == "row" {
			row = p.Title
		}
		var thresholds []float64
		for _, s := range p.FieldConfig.Defaults.Thresholds.Steps {
			if s.Value != nil {
				thresholds = append(thresholds, *s.Value)
			}
		}
		for _, target := range p.Targets {
			all = append(all, query{
				name: fmt.Sprintf("%s/%s/%s/%s", dashboard.UID, row, p.Title, target.RefID), expr: variables.Replace(target.Expr),
				lastOfRange: p.Type != "timeseries" && !target.Instant, thresholds: thresholds,
			})
		}
	}
	return all
}

func ruleQueries(t *testing.T, text []byte) (all []query) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Record, Expr string
				For                 model.Duration
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &file))
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			all = append(all, query{name: cmp.Or(r.Alert, r.Record), expr: r.Expr, record: r.Record, alert: r.Alert != "", pending: time.Duration(r.For)})
		}
	}
	return all
}

// point is a series at a time after the onset.
type point struct {
	after  time.Duration
	series string
}

// shown has the values of a panel or a recording rule. For an alert it has a 1 wherever that fires.
type shown map[point]float64

// horizon is how long after the onset a disturbance may matter. Alerts look back for hours, and panels at most for one.
func (q query) horizon() time.Duration {
	if q.alert {
		return end - onset
	}
	return time.Hour
}

// show evaluates a query from the onset on, for a duration.
func (s *store) show(q query, duration time.Duration) shown {
	// A stat shows at each step what it would if its range ended there.
	expr := strings.ReplaceAll(q.expr, " @ end()", "")

	values := shown{}
	for _, series := range s.rangeQuery(expr, onset-q.pending, onset+duration) {
		name := series.Metric.String()
		var activeAt int64
		for i, p := range series.Floats {
			if i == 0 || series.Floats[i-1].T != p.T-step.Milliseconds() {
				activeAt = p.T
			}
			at := point{time.Duration(p.T)*time.Millisecond - queryLag - onset, name}
			switch {
			case !q.alert:
				values[at] = p.F
			case p.T-activeAt >= q.pending.Milliseconds():
				values[at] = 1
			}
		}
	}
	return values
}

// first returns the earliest point for which a condition holds.
func (s shown) first(condition func(point, float64) bool) (point, bool) {
	var found []point
	for p, v := range s {
		if condition(p, v) {
			found = append(found, p)
		}
	}
	if len(found) == 0 {
		return point{}, false
	}
	return slices.MinFunc(found, func(a, b point) int { return cmp.Or(cmp.Compare(a.after, b.after), cmp.Compare(a.series, b.series)) }), true
}
