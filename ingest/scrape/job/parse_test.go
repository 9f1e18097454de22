package job

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// parse reads the section from a configuration in dir.
func parse(text, dir string, d Defaults) ([]*Config, error) {
	var file struct {
		ScrapeConfigs     yaml.Node `yaml:"scrape_configs"`
		ScrapeConfigFiles []string  `yaml:"scrape_config_files"`
	}
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		return nil, err
	}
	return Parse(&file.ScrapeConfigs, file.ScrapeConfigFiles, dir, d)
}

func one(t *testing.T, text string, d Defaults) *Config {
	t.Helper()
	jobs, err := parse("scrape_configs:\n"+text, "/etc/barograph", d)
	require.NoError(t, err)
	require.Len(t, jobs, 1)
	return jobs[0]
}

func TestDefaults(t *testing.T) {
	c := one(t, "- job_name: a", Defaults{})
	require.Equal(t, "1m 10s /metrics http", strings.Join([]string{c.ScrapeInterval.String(), c.ScrapeTimeout.String(), c.MetricsPath, c.Scheme}, " "))
	require.True(t, c.HonorTimestamps && c.EnableCompression && c.HTTPClient.FollowRedirects && c.HTTPClient.EnableHTTP2)
	require.False(t, *c.ScrapeNativeHistograms || *c.AlwaysScrapeClassicHistograms || *c.ConvertClassicHistogramsToNHCB || *c.ExtraScrapeMetrics)
	require.Equal(t, textFirst, c.ScrapeProtocols)
	require.Equal(t, model.UTF8Validation, c.MetricNameValidationScheme)
	require.Equal(t, model.AllowUTF8, c.MetricNameEscapingScheme)

	d := Defaults{
		ScrapeInterval: 20 * time.Second, ScrapeTimeout: 15 * time.Second, ScrapeNativeHistograms: true, SampleLimit: 7, BodySizeLimit: 1 << 20,
		MetricNameValidationScheme: model.LegacyValidation, ScrapeFailureLogFile: "/log",
	}
	c = one(t, "- {job_name: a, scrape_interval: 5s, body_size_limit: 2 MB}", d)
	require.Equal(t, model.Duration(5*time.Second), c.ScrapeTimeout, "the timeout is cut to the interval")
	require.Equal(t, ProtoFirst(), c.ScrapeProtocols)
	require.Equal(t, uint(7), c.SampleLimit)
	require.Equal(t, Size(2<<20), c.BodySizeLimit)
	require.Equal(t, model.EscapeUnderscores, c.MetricNameEscapingScheme)
	require.Equal(t, "/log", c.ScrapeFailureLogFile)
	c = one(t, "- {job_name: a, metric_name_validation_scheme: utf8, scrape_native_histograms: no}", d)
	require.Equal(t, model.AllowUTF8, c.MetricNameEscapingScheme)
	require.Equal(t, textFirst, c.ScrapeProtocols)
}

func TestParseErrors(t *testing.T) {
	const job = "- job_name: a\n  " // in lines 2 and 3
	for text, want := range map[string]string{
		"- scrape_interval: 5s":          "2: the job has no job_name",
		"- null":                         "2: each entry of scrape_configs must be a mapping",
		"  job_name: a":                  "2: scrape_configs must be a list",
		"- job_name: a\n- job_name: a\n": `3: the job_name "a" is given twice, first in line 2`,
		job + "scrape_interval: 5":       `3: "5" is not a duration: a unit is missing`,
		job + "scrape_interval: 5s\n  scrape_timeout: 6s":                                         "4: scrape_timeout: 6s is longer than the job's scrape_interval, 5s",
		job + "scrape_protocols: []":                                                              "3: scrape_protocols: the list is empty",
		job + "scrape_protocols: [Telnet]":                                                        `3: scrape_protocols: "Telnet" is not one of OpenMetricsText0.0.1,`,
		job + "fallback_scrape_protocol: Telnet":                                                  `3: fallback_scrape_protocol: "Telnet" is not one of`,
		job + "metric_name_escaping_scheme: x":                                                    `3: metric_name_escaping_scheme: "x" is not one of`,
		job + "metric_name_validation_scheme: x":                                                  `3: unrecognized ValidationScheme: "x"`,
		job + "metric_name_validation_scheme: legacy\n  metric_name_escaping_scheme: allow-utf-8": "4: metric_name_escaping_scheme: allow-utf-8 can't be combined with",
		job + "honor_lables: true":                                                                `3: unknown key "honor_lables"`,
		job + "honor_labels: maybe":                                                               `3: "maybe" is not true or false`,
		job + "body_size_limit: big":                                                              `3: "big" is not a size`,
		job + "basic_auth: {username: x}\n  bearer_token: y":                                      "2: at most one of",
		job + "static_configs:\n  - targets: [a]\n  - targets: ['http://b/']":                     `5: target "http://b/" is not HOST:PORT`,
		job + "static_configs:\n  - targets: [a]\n  -":                                            "5: empty or null section in static_configs",
		job + "relabel_configs:\n  - target_label: y\n  - action: hashmod\n    target_label: x":   "5: relabel_configs: relabel configuration for hashmod requires non-zero modulus",
		job + "metric_relabel_configs:\n  - regex: '('":                                           "4: error parsing regexp",
		job + "relabel_configs: [null]":                                                           "3: relabel_configs: the entry is empty",
		job + "consul_sd_configs:\n  - server: a\n  - server: ''":                                 "5: consul SD configuration requires a server address",
		job + "dns_sd_configs:\n  - {names: [x], type: A}":                                        "4: a port is required",
		job + "http_sd_configs:\n  - url: ftp://x":                                                "4: URL scheme must be 'http' or 'https'",
		job + "file_sd_configs:\n  - files: [a.txt]":                                              `4: path name "a.txt" is not valid`,
	} {
		_, err := parse("scrape_configs:\n"+text, "", Defaults{})
		require.ErrorContains(t, err, want, text)
		require.Len(t, yamlfile.List(err), 1, text)
	}
}

