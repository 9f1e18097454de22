package scrapereference

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// job is an entry of scrape_configs and the page that it scrapes.
type job struct {
	name string
	// keys are those besides job_name. The default target is the mock, and the default path is /NAME. ADDRESS stands
	// for the mock's address, SECURE for that of the mock with TLS, CLOSED for a server that hangs up, DIR for a folder
	// of the test, and FAILURES for a file in it, one for each scraper.
	keys string
	page page
}

// yaml returns the job as an entry of scrape_configs.
func (j *job) yaml(replace *strings.Replacer) string {
	text := "- job_name: " + j.name + "\n"
	if !strings.Contains(j.keys, "metrics_path:") {
		text += "  metrics_path: /" + j.name + "\n"
	}
	if !strings.Contains(j.keys, "_configs: [{targets:") && !strings.Contains(j.keys, "_sd_configs:") {
		text += "  static_configs: [{targets: [ADDRESS]}]\n"
	}
	for line := range strings.Lines(j.keys) {
		text += "  " + line
	}
	return replace.Replace(strings.TrimRight(text, "\n")) + "\n"
}

// jobs returns jobs with each key of scrape_configs and with targets of all kinds. now is a time in ms for timestamps
// in texts.
func jobs(now int64) []job {
	return slices.Concat(formats(now), headers(), limits(), relabelling(), histograms(now), broken(), clients())
}

// formats returns jobs whose targets write the same facts in different ways.
func formats(now int64) []job {
	return []job{
		{"text", "", text(
			"# HELP text_a A \\n line.\n# TYPE text_a counter\ntext_a{x=\"1\"} 1\ntext_a{x=\"2\"} 2\ntext_b NaN\ntext_c +Inf\ntext_d -3.5e-7\n",
			"# HELP text_a Another.\n# TYPE text_a counter\ntext_a{x=\"2\"} 3\ntext_b 1\n",
			"text_a{x=\"1\",} 4\n\n  text_a { x = \"q\\\"\\\\\\n\" }   5  \ntext_b 2\n",
		)},
		{"times", "", text(
			fmt.Sprintf("times_own 1 %d\ntimes_none 1\n", now-60_000),
			fmt.Sprintf("times_own 2 %d\ntimes_none 2\n", now-45_000),
			"times_none 3\n",
		)},
		{"times_tracked", "track_timestamps_staleness: true", text(
			fmt.Sprintf("times_tracked_own 1 %d\nup_to 1\n", now-60_000), "up_to 2\n", "up_to 3\n",
		)},
		{"times_ignored", "honor_timestamps: false", text(
			fmt.Sprintf("times_ignored_own 1 %d\n", now-60_000), fmt.Sprintf("times_ignored_own 2 %d\n", now-60_000), "times_ignored_other 3\n",
		)},
		{"openmetrics", "", says(openMetrics, fmt.Sprintf(
			"# TYPE om counter\n# UNIT om_seconds seconds\n# HELP om Something.\nom_total{a=\"b\"} 1 # {trace=\"x\"} 0.5\nom_created{a=\"b\"} 1.5\n# TYPE g gauge\ng 2\n"+
				"# TYPE h histogram\nh_bucket{le=\"1\"} 2 # {trace=\"y\"} 0.7 %d\nh_bucket{le=\"+Inf\"} 3\nh_sum 4\nh_count 3\nh_created 1\n"+
				"# TYPE i info\ni_info{version=\"1\"} 1\n# TYPE s stateset\ns{s=\"on\"} 1\ns{s=\"off\"} 0\n# EOF\n", now/1000),
			"# TYPE om counter\n# HELP om Something.\nom_total{a=\"b\"} 2 # {trace=\"z\"} 0.5\n# EOF\n",
		)},
		{"openmetrics_old", "scrape_protocols: [OpenMetricsText0.0.1]", says("application/openmetrics-text; version=0.0.1", "# TYPE x gauge\nx 1\n# EOF\n")},
		{"openmetrics_times", "", says(openMetrics, fmt.Sprintf("# TYPE t gauge\nt %g %d.5\n# EOF\n", 1.25, now/1000-30))},
		{"utf8", "", says("text/plain; version=1.0.0; escaping=allow-utf-8", "{\"a.b\",\"c d\"=\"e\"} 1\n{\"größe\"} 2\n")},
		{"utf8_refused", "metric_name_validation_scheme: legacy\nmetric_name_escaping_scheme: underscores", says("text/plain; version=1.0.0", "{\"a.b\"} 1\n", "good 1\n")},
		{"escaped", "metric_name_escaping_scheme: values", text("a 1\n")},
		{"no_type", "", says("", "a 1\n")},
		{"no_type_fallback", "fallback_scrape_protocol: PrometheusText0.0.4", says("", "a 1\n")},
		{"wrong_type", "", says("text/html", "a 1\n")},
		{"wrong_type_fallback", "fallback_scrape_protocol: OpenMetricsText1.0.0", says("application/json", "a 1\n# EOF\n")},
		{"empty", "", turns(text("a 1\nb 2\n"), text(""), text("a 1\n"))},
		{"comments", "", text("# Nothing.\n#\n")},
	}
}

