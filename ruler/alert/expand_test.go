package alert_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/template"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
)

const defs = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"

var (
	element = promql.Sample{Metric: labels.FromStrings("__name__", "up", "instance", "web-1.example.org:9100", "job", "node"), F: 12345.678}
	address = &url.URL{Scheme: "http", Host: "rules.example.org", Path: "/base"}
)

func answer(_ context.Context, expr string, _ time.Time) (promql.Vector, error) {
	if expr == "none" {
		return nil, nil
	}
	return promql.Vector{
		{Metric: labels.FromStrings("instance", "b", "__value__", "x"), F: 2},
		{Metric: labels.FromStrings("instance", "a"), F: math.NaN()},
	}, nil
}

var errMissing = errors.New("shards are missing")

func expander() *alert.Expander {
	e := &alert.Expander{
		External: labels.FromStrings("region", "eu"), URL: address, Logger: slog.New(slog.DiscardHandler),
		Query: func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
			return answer(ctx, expr, time.UnixMilli(at))
		},
		Passes: func(err error) bool { return errors.Is(err, errMissing) },
	}
	e.Limits.EnsureDefaults()
	return e
}

func expand(t testing.TB, e *alert.Expander, text string) string {
	r := &rules.Rule{Name: "Down", Annotations: labels.FromStrings("summary", text)}
	found, err := e.Found(t.Context(), new(alert.Memory), r, 1_700_000_000_123, promql.Vector{element})
	require.NoError(t, err)
	require.Equal(t, labels.FromStrings("alertname", "Down", "instance", "web-1.example.org:9100", "job", "node"), found[0].Labels)
	return found[0].Annotations.Get("summary")
}

func peerExpand(text string) (string, error) {
	data := template.AlertTemplateData(element.Metric.Map(), map[string]string{"region": "eu"}, address.String(), element)
	return template.NewTemplateExpander(context.Background(), defs+text, "__alert_Down", data, model.Time(1_700_000_000_123), answer, address, nil).Expand()
}

var templates = []string{
	"", "plain", "{{ $value }}", "{{ $labels.instance }} of {{ .Labels.job }}{{ $labels.missing }}",
	"{{ $externalLabels.region }} {{ $externalURL }} {{ externalURL }} {{ pathPrefix }}",
	"{{ humanize $value }} {{ $value | humanize1024 }} {{ humanizeDuration 3661 }} {{ humanizePercentage 0.123 }} {{ humanizeTimestamp 1700000000 }}",
	`{{ range query "up" }}{{ .Labels.instance }}={{ .Value }};{{ else }}nothing{{ end }}`,
	`{{ range query "none" }}x{{ else }}nothing{{ end }}`,
	`{{ range $i, $s := query "up" | sortByLabel "instance" }}{{ $i }}{{ label "instance" $s }}{{ value $s }}{{ strvalue $s }}{{ end }}`,
	`{{ with query "up" }}{{ . | first | value | printf "%.1f" }}{{ end }}{{ first (query "none") }}`,
	`{{ define "x" }}<{{ .arg0 }}{{ if .arg1 }}!{{ else }}?{{ end }}>{{ end }}{{ template "x" (args 1 true) }}{{ template "x" (args "a" false) }}`,
	`{{ reReplaceAll "(.*):(.*)" "$2 on $1" $labels.instance }} {{ match "we.*" "web" }} {{ toUpper "a" }}{{ toLower "B" }}{{ title "some words" }}`,
	`{{ stripPort $labels.instance }} {{ stripDomain $labels.instance }} {{ graphLink "up" }} {{ tableLink "up" }} {{ safeHtml "<a>" }}`,
	`{{ now }} {{ toTime $value }} {{ toDuration 1.5 }} {{ parseDuration "1h" }} {{ urlQueryEscape "a b" }}`,
	`{{ if gt $value 100.0 }}{{ $x := 1 }}{{ $x = 2 }}{{ $x }}{{ end }}{{- /* a comment */ -}} trimmed {{- "  x" }}`,
	`{{ (query "up" | first).Labels.instance }} {{ len (printf "%d" 5) }} {{ index $labels "job" }} {{ printf "%q" "a\"b" }}` + "{{ `raw` }}",
	`{{ $labels.instance`, `{{ nosuch }}`, `{{ humanize "x" }}`, `{{ range 3 }}{{ . }}{{ break }}{{ end }}{{ and 1 0 }}{{ not true }}{{ 'a' }} {{ 1e3 }} {{ nil }}`,
	`{{ range 3 }}{{ if eq . 1 }}{{ continue }}{{ end }}{{ . }}{{ end }}`, `{{ .Labels }}`, `{{ block "b" . }}{{ .Value }}{{ end }}`,
	`{ {{- $labels.job -}} }`, `{ {{- define "x" }}{{ end -}} { range 1000000000 }}{ {{- define "y" }}{{ end -}} {end}}`, `{{ __step -1000000 }}`,
	`{{ print 1 2 "a" $labels }}{{ println "a" 1 }}{{ html "<" 1 }}{{ js "'" }}{{ urlquery "a b" }}{{ printf "%[2]s%[1]d" 1 "a" }}{{ args 1 "a" }}`,
	`{{ (toTime 0).Format "2006" | len }}{{ $labels.missing | print }}{{ $labels.Compact }}{{ if false }}{{ else if true }}a{{ end }}`,
}

func TestTemplatesAsPrometheus(t *testing.T) {
	for _, text := range templates {
		want, err := peerExpand(text)
		if err != nil {
			require.Contains(t, expand(t, expander(), text), "<error expanding template: error ", text)
			continue
		}
		require.Equal(t, want, expand(t, expander(), text), text)
	}
}

