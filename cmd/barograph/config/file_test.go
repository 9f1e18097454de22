package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ingest/scrape/job"
)

func TestParseFileErrors(t *testing.T) {
	for _, tc := range []struct{ name, yaml, want string }{
		{"unknown top key", "global: {}\nfoo: 1\n", `f.yml:2: unknown key "foo"`},
		{"unknown key of global", "global:\n  scrape_interval: 5s\n  bar: 1\n", `f.yml:3: unknown key "bar" in global`},
		{"unknown key of ours", "barograph:\n  limits:\n    baz: 1\n", `f.yml:3: unknown key "baz" in barograph.limits`},
		{"two problems", "a: 1\nb: 2\n", `f.yml:1: unknown key "a"; f.yml:2: unknown key "b"`},
		{"duration", "global:\n  scrape_interval: fast\n", `f.yml:2: "fast" is not a duration (like 15s, 5m or 30d)`},
		{"duration without a unit", "global:\n  scrape_interval: 15\n", `f.yml:2: "15" is not a duration: a unit is missing (like 15s, 5m or 30d)`},
		{"tiers as in the flag", `barograph: {retention: {time: "30d,5m:1y,1h:5y"}}`, `f.yml:1: "30d,5m:1y,1h:5y" is the form of the flag --storage.retention: ` +
			`in a file, write barograph.retention as {time: 30d, tiers: {5m: 1y, 1h: 5y}}`},
		{"duration in words", "barograph: {retention: {time: 30days}}", `f.yml:1: "30days" is not a duration: write 30d`},
		{"size", "barograph:\n  retention:\n    size: big\n", `f.yml:3: "big" is not a size (like 512MB or 2GiB)`},
		{"negative size", "barograph: {retention: {size: -5}}", `f.yml:1: "-5" is not a size (like 512MB or 2GiB)`},
		{"number", "barograph:\n  query:\n    max_samples: many\n", `f.yml:3: "many" is not a whole number`},
		{"syntax", "global:\n  - a\n b: [\n", "f.yml:3: `b: [`: the line is indented by 1, and those above that it may belong to by 0 or 2"},
		{"key twice", "global: {}\nglobal: {}\n", `f.yml:2: key "global" is given twice, first in line 1`},
		{"two documents", "global: {}\n---\nglobal: {}\n", "f.yml:3: a second YAML document begins here"},
		{"no mapping", "- 1\n", "f.yml:1: a mapping (key: value) belongs here, not a list"},
		{"list wanted", "scrape_configs:\n  job_name: a\n", "f.yml:2: scrape_configs must be a list"},
		{"mapping in a list", "remote_read:\n  - url: a\n  - b\n", "f.yml:3: each entry of remote_read must be a mapping (key: value)"},
		{"mapping wanted", "alerting: [1]\n", "f.yml:1: alerting must be a mapping (key: value)"},
		{"timeout", "global: {scrape_interval: 5s, scrape_timeout: 6s}", "f.yml:1: global.scrape_timeout is greater than global.scrape_interval"},
		{"protocol", "global: {scrape_protocols: [Telnet]}", `f.yml:1: global.scrape_protocols: "Telnet" is not one of OpenMetricsText0.0.1`},
		{"protocol twice", "global: {scrape_protocols: [PrometheusProto, PrometheusProto]}", `"PrometheusProto" is given twice`},
		{"external label", "global: {external_labels: {__name__: x}}", `f.yml:1: global.external_labels: "__name__" is not a valid label`},
		{"files of jobs", "\nscrape_config_files: ['*/a.yml']", `f.yml:2: scrape_config_files: "*/a.yml" has a * before`},
		{"log level", "runtime: {log_level: loud}", "f.yml:1: runtime.log_level:"},
		{"limits", "barograph: {limits: {body_bytes: 100GiB}}", "f.yml:1: barograph.limits: body_bytes"},
		{"queries", "barograph: {query: {max_concurrency: 100000}}", "f.yml:1: barograph.query.max_concurrency"},
		{"self-scrape", "barograph: {self_scrape: {interval: 10ms}}", "f.yml:1: barograph.self_scrape.interval must be at least 1s"},
		{"self-referring alias", "alerting: &a\n  x: *a\n", "f.yml:1: the section is nested too deep or its aliases expand to too much"},
		{
			"multiplying aliases", "tracing:\n  a: &a [1,1,1,1,1,1,1,1,1,1]\n  b: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\n" +
				"  c: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\n  d: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]\n" +
				"  e: &e [*d,*d,*d,*d,*d,*d,*d,*d,*d,*d]\n  f: &f [*e,*e,*e,*e,*e,*e,*e,*e,*e,*e]\n  g: [*f,*f]\n",
			"f.yml:2: the section is nested too deep or its aliases expand to too much",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := parseFile("f.yml", []byte(tc.yaml))
			var fe *FileError
			require.ErrorAs(t, err, &fe)
			require.Contains(t, err.Error(), tc.want)
			require.Len(t, fe.Unwrap(), len(strings.Split(err.Error(), "; ")))
		})
	}
}

