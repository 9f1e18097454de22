package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/cog/variants"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/gauge"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// board is a dashboard. Its values of $cluster and $instance are those of two labels of a metric.
type board struct {
	uid, title, help string
	metric           string // that each instance has
	instance         string // the label behind $instance
	variables        []variable
	rows             []row
	collapsed        []string // the titles of the rows that are closed at first
}

// variable is one more choice, of a label's values.
type variable struct{ name, label, metric string }

type row struct {
	title  string
	panels []panel
}

// panel is a graph, or a number if it is a stat. In an expression, SEL selects the chosen cluster and instances, and JOB the chosen
// cluster and jobs of Flink.
type panel struct {
	title, help, unit string
	stat              bool
	trend             bool     // The stat has a sparkline.
	gauge             bool     // The stat is a gauge from 0 to 1.
	warn, bad         float64  // the values from which a stat is amber and red; 0 for none
	states            []string // what a stat shows instead of 0, 1 and so on
	empty             string   // replaces "No data"
	stacked           bool
	mirrored          bool    // The second query is drawn below the axis.
	nonzero           bool    // Values of zero are left out.
	max               float64 // of the axis; 0 for none
	queries           []query
}

// cores is the unit of CPU time per second.
const cores = "suffix: CPU"

type query struct{ expr, legend string }

// one returns the queries of a panel that has a single one.
func one(expr, legend string) []query { return []query{{expr, legend}} }

// expression fills in what SEL and JOB stand for.
func (b board) expression(e string) string {
	return strings.NewReplacer("SEL", `cluster=~"$cluster",`+b.instance+`=~"$instance"`, "JOB", `cluster=~"$cluster",job_name=~"$job_name"`).Replace(e)
}

// selectorEnd matches the matchers of a selector, and its range if it has one.
var selectorEnd = regexp.MustCompile(`\{[^}]*\}(\[[^\]]*\])?`)

// whileCurrent empties an expression that has no value at the end of the range. A stat with a sparkline shows the last value of the
// range, and would otherwise go on showing that of a target that is down.
func whileCurrent(expr string) string {
	return expr + " and on () " + selectorEnd.ReplaceAllString(expr, "$0 @ end()")
}

var source = common.DataSourceRef{Type: cog.ToPtr("prometheus"), Uid: cog.ToPtr("$datasource")}

// choice is a variable with the values of a label, all of them at first.
func choice(name, title, definition string) *dashboard.QueryVariableBuilder {
	return dashboard.NewQueryVariableBuilder(name).Label(title).Datasource(source).
		Query(dashboard.StringOrMap{String: cog.ToPtr(definition)}).Definition(definition).
		Refresh(dashboard.VariableRefreshOnTimeRangeChanged).Sort(dashboard.VariableSortAlphabeticalAsc).
		Multi(true).IncludeAll(true).AllValue(".*").
		Current(dashboard.VariableOption{
			Text:  dashboard.StringOrArrayOfString{ArrayOfString: []string{"All"}},
			Value: dashboard.StringOrArrayOfString{ArrayOfString: []string{"$__all"}},
		})
}

func (b board) build() (dashboard.Dashboard, error) {
	d := dashboard.NewDashboardBuilder(b.title).Uid(b.uid).Description(b.help).Tags([]string{"barograph"}).
		Editable().Tooltip(dashboard.DashboardCursorSyncCrosshair).Time("now-1h", "now").Refresh("30s").Timezone("browser").
		Link(dashboard.NewDashboardLinkBuilder("Dashboards").Type(dashboard.DashboardLinkTypeDashboards).Tags([]string{"barograph"}).AsDropdown(true).KeepTime(true)).
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Data source").Type("prometheus")).
		WithVariable(choice("cluster", "Cluster", "label_values("+b.metric+", cluster)")).
		WithVariable(choice("instance", "Instance", "label_values("+b.metric+`{cluster=~"$cluster"}, `+b.instance+")"))
	for _, v := range b.variables {
		d.WithVariable(choice(v.name, v.label, "label_values("+v.metric+`{cluster=~"$cluster"}, `+v.name+")"))
	}
	id := uint32(0)
	for _, r := range b.rows {
		id++
		header := dashboard.NewRowBuilder(r.title).Id(id)
		var below []cog.Builder[dashboard.Panel]
		for _, p := range r.panels {
			id++
			if built := b.panel(id, p, len(r.panels)); slices.Contains(b.collapsed, r.title) {
				header.WithPanel(built) // This collapses the row.
			} else {
				below = append(below, built)
			}
		}
		d.WithRow(header)
		for _, p := range below {
			d.WithPanel(p)
		}
	}
	return d.Build()
}