// headers returns jobs with different headers and parameters of requests.
func headers() []job {
	return []job{
		{"asks", "metrics_path: /asks/deeper\nparams: {module: [x, 'y z'], target: ['http://a/b=c&d']}\nscrape_timeout: 1500ms\nenable_compression: false\nhttp_headers: {X-Tenant: {values: [a, b]}, X-Secret: {secrets: [c]}}", text("a 1\n")},
		{"params_by_label", "params: {module: [x]}\nrelabel_configs:\n- {target_label: __param_module, replacement: changed}\n- {target_label: __param_more, replacement: '1 2'}", text("a 1\n")},
		{"protocols", "scrape_protocols: [PrometheusText0.0.4, PrometheusProto]", text("a 1\n")},
		{"own_interval", "scrape_interval: 1s\nscrape_timeout: 900ms\nextra_scrape_metrics: true\nsample_limit: 7", text("a 1\n")},
		{"interval_by_label", "relabel_configs:\n- {target_label: __scrape_interval__, replacement: 1500ms}\n- {target_label: __scrape_timeout__, replacement: 1s}", text("a 1\n")},
	}
}

// limits returns jobs with limits on scrapes and targets. Most limits are exceeded in one scrape and not in others.
func limits() []job {
	return []job{
		{"samples", "sample_limit: 2", text("a 1\nb 1\n", "a 2\nb 2\nc 2\n", "a 3\nb 3\n")},
		{"samples_dropped", "sample_limit: 2\nmetric_relabel_configs: [{source_labels: [__name__], regex: c, action: drop}]", text("a 1\nb 1\nc 1\n")},
		{"body", "body_size_limit: 100B", text("a 1\n", "a 2\n# "+strings.Repeat("x", 100)+"\n", "a 3\n")},
		{"label_count", "label_limit: 4", text("a{x=\"1\"} 1\n", "a{x=\"1\",y=\"2\"} 1\n", "a{x=\"1\"} 3\n")},
		{"name_length", "label_name_length_limit: 10", text("a{x=\"1\"} 1\n", "a{x2345678901=\"1\"} 1\n")},
		{"value_length", "label_value_length_limit: 30", text("a{x=\"1\"} 1\n", "a{x=\"1234567890123456789012345678901\"} 1\n")},
		{"targets", "target_limit: 1\nstatic_configs: [{targets: [ADDRESS], labels: {n: one}}, {targets: [ADDRESS], labels: {n: two}}]", text("a 1\n")},
		{"dropped_targets", "keep_dropped_targets: 1\nstatic_configs: [{targets: [ADDRESS, 'a:1', 'b:1', 'c:1']}]\nrelabel_configs: [{source_labels: [__address__], regex: '[abc]:1', action: drop}]", text("a 1\n")},
	}
}