func FuzzTemplates(f *testing.F) {
	for _, text := range templates {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "range") || strings.Contains(text, "template") || strings.Contains(text, "define") ||
			strings.Contains(text, "block") || strings.Contains(text, "printf") || len(text) > 300 || strings.Contains(text, "__") {
			expand(t, expander(), text) // Prometheus may never return from these.
			return
		}
		want, err := peerExpand(text)
		got := expand(t, expander(), text)
		if err == nil {
			require.Equal(t, want, got)
		} else {
			require.Contains(t, got, "<error expanding template: error ")
		}
	})
}

func TestRunawayTemplates(t *testing.T) {
	for _, text := range []string{
		`{{ range 1000000000 }}{{ end }}`,
		`{{ range 1000000000 }}x{{ end }}`,
		`{{ range 9000 }}` + strings.Repeat("x", 60_000) + `{{ end }}`,
		`{{ define "x" }}{{ template "x" . }}{{ template "x" . }}{{ end }}{{ template "x" . }}`,
		`{{ $x := "0123456789" }}{{ range 64 }}{{ $x = print $x $x }}{{ end }}`,
		`{{ $x := "0123456789" }}{{ range 64 }}{{ $x = html (printf "&%s&%s" $x $x) }}{{ end }}`,
		`{{ printf "%1000000d%1000000d%1000000d" 1 2 3 }}`,
		`{{ printf "%*d" 1000000 1 }}`,
		`{{ $x := printf "%0999d" 1 }}{{ range 6 }}{{ $x = print $x $x }}{{ end }}{{ reReplaceAll "" $x $x }}`,
	} {
		got := expand(t, expander(), text)
		require.Contains(t, got, "<error expanding template: error executing template", text)
		require.Less(t, len(got), 70_000)
	}
}

// A temporary error of a query is returned after one attempt. Labels need the result, annotations don't.
func TestTemplatesThatLackAnAnswer(t *testing.T) {
	two := promql.Vector{element, {Metric: labels.FromStrings("instance", "b"), F: 1}}
	asks := labels.FromStrings("x", `{{ with query "up" }}{{ . | first | value }}{{ end }}`)
	for _, c := range []struct {
		rule  rules.Rule
		fails error
		found int
		want  error
		asked int
	}{
		{rules.Rule{Labels: asks}, errMissing, 0, errMissing, 1},
		{rules.Rule{Annotations: asks}, errMissing, 2, errMissing, 1},
		{rules.Rule{Labels: asks}, errors.New("parse error"), 2, nil, 2},
		{rules.Rule{Annotations: asks}, errors.New("parse error"), 2, nil, 2},
	} {
		e, asked := expander(), 0
		e.Query = func(context.Context, string, int64) (promql.Vector, error) {
			asked++
			return nil, c.fails
		}
		c.rule.Name = "Down"
		found, err := e.Found(t.Context(), new(alert.Memory), &c.rule, 1000, two)
		require.Equal(t, c.want, err)
		require.Equal(t, c.asked, asked)
		require.Len(t, found, c.found)
		for _, f := range found {
			require.Contains(t, f.Labels.Get("x")+f.Annotations.Get("x"), c.fails.Error())
		}
	}
}

// A template that fails for many alerts is logged once.
func TestFailedTemplatesAreLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	e := expander()
	e.Logger = slog.New(slog.NewTextHandler(&log, nil))
	r := &rules.Rule{Name: "Down", Labels: labels.FromStrings("team", "{{ .Team }}"), Annotations: labels.FromStrings("summary", "{{ .Nope }}")}
	vector := make(promql.Vector, 100)
	for i := range vector {
		vector[i].Metric = labels.FromStrings("instance", strconv.Itoa(i))
	}
	found, err := e.Found(t.Context(), new(alert.Memory), r, 1000, vector)
	require.NoError(t, err)
	require.Len(t, found, 100)
	for _, f := range found {
		require.Contains(t, f.Annotations.Get("summary"), "error expanding template")
	}
	require.Equal(t, 2, strings.Count(log.String(), "\n"), "one for each template")
	require.Contains(t, log.String(), "Team")
	require.Contains(t, log.String(), "Nope")
}

// Neither an alert nor its series have the type or the unit of a metric, even if the rule sets them.
func TestAlertsHaveNoTypeOrUnit(t *testing.T) {
	typed := promql.Sample{Metric: labels.FromStrings("__name__", "wait", "__type__", "gauge", "__unit__", "seconds", "job", "a")}
	r := &rules.Rule{
		Name: "Slow", Labels: labels.FromStrings("__type__", "counter", "__unit__", "bytes"),
		Annotations: labels.FromStrings("unit", "{{ $labels.__unit__ }}"),
	}
	found, err := expander().Found(t.Context(), new(alert.Memory), r, 0, promql.Vector{typed})
	require.NoError(t, err)
	require.Equal(t, `{alertname="Slow", job="a"}`, found[0].Labels.String())
	require.Equal(t, "seconds", found[0].Annotations.Get("unit"))

	firing := &alert.Alert{Labels: found[0].Labels, State: alert.Firing}
	samples := alert.Samples(r.Name, r.Labels, []*alert.Alert{firing})
	require.Equal(t, `{__name__="ALERTS", alertname="Slow", alertstate="firing", job="a"}`, samples[0].Labels.String())
	require.Equal(t, `{__name__="ALERTS_FOR_STATE", alertname="Slow", job="a"}`, samples[1].Labels.String())
	require.Empty(t, firing.SeriesLabel(r.Labels, "__type__"))
}