// thresholds returns the colours of a stat.
func (p panel) thresholds() *dashboard.ThresholdsConfigBuilder {
	steps := []dashboard.Threshold{{Color: "text"}}
	if p.bad != 0 {
		steps[0].Color = "green"
		if p.warn != 0 {
			steps = append(steps, dashboard.Threshold{Color: "orange", Value: &p.warn})
		}
		steps = append(steps, dashboard.Threshold{Color: "red", Value: &p.bad})
	}
	return dashboard.NewThresholdsConfigBuilder().Mode(dashboard.ThresholdsModeAbsolute).Steps(steps)
}

// panel builds one of the count panels of a row. Stats share the width of their row equally.
func (b board) panel(id uint32, p panel, count int) cog.Builder[dashboard.Panel] {
	var targets []cog.Builder[variants.Dataquery]
	for i, q := range p.queries {
		if p.nonzero {
			q.expr += " > 0"
		}
		if p.trend {
			q.expr = whileCurrent(q.expr)
		}
		t := prometheus.NewDataqueryBuilder().RefId(string(rune('A' + i))).Datasource(source).
			Expr(b.expression(q.expr)).LegendFormat(q.legend)
		if p.stat && !p.trend {
			t.Instant()
		} else {
			t.Range()
		}
		targets = append(targets, t)
	}
	last := common.NewReduceDataOptionsBuilder().Calcs([]string{"lastNotNull"})
	if p.gauge {
		return gauge.NewPanelBuilder().Id(id).Orientation(common.VizOrientationAuto).Title(p.title).Description(p.help).Unit(p.unit).Datasource(source).Targets(targets).Span(uint32(24 / count)).Height(4).
			Min(0).Max(1).ShowThresholdMarkers(true).Thresholds(p.thresholds()).ReduceOptions(last)
	}
	if p.stat {
		s := stat.NewPanelBuilder().Id(id).Orientation(common.VizOrientationAuto).Title(p.title).Description(p.help).Unit(p.unit).Datasource(source).Targets(targets).Span(uint32(24 / count)).Height(4).
			ColorMode(common.BigValueColorModeValue).GraphMode(common.BigValueGraphModeNone).
			Thresholds(p.thresholds()).ReduceOptions(last)
		if p.trend {
			s.GraphMode(common.BigValueGraphModeArea)
		}
		if p.states != nil {
			texts := map[string]dashboard.ValueMappingResult{}
			for value, text := range p.states {
				texts[strconv.Itoa(value)] = dashboard.ValueMappingResult{Text: &text}
			}
			s.Mappings([]dashboard.ValueMapping{{ValueMap: &dashboard.ValueMap{Type: dashboard.MappingTypeValueToText, Options: texts}}})
		}
		if p.empty != "" {
			s.NoValue(p.empty)
		}
		return s
	}
	g := timeseries.NewPanelBuilder().Id(id).Title(p.title).Description(p.help).Unit(p.unit).Datasource(source).Targets(targets).Span(8).Height(8).
		ShowPoints(common.VisibilityModeNever).
		Legend(common.NewVizLegendOptionsBuilder().ShowLegend(true).DisplayMode(common.LegendDisplayModeList).Placement(common.LegendPlacementBottom)).
		Tooltip(common.NewVizTooltipOptionsBuilder().Mode(common.TooltipDisplayModeMulti).Sort(common.SortOrderDescending))
	if p.mirrored {
		g.OverrideByQuery("B", []dashboard.DynamicConfigValue{{Id: "custom.transform", Value: common.GraphTransformNegativeY}})
	} else {
		g.Min(0)
	}
	if p.nonzero {
		g.ShowPoints(common.VisibilityModeAuto)
	}
	if p.stacked {
		g.Stacking(common.NewStackingConfigBuilder().Mode(common.StackingModeNormal)).FillOpacity(30).LineWidth(1)
	}
	if p.empty != "" {
		g.NoValue(p.empty)
	}
	if p.max != 0 {
		g.Max(p.max)
	}
	return g
}