func TestParseFileDefaults(t *testing.T) {
	for _, text := range []string{"", "# nothing\n", "global:\n", "barograph:\n"} {
		f, err := parseFile("f.yml", []byte(text))
		require.NoError(t, err, text)
		require.Equal(t, Duration(time.Minute), f.Global.ScrapeInterval)
		require.Equal(t, Duration(10*time.Second), f.Global.ScrapeTimeout)
		require.Equal(t, Duration(15*time.Second), f.Barograph.SelfScrape.Interval)
		require.True(t, *f.Barograph.SelfScrape.Enabled)
		require.Equal(t, Duration(30*24*time.Hour), f.Barograph.Retention.Time)
		require.Empty(t, f.Unused())
	}
	f, err := parseFile("f.yml", []byte("global: {scrape_interval: 5s}\nbarograph: {self_scrape: {enabled: false}}"))
	require.NoError(t, err)
	require.Equal(t, Duration(5*time.Second), f.Global.ScrapeTimeout)
	require.Equal(t, Duration(5*time.Second), f.Barograph.SelfScrape.Interval)
	require.False(t, *f.Barograph.SelfScrape.Enabled)
}

func TestExternalLabelsFromEnvironment(t *testing.T) {
	t.Setenv("BAROGRAPH_TEST_DC", "ams")
	f, err := parseFile("f.yml", []byte(`global: {external_labels: {dc: "${BAROGRAPH_TEST_DC}-1", price: "$$5"}}`))
	require.NoError(t, err)
	require.Equal(t, labels.FromStrings("dc", "ams-1", "price", "$5"), f.ExternalLabels())
}

// A complete prometheus.yml loads; what has no effect is named, and no secret of it is shown.
func TestPrometheusFile(t *testing.T) {
	f, err := LoadFile(filepath.Join("testdata", "prometheus.yml"))
	require.NoError(t, err)
	require.Equal(t, []string{"remote_read", "storage.tsdb.out_of_order_time_window", "tracing"}, f.Unused())

	shown := f.String()
	require.NotContains(t, shown, "hunter2")
	require.NotContains(t, shown, "&")
	for _, kept := range []string{
		"password: <secret>", "credentials: <secret>", "password_file: /etc/password", "https://xxxxx@example.org/push",
		"X-Token: <secret>", "enable_compression: true", "job_name: node", "scrape_interval: 15s", "size: 100GiB",
		"key: <secret>", "key_file: /etc/key",
	} {
		require.Contains(t, shown, kept)
	}
	again, err := parseFile("f.yml", []byte(shown))
	require.NoError(t, err, "what is shown is a configuration again")
	require.Equal(t, shown, again.String())
}

func TestShownFileHasNoSecretsInURLsOrRules(t *testing.T) {
	f, err := parseFile("f.yml", []byte(`
scrape_configs:
- job_name: a
  http_sd_configs: [{url: 'http://sd/?sig=hunter2'}]
  oauth2: {client_id: a, client_secret: b, token_url: 'http://login/?key=hunter2'}
  relabel_configs: [{target_label: __param_token, replacement: hunter2}, {target_label: __param_module, replacement: http_2xx}]
remote_write: [{url: 'http://a/write?hunter2hunter2'}]
`))
	require.NoError(t, err)
	require.NotContains(t, f.String(), "hunter2")
	require.Contains(t, f.String(), "http://sd/?sig=<secret>")
	require.Contains(t, f.String(), "http_2xx")
}