// Only the settings that cause an error are reported, not those that are valid in combination with others.
func TestOnlyWhatIsWrongIsNamed(t *testing.T) {
	_, err := parse(`
scrape_configs:
- job_name: a
  static_configs: [{targets: ['http://a/']}]
  relabel_configs: [{target_label: __address__, replacement: b}]
  consul_sd_configs: [{server: ''}]
  dns_sd_configs: [{names: []}]
`, "", Defaults{})
	require.EqualError(t, err, "6: consul SD configuration requires a server address\n7: DNS-SD config must contain at least one SRV record name")
}

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	write("jobs/a.yml", "\ufeffscrape_configs:\n- job_name: a\n  basic_auth: {username: u, password_file: p}\n  file_sd_configs: [{files: [t/*.json]}]\n")
	write("jobs/b.yml", "# none\n")
	const text = "scrape_config_files: [jobs/*.yml, none/*.yml]\nscrape_configs: [{job_name: main, scrape_failure_log_file: f}]"
	jobs, err := parse(text, dir, Defaults{ScrapeFailureLogFile: "/g"})
	require.NoError(t, err)
	require.Len(t, jobs, 2)
	require.Equal(t, filepath.Join(dir, "f"), jobs[0].ScrapeFailureLogFile)
	require.Equal(t, "/g", jobs[1].ScrapeFailureLogFile)
	require.Equal(t, filepath.Join(dir, "jobs/p"), jobs[1].HTTPClient.BasicAuth.PasswordFile)
	require.Contains(t, jobs[1].String(), filepath.Join(dir, "jobs/t/*.json"))

	write("jobs/b.yml", "scrape_configs:\n- job_name: main\n- job_name: a\n- x: 1\n")
	write("jobs/c.yml", "scrape_config: []\n")
	write("jobs/d.yml", "scrape_configs: [}\n")
	_, err = parse(text, dir, Defaults{})
	require.Error(t, err)
	var got []string
	for _, e := range yamlfile.List(err) {
		got = append(got, strings.TrimPrefix(e.Error(), dir+"/jobs/"))
	}
	require.Equal(t, []string{
		`b.yml:2: the job_name "main" is given twice, first in line 2`, `b.yml:3: the job_name "a" is given twice, first in line 2 of ` + dir + `/jobs/a.yml`,
		`b.yml:4: unknown key "x"`, `c.yml:1: unknown key "scrape_config"`,
	}, got[:4])
	require.Len(t, got, 5)
	require.Contains(t, got[4], "d.yml:1: ")
	require.EqualError(t, CheckPattern("*/a.yml"), `"*/a.yml" has a * before the last /`)
	require.ErrorContains(t, CheckPattern("a/[.yml"), "syntax error in pattern")
	require.NoError(t, CheckPattern("a/*.yml"))
}

func TestNoSecretsAreShown(t *testing.T) {
	c := one(t, `
- job_name: a
  basic_auth: {username: u, password: hunter2}
  proxy_url: http://u:hunter2@proxy
  http_headers: {X-A: {secrets: [hunter2], values: [hunter2]}}
  consul_sd_configs: [{server: 'localhost:1', token: hunter2}]
  http_sd_configs: [{url: 'http://u:hunter2@localhost/'}]
  params: {module: [http_2xx], token: [hunter2], k: [hunter2]}
`, Defaults{})
	require.NotContains(t, c.String(), "hunter2")
	require.Contains(t, c.String(), "job_name: a")
	require.Contains(t, c.String(), "http_2xx")
}

func FuzzParse(f *testing.F) {
	f.Add("scrape_configs: [{job_name: a, static_configs: [{targets: ['a:1'], labels: {x: y}}], relabel_configs: [{action: keep, source_labels: [x]}]}]")
	f.Add("x: &a {params: {m: [1]}}\nscrape_configs: [{<<: *a, job_name: a, http_sd_configs: [{url: 'http://a'}]}, {job_name: b, honor_labels: maybe}]")
	f.Add("scrape_configs:\n- job_name: a\n  dns_sd_configs: [{names: [x], type: A}]\n  metric_relabel_configs: [{regex: '('}]\n")
	f.Fuzz(func(t *testing.T, text string) {
		jobs, err := parse(text, "", Defaults{})
		if err != nil {
			return
		}
		for _, c := range jobs {
			if c.String() == "" {
				t.Fatal("a job can't be shown")
			}
			active, _, _ := c.Targets(static(c))
			for _, target := range active {
				now := time.Now()
				if next := target.Next(now); !next.After(now) || next.Sub(now) > target.Interval {
					t.Fatal(now, next, target.Interval)
				}
			}
		}
	})
}