// relabelling returns jobs whose series have other labels than those of the target.
func relabelling() []job {
	clash := "relabelling_clash{instance=\"exposed\",x=\"1\",exported_x=\"2\"} 1\n"
	return []job{
		{"clash", "static_configs: [{targets: [ADDRESS], labels: {x: target}}]", text(clash)},
		{
			"honors", "honor_labels: true\nstatic_configs: [{targets: [ADDRESS], labels: {x: target, y: target}}]",
			text("honors_a{job=\"other\",instance=\"exposed\",x=\"1\"} 1\nhonors_b{instance=\"\",x=\"\"} 2\nhonors_c 3\n"),
		},
		{"relabelled", `relabel_configs:
- {source_labels: [__address__], regex: '(.*):.*', target_label: host}
- {target_label: instance, replacement: 'web-1'}
- {regex: 'host', action: labelmap, replacement: 'copy_of_$0'}
metric_relabel_configs:
- {source_labels: [__name__], regex: 'go_.*', action: drop}
- {source_labels: [__name__, x], regex: 'a;(.*)', target_label: __name__, replacement: 'a_$1'}
- {regex: x, action: labeldrop}
- {source_labels: [instance], target_label: upper, action: uppercase}`, text("a{x=\"1\"} 1\na{x=\"2\"} 2\ngo_x 1\nb{x=\"1\"} 3\n")},
		{"twice", "", text("a 1\na 2\nb 1\n", "a 1\na 1\n")},
		{"twice_relabelled", "metric_relabel_configs: [{regex: x, action: labeldrop}]", text("a{x=\"1\"} 1\na{x=\"2\"} 2\n", "a{x=\"2\"} 3\n")},
		{"name_dropped", "metric_relabel_configs: [{source_labels: [x], regex: '1', target_label: __name__, replacement: ''}]", text("a 1\n", "a{x=\"1\"} 1\n", "a 3\n")},
		{"same_targets", "static_configs: [{targets: [ADDRESS, ADDRESS]}, {targets: [ADDRESS], labels: {x: y}}]", text("a 1\n")},
		{"from_files", "file_sd_configs: [{files: ['DIR/targets*.json', 'DIR/targets*.yml']}]\nrelabel_configs: [{source_labels: [__meta_filepath], regex: '.*/(.*)', target_label: file}]", text("a 1\n")},
		{"from_http", "http_sd_configs: [{url: 'http://ADDRESS/list', refresh_interval: 1s}]\nrelabel_configs: [{source_labels: [__meta_url, __meta_kind], regex: '.*/(.*)', target_label: from}]", text("a 1\n")},
		{"bad_targets", "static_configs: [{targets: [ADDRESS]}, {targets: [ADDRESS], labels: {bad: x}}]\nrelabel_configs: [{source_labels: [bad], regex: x, target_label: __address__, replacement: 'a/b'}]", text("a 1\n")},
	}
}

// broken returns jobs with failing targets.
func broken() []job {
	return []job{
		{"down", "static_configs: [{targets: [CLOSED]}]", nil},
		{"fails", "scrape_failure_log_file: FAILURES", turns(text("a 1\n"), status(http.StatusInternalServerError), text("a 3\n"), status(http.StatusNotFound))},
		{"created", "", turns(status(http.StatusCreated), text("a 1\n"))},
		{"slow", "scrape_timeout: 500ms", turns(text("a 1\n"), func(_ int, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, text("a 3\n"))},
		{"slow_body", "scrape_timeout: 500ms", turns(text("a 1\n"), func(_ int, w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", textFormat)
			fmt.Fprint(w, "a 2\n")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}, text("a 3\n"))},
		{"cut", "", turns(text("a 1\n"), func(_ int, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", textFormat)
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "a 2\n")
		}, text("a 3\n"))},
		{"no_gzip", "", turns(text("a 1\n"), func(_ int, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Encoding", "gzip")
			fmt.Fprint(w, "a 2\n")
		}, text("a 3\n"))},
		{"no_text", "", text("a 1\nb 1\n", "a 2\nb two\n", "a 3\nb{x=1} 3\n", "a 4\nb 4\n")},
		{"no_end", "", says(openMetrics, "a 1\n# EOF\n", "a 2\n", "a 3\n# EOF\n")},
		{"no_newline", "", text("a 1\nb 1", "a 2\n")},
		{"zero_bytes", "", text("a 1\n", "a 2\x00\n", "a{x=\"\xff\"} 3\n", "a 4\n")},
		{"redirects", "", turns(answers(http.RedirectHandler("/text_moved", http.StatusFound)))},
		{"redirects_not", "follow_redirects: false", turns(answers(http.RedirectHandler("/text_moved", http.StatusFound)))},
	}
}