// Jobs inherit of global, and of Prometheus' features.
func TestJobs(t *testing.T) {
	read := func(text string, r fileReader) (*File, error) {
		path := filepath.Join(t.TempDir(), "c.yml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return r.read(path)
	}
	f, err := read(`
global:
  scrape_interval: 20s
  scrape_timeout: 15s
  body_size_limit: 1MB
  scrape_failure_log_file: log
  label_limit: 7
  metric_name_validation_scheme: legacy
scrape_configs: [{job_name: a}, {job_name: b, scrape_interval: 5s, extra_scrape_metrics: false}]
`, fileReader{features: []string{"extra-scrape-metrics", "created-timestamp-zero-ingestion"}})
	require.NoError(t, err)
	require.Len(t, f.jobs, 2)
	a, b := f.jobs[0], f.jobs[1]
	require.Equal(t, "20s 15s 5s 5s", strings.Join([]string{a.ScrapeInterval.String(), a.ScrapeTimeout.String(), b.ScrapeInterval.String(), b.ScrapeTimeout.String()}, " "))
	require.Equal(t, job.Size(1<<20), a.BodySizeLimit)
	require.Equal(t, uint(7), a.LabelLimit)
	require.Equal(t, model.EscapeUnderscores, a.MetricNameEscapingScheme)
	require.Equal(t, job.ProtoFirst(), a.ScrapeProtocols)
	require.Equal(t, filepath.Join(f.dir, "log"), a.ScrapeFailureLogFile)
	require.True(t, *a.ExtraScrapeMetrics)
	require.False(t, *b.ExtraScrapeMetrics)

	// All that is wrong is told at once.
	_, err = read(`
scrape_configs:
- {job_name: a, honor_lables: true}
- {job_name: b, scrape_interval: 5}
alerting: {alertmanagers: [{scheme: ftp}]}
rule_files: [../x/*/y, c.yml]
otlp: {translation_strategy: x}
`, fileReader{})
	var fe *FileError
	require.ErrorAs(t, err, &fe)
	for _, want := range []string{
		`c.yml:3: unknown key "honor_lables"`, `c.yml:4: "5" is not a duration`,
		`c.yml:5: scheme "ftp" is neither`, `c.yml:2: unknown key "scrape_configs"`,
		"c.yml:7: ",
	} {
		require.ErrorContains(t, err, want)
	}
}

func TestLoadFile(t *testing.T) {
	_, err := LoadFile(filepath.Join(t.TempDir(), "missing.yml"))
	require.ErrorContains(t, err, "--config.file")
	large := filepath.Join(t.TempDir(), "large.yml")
	require.NoError(t, os.WriteFile(large, make([]byte, maxFileBytes+1), 0o600))
	_, err = LoadFile(large)
	require.ErrorContains(t, err, "the file has more than")
}

func FuzzParseFile(f *testing.F) {
	text, err := os.ReadFile(filepath.Join("testdata", "prometheus.yml"))
	require.NoError(f, err)
	f.Add(string(text))
	f.Add("barograph: {limits: {body_bytes: 1MiB}, query: {timeout: 1m}}")
	f.Add("alerting: &a\n  x: *a\n")
	f.Add("a: b: c")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := parseFile("f.yml", []byte(text))
		if err != nil {
			return
		}
		if _, err := parseFile("f.yml", []byte(file.String())); err != nil {
			t.Fatalf("what is shown does not load: %v\n%s", err, file)
		}
	})
}

// docs/reference/configuration.md names every key of the configuration file as `path.to.key`.
func TestDocsOfKeys(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/configuration.md")
	require.NoError(t, err)
	var keys func(prefix string, typ reflect.Type)
	keys = func(prefix string, typ reflect.Type) {
		for f := range typ.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			if name == "" {
				continue
			}
			path := prefix + name
			if f.Type.Kind() == reflect.Struct && !f.Type.Implements(reflect.TypeFor[yaml.Marshaler]()) {
				keys(path+".", f.Type)
				continue
			}
			require.Contains(t, string(text), "`"+path+"`", "docs/reference/configuration.md lacks %s", path)
		}
	}
	keys("", reflect.TypeFor[File]())
}

// The file has a key for every limit of the packages, with the key's name in error messages.
func TestEveryLimitHasAKey(t *testing.T) {
	yamlNames := func(typ reflect.Type) []string {
		var names []string
		for f := range typ.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "-" { // A limit without a key is derived from others.
				names = append(names, name)
			}
		}
		return names
	}
	ours := yamlNames(reflect.TypeFor[Limits]())
	for _, name := range yamlNames(reflect.TypeOf(Limits{}.Options())) {
		require.Contains(t, ours, name)
	}
	// Each value in the file reaches the options of its package.
	for _, c := range []struct{ file, opts reflect.Value }{
		{reflect.New(reflect.TypeFor[Limits]()).Elem(), reflect.Value{}},
		{reflect.New(reflect.TypeFor[Query]()).Elem(), reflect.Value{}},
	} {
		for _, field := range c.file.Fields() {
			switch f := field; {
			case f.CanInt():
				f.SetInt(7)
			case f.Type() == reflect.TypeFor[OptionalBytes]():
				f.Set(reflect.ValueOf(OptionalBytes{Bytes: 7, Given: true}))
			}
		}
		switch v := c.file.Interface().(type) {
		case Limits:
			c.opts = reflect.ValueOf(v.Options())
		case Query:
			c.opts = reflect.ValueOf(v.Options())
		}
		for i := range c.opts.NumField() {
			if f := c.opts.Field(i); f.CanInt() && c.opts.Type().Field(i).Tag.Get("yaml") != "-" {
				require.Equal(t, int64(7), f.Int(), "%s.%s", c.opts.Type(), c.opts.Type().Field(i).Name)
			}
		}
	}
}
