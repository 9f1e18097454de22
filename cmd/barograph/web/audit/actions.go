package audit

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/form"
)

// action describes the records of a route.
type action struct {
	name string
	// path and params are the wildcards of the pattern and the request parameters that name the subject.
	path, params []string
	// ruleGroup is set if the body is a rule group rather than a form. Parsing it is left to the handler, which has limits
	// for that: see NameGroup.
	ruleGroup bool
	// result describes a successful response.
	result func(body []byte) []slog.Attr
	// summarized is set if requests are counted instead of being logged one by one.
	summarized bool
}

// Reload is the action of a configuration reload.
const Reload = "reload"

var (
	deleteSeries    = &action{name: "delete_series", params: []string{"match[]", "start", "end"}}
	cleanTombstones = &action{name: "clean_tombstones"}
	snapshot        = &action{name: "snapshot", result: snapshotName}
	reload          = &action{name: Reload}
	quit            = &action{name: "quit"}
)

// actions has the audited routes, by their patterns.
var actions = map[string]*action{
	"POST /config/v1/rules/{namespace}":           {name: "set_rule_group", path: []string{"namespace"}, params: []string{"owner", "global", "partial_response"}, ruleGroup: true},
	"DELETE /config/v1/rules/{namespace}":         {name: "delete_rule_namespace", path: []string{"namespace"}, params: []string{"owner"}},
	"DELETE /config/v1/rules/{namespace}/{group}": {name: "delete_rule_group", path: []string{"namespace", "group"}, params: []string{"owner"}},

	"POST /api/v2/alerts":           {name: "post_alerts", summarized: true},
	"POST /api/v2/silences":         {name: "set_silence"},
	"DELETE /api/v2/silence/{id}":   {name: "end_silence", path: []string{"id"}},
	"POST /api/v2/acknowledgements": {name: "acknowledge"},
	"POST /api/v2/receivers/test":   {name: "test_receiver"},

	"POST /api/v1/import/chunks":  {name: "import_chunks", summarized: true},
	"POST /api/v1/import/catalog": {name: "import_catalog", result: addedGroups},

	"POST /api/v1/admin/tsdb/delete_series":    deleteSeries,
	"PUT /api/v1/admin/tsdb/delete_series":     deleteSeries,
	"POST /api/v1/admin/tsdb/clean_tombstones": cleanTombstones,
	"PUT /api/v1/admin/tsdb/clean_tombstones":  cleanTombstones,
	"POST /api/v1/admin/tsdb/snapshot":         snapshot,
	"PUT /api/v1/admin/tsdb/snapshot":          snapshot,
	"POST /api/v1/admin/storage/flush":         {name: "flush"},
	"POST /api/v1/admin/storage/seal":          {name: "seal"},
	"POST /api/v1/admin/storage/downsample":    {name: "downsample"},
	"POST /api/v1/admin/backup":                {name: "backup", params: []string{"resolve_fork", "start_over"}},
	"POST /api/v1/admin/queries/end":           {name: "end_query", params: []string{"id"}},
	"POST /api/v1/admin/retention/confirm":     {name: "confirm_retention", params: []string{"id"}},

	"POST /api/v1/cluster/drain":            {name: "drain", params: []string{"node"}},
	"POST /api/v1/cluster/undrain":          {name: "undrain", params: []string{"node"}},
	"POST /api/v1/cluster/remove":           {name: "remove", params: []string{"node", "force"}},
	"POST /api/v1/cluster/recover":          {name: "recover", params: []string{"confirm", "reset_state"}},
	"POST /api/v1/cluster/regroup":          {name: "regroup"},
	"POST /api/v1/cluster/regroup/pause":    {name: "pause_regroup"},
	"POST /api/v1/cluster/acknowledge-loss": {name: "acknowledge_loss"},
	"POST /api/v1/cluster/finalize":         {name: "finalize_upgrade"},
	"POST /api/v1/cluster/check-promotion":  {name: "check_promotion"},
	"POST /api/v1/cluster/promote":          {name: "promote"},
	"POST /api/v1/cluster/demote":           {name: "demote"},

	"POST /-/reload": reload,
	"PUT /-/reload":  reload,
	"POST /-/quit":   quit,
	"PUT /-/quit":    quit,
}

// Audits reports whether the requests of a route are logged. The pattern is that of http.ServeMux.
func Audits(pattern string) bool { return actions[pattern] != nil }

// bounds limit the text of a client in one record.
type bounds struct {
	values int // for each parameter
	bytes  int // for each value
}

var (
	// wide bounds apply to requests that may have changed something.
	wide   = bounds{values: 100, bytes: 1024}
	narrow = bounds{values: 4, bytes: 256}
)

func (b bounds) clip(s string) string { return excerpt.Head(s, b.bytes, "…") }

// subject returns what a request refers to.
func (a *action) subject(x *exchange, b bounds) (attrs []slog.Attr) {
	r := x.request
	for _, name := range a.path {
		attrs = append(attrs, slog.String(name, b.clip(r.PathValue(name))))
	}
	for _, attr := range x.described {
		if text := attr.Value.String(); text != "" {
			attrs = append(attrs, slog.String(attr.Key, b.clip(text)))
		}
	}
	if len(a.params) == 0 {
		return attrs
	}
	params := parseForm(r, x.body.kept)
	for _, param := range a.params {
		values := params[param]
		name, isList := strings.CutSuffix(param, "[]")
		switch {
		case len(values) == 0:
		case !isList:
			attrs = append(attrs, slog.String(name, b.clip(values[0])))
		default:
			listed := make([]string, min(len(values), b.values))
			for i := range listed {
				listed[i] = b.clip(values[i])
			}
			attrs = append(attrs, slog.Any(name, listed))
			if omitted := len(values) - len(listed); omitted > 0 {
				attrs = append(attrs, slog.Int(name+"_omitted", omitted))
			}
		}
	}
	return attrs
}

// parseForm returns the parameters in the same order of precedence in which the handler saw them.
func parseForm(r *http.Request, body []byte) url.Values {
	again := &http.Request{Method: r.Method, URL: r.URL, Header: r.Header, Body: io.NopCloser(bytes.NewReader(body))}
	_ = form.Parse(again) // Reporting a malformed form is up to the handler.
	return again.Form
}

func snapshotName(body []byte) []slog.Attr {
	var response struct{ Data struct{ Name string } }
	if json.Unmarshal(body, &response) != nil {
		return nil
	}
	return []slog.Attr{slog.String("snapshot", response.Data.Name)}
}

func addedGroups(body []byte) []slog.Attr {
	var response struct{ RuleGroups, PushedGroups, Alerting struct{ Added int } }
	if json.Unmarshal(body, &response) != nil {
		return nil
	}
	attrs := []slog.Attr{slog.Int("rule_groups", response.RuleGroups.Added), slog.Int("pushed_groups", response.PushedGroups.Added)}
	if n := response.Alerting.Added; n > 0 {
		attrs = append(attrs, slog.Int("alerting_records", n))
	}
	return attrs
}