// clients returns jobs that reach their targets in different ways.
func clients() []job {
	allowed := func(authorization string) page {
		return func(_ int, w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != authorization {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			w.Header().Set("Content-Type", textFormat)
			fmt.Fprint(w, "a 1\n")
		}
	}
	return []job{
		{"basic", "basic_auth: {username: u, password: p}", allowed("Basic dTpw")},
		{"basic_file", "basic_auth: {username_file: DIR/user, password_file: DIR/password}", allowed("Basic dTpw")},
		{"basic_wrong", "basic_auth: {username: u, password: q}", allowed("Basic dTpw")},
		{"bearer", "authorization: {credentials: secret}", allowed("Bearer secret")},
		{"bearer_file", "authorization: {type: Token, credentials_file: DIR/password}", allowed("Token p")},
		{"bearer_old", "bearer_token: secret", allowed("Bearer secret")},
		{"bearer_file_old", "bearer_token_file: DIR/password", allowed("Bearer p")},
		{"oauth", "oauth2: {client_id: id, client_secret: s, scopes: [a, b], token_url: 'http://ADDRESS/token', endpoint_params: {x: y}}", allowed("Bearer granted")},
		{"secure", "scheme: https\nstatic_configs: [{targets: [SECURE]}]\ntls_config: {ca_file: DIR/ca.pem, server_name: example.com, min_version: TLS12}", text("a 1\n")},
		{"secure_http1", "scheme: https\nenable_http2: false\nstatic_configs: [{targets: [SECURE]}]\ntls_config: {insecure_skip_verify: true}", text("a 1\n")},
		{"secure_unknown", "scheme: https\nstatic_configs: [{targets: [SECURE]}]", text("a 1\n")},
		{"secure_by_label", "static_configs: [{targets: [SECURE]}]\ntls_config: {ca_file: DIR/ca.pem}\nrelabel_configs: [{target_label: __scheme__, replacement: https}]", text("a 1\n")},
		{"proxied", "proxy_url: 'http://ADDRESS'\nno_proxy: 'other.example'\nproxy_connect_header: {X-Proxy: [a]}\nstatic_configs: [{targets: ['behind.example:80']}]", text("a 1\n")},
	}
}

// better has the lines in which a node intentionally differs from Prometheus, by job.
var better = map[string]struct{ theirs, ours []string }{
	// After an error within a text all series of the target end. Prometheus leaves those before the error to the
	// lookback.
	"samples": {ours: []string{`scrape 1: {__name__="a", instance="ADDRESS", job="samples"} ends`, `scrape 1: {__name__="b", instance="ADDRESS", job="samples"} ends`}},
	"no_text": {ours: []string{`scrape 1: {__name__="a", instance="ADDRESS", job="no_text"} ends`}},
	"no_end":  {ours: []string{`scrape 1: {__name__="a", instance="ADDRESS", job="no_end"} ends`}},
	// Relabelling turns two series into one, so one series was added.
	"twice_relabelled": {
		theirs: []string{`scrape 0: {__name__="scrape_series_added", instance="ADDRESS", job="twice_relabelled"} 2`},
		ours:   []string{`scrape 0: {__name__="scrape_series_added", instance="ADDRESS", job="twice_relabelled"} 1`},
	},
}
