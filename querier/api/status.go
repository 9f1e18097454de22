package api

import (
	"bytes"
	"encoding/json"
	"maps"
	"time"

	"github.com/grafana/regexp"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/barograph-db/barograph/storage/series"
)

// Status has information about the node. Each part may be left out.
type Status struct {
	// Config returns the configuration in force as YAML, without secrets.
	Config func() string
	// Flags returns the flags by name, without secrets.
	Flags func() map[string]string
	// ChangedFlags are the flags whose values differ from their defaults.
	ChangedFlags map[string]string

	Runtime func() (RuntimeInfo, error)
	Build   BuildInfo
	// RulesHere says whether all rules come from the rule API, so that clients may manage them there.
	RulesHere func() bool
	// Features are on or off, by category. The API adds its own.
	Features      func() map[string]map[string]bool
	Notifications func() []Notification
	Gatherer      prometheus.Gatherer
}

// PrometheusVersion is the version of the linked Prometheus. Clients such as Grafana compare it to see which features
// of the API there are.
const PrometheusVersion = "3.16.0"

// BuildInfo describes the build.
type BuildInfo struct {
	// Barograph is the version of the program.
	Barograph string `json:"barographVersion"`
	Revision  string `json:"revision"`
	Branch    string `json:"branch"`
	BuildUser string `json:"buildUser"`
	BuildDate string `json:"buildDate"`
	GoVersion string `json:"goVersion"`
}

// buildInfoResponse is BuildInfo in the form that clients expect.
type buildInfoResponse struct {
	Version string `json:"version"` // PrometheusVersion
	BuildInfo
	Features map[string]string `json:"features,omitempty"`
}

// RuntimeInfo describes the process.
type RuntimeInfo struct {
	StartTime           time.Time `json:"startTime"`
	CWD                 string    `json:"CWD"`
	Hostname            string    `json:"hostname"`
	ServerTime          time.Time `json:"serverTime"`
	ReloadConfigSuccess bool      `json:"reloadConfigSuccess"`
	LastConfigTime      time.Time `json:"lastConfigTime"`
	CorruptionCount     int64     `json:"corruptionCount"`
	GoroutineCount      int       `json:"goroutineCount"`
	GOMAXPROCS          int       `json:"GOMAXPROCS"`
	GOMEMLIMIT          int64     `json:"GOMEMLIMIT"`
	GOGC                string    `json:"GOGC"`
	GODEBUG             string    `json:"GODEBUG"`
	StorageRetention    string    `json:"storageRetention"`
}

// Notification is a message for users of the web page.
type Notification struct {
	Text   string    `json:"text"`
	Date   time.Time `json:"date"`
	Active bool      `json:"active"`
}

// configYAML is a configuration as JSON.
type configYAML struct {
	YAML string `json:"yaml"`
}

func (a *API) statusConfig(request) (response, error) {
	var text string
	if a.opts.Status.Config != nil {
		text = a.opts.Status.Config()
	}
	return response{data: configYAML{text}}, nil
}

func (a *API) statusFlags(r request) (response, error) {
	changed, err := r.boolean("changed")
	if err != nil {
		return response{}, err
	}
	var flags map[string]string
	if changed {
		flags = a.opts.Status.ChangedFlags
	} else if a.opts.Status.Flags != nil {
		flags = a.opts.Status.Flags()
	}
	if flags == nil {
		flags = map[string]string{}
	}
	return response{data: flags}, nil
}

func (a *API) statusRuntime(request) (response, error) {
	if a.opts.Status.Runtime == nil {
		return response{data: RuntimeInfo{ServerTime: a.opts.Clock.Now().UTC()}}, nil
	}
	info, err := a.opts.Status.Runtime()
	if err != nil {
		return response{}, fail(internal, err)
	}
	return response{data: info}, nil
}

// statusBuild announces the rule API as Mimir does, but only if no rule comes from a file. Grafana treats a server with
// features as Mimir, and shows every group that the rule API does not list as being deleted.
func (a *API) statusBuild(request) (response, error) {
	build := buildInfoResponse{Version: PrometheusVersion, BuildInfo: a.opts.Status.Build}
	if here := a.opts.Status.RulesHere; here != nil && here() {
		build.Features = map[string]string{"ruler_config_api": "true"}
	}
	return response{data: build}, nil
}

// ownFeatures returns the features of the API itself, with the names that clients look for.
func (a *API) ownFeatures() map[string]bool {
	return map[string]bool{
		"admin":              a.opts.Admin.Enabled,
		"exclude_alerts":     true,
		"label_values_match": true,
		"query_stats":        true,
		"query_warnings":     true,
		"time_range_labels":  true,
		"time_range_series":  true,
	}
}

func (a *API) features(request) (response, error) {
	all := map[string]map[string]bool{}
	if a.opts.Status.Features != nil {
		maps.Copy(all, a.opts.Status.Features())
	}
	own := a.ownFeatures()
	maps.Copy(own, all["api"])
	all["api"] = own
	// Names may have operators such as >=. Clients compare the raw text, so these must not be escaped.
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(all); err != nil {
		return response{}, fail(internal, err)
	}
	return response{data: rawJSON(text.Bytes())}, nil
}

// rawJSON is data that is JSON already.
type rawJSON []byte

func (j rawJSON) encode(b *body) { b.buf = append(b.buf, bytes.TrimSpace(j)...) }

func (a *API) notifications(request) (response, error) {
	list := []Notification{}
	if a.opts.Status.Notifications != nil {
		list = append(list, a.opts.Status.Notifications()...)
	}
	return response{data: list}, nil
}

// notificationsLive responds with 204, which keeps browsers from reconnecting. They read the list instead.
func (a *API) notificationsLive(request) (response, error) { return response{}, nil }

func (a *API) selfMetrics(r request) (response, error) {
	var wanted *regexp.Regexp
	if pattern := r.value("metric_name_pattern"); pattern != "" {
		if len(pattern) > maxPattern {
			return response{}, failf(badData, "invalid metric_name_pattern: longer than %d bytes", maxPattern)
		}
		budget := series.RegexBudget{Limits: a.opts.Engine.RegexLimits()}
		err := budget.Spend(pattern)
		if err != nil {
			return response{}, failf(badData, "invalid metric_name_pattern: %w", err)
		}
		if wanted, err = regexp.Compile("^(?:" + pattern + ")$"); err != nil {
			return response{}, failf(badData, "invalid metric_name_pattern: %w", err)
		}
	}
	families := []json.RawMessage{}
	if a.opts.Status.Gatherer == nil {
		return response{data: families}, nil
	}
	gathered, err := a.opts.Status.Gatherer.Gather()
	if err != nil {
		return response{}, failf(internal, "error gathering self metrics: %w", err)
	}
	for _, mf := range gathered {
		if wanted != nil && !wanted.MatchString(mf.GetName()) {
			continue
		}
		text, err := protojson.Marshal(mf)
		if err != nil {
			return response{}, failf(internal, "error marshaling metric family %q: %w", mf.GetName(), err)
		}
		families = append(families, text)
	}
	return response{data: families}, nil
}

// maxPattern bounds a regular expression that does not go through the engine.
const maxPattern = 1000
