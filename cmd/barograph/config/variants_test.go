package config

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/consul"
	"github.com/prometheus/prometheus/discovery/dns"
	filesd "github.com/prometheus/prometheus/discovery/file"
	httpsd "github.com/prometheus/prometheus/discovery/http"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/storagetest/variants"
)

// libraryDefaults are the variables from which Prometheus' types start when they are decoded.
var libraryDefaults = []any{
	&relabel.DefaultRelabelConfig, &promconfig.DefaultHTTPClientConfig,
	&consul.DefaultSDConfig, &dns.DefaultSDConfig, &filesd.DefaultSDConfig, &httpsd.DefaultSDConfig,
}

func TestVariantsOfConfiguration(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for _, path := range []string{
		"testdata/variants/prometheus.yml",
		"testdata/variants/barograph.yml",
		"../../dist/files/barograph.yml",
		"../../../docs/examples/compose.barograph.yml",
		"../e2e/testdata/article/prometheus.yml",
	} {
		write := folderOfVariants(t)
		variants.Run(t, path, variants.Reader{Defaults: libraryDefaults, Use: func(text []byte) error {
			_, err := loadAndUse(t, write("barograph.yml", text))
			return err
		}})
	}
}

func TestVariantsOfScrapeConfigFile(t *testing.T) {
	testenv.NoRace(t)
	write := folderOfVariants(t)
	path := write("barograph.yml", []byte("scrape_config_files: [jobs.yml]"))
	variants.Run(t, "testdata/variants/jobs.yml", variants.Reader{Defaults: libraryDefaults, Use: func(text []byte) error {
		write("jobs.yml", text)
		_, err := loadAndUse(t, path)
		return err
	}})
}

func TestVariantsOfTargetFile(t *testing.T) {
	testenv.NoRace(t)
	const discoveries = "file_sd_configs: [{files: [targets.yml, targets.json]}]"
	for _, name := range []string{"targets.yml", "targets.json"} {
		write := folderOfVariants(t)
		path := write("barograph.yml", []byte("scrape_configs: [{job_name: a, scrape_interval: 2s, "+discoveries+"}]\nalerting: {alertmanagers: [{"+discoveries+"}]}"))
		variants.Run(t, "testdata/variants/targets.yml", variants.Reader{Defaults: libraryDefaults, Use: func(text []byte) error {
			if filepath.Ext(name) == ".json" {
				text = asJSON(t, text)
			}
			write(name, text)

			// A node runs with any target file, and only the check rejects it.
			f, err := loadAndUse(t, path)
			require.NoError(t, err)
			_, err = f.CheckNamed()
			return err
		}})
	}
}

// folderOfVariants returns a function that writes a file into a new folder, and returns its path. The folder has a file "secret".
func folderOfVariants(t *testing.T) (write func(name string, text []byte) string) {
	dir := t.TempDir()
	write = func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		return path
	}
	write("secret", []byte("0123456789abcdef0123456789abcdef"))
	return write
}

func asJSON(t *testing.T, text []byte) []byte {
	var value any
	require.NoError(t, yaml.Unmarshal(text, &value))
	text, err := json.Marshal(value)
	require.NoError(t, err)
	return text
}

// loadAndUse loads a file, examines it as a reload and check config do, and gives its sections to the packages that use them.
func loadAndUse(t *testing.T, path string) (*File, error) {
	flags := &Flags{ConfigFile: path}
	f, err := flags.Load(nil)
	if err != nil {
		return nil, err
	}

	// Most of these results don't matter here, as long as there is one.
	flags.FindWarnings(f).Log(slog.New(slog.DiscardHandler), flags.RetentionSettings(f).WithDefaults())
	_, _ = f.CheckNamed()
	_, _ = f.CheckSuccessor(f, false), f.CheckUnattended(f)
	_, _, _ = f.Watched(), f.SiteDigests(), f.ActiveDigests()
	require.Empty(t, RestartRequired(f, f))
	require.Empty(t, access.ChangedRights(f.Users(), f.Users()))
	require.NotEmpty(t, f.String())
	if rules := f.ReceiveRules(); len(rules) > 0 {
		relabeling.New(rules).Preview(sampleSeries)
	}

	bubble.Test(t, func(t *testing.T) {
		// That is long enough for each job to be scraped.
		ctx, cancel := context.WithTimeout(t.Context(), f.LongestScrapeInterval()+time.Second)
		defer cancel()
		var users sync.WaitGroup
		for _, use := range []func(context.Context, *testing.T, *File){useJobs, useAlerting, useRemoteWrite, useOtherClients} {
			users.Go(func() { use(ctx, t, f) })
		}
		users.Wait()
	})
	return f, nil
}

var sampleSeries = series.FromStrings("__name__", "jobs", "queue", "mail")

// refuse is the dialer of all clients, so that no variant reaches a network.
func refuse(context.Context, string, string) (net.Conn, error) { return nil, errors.New("refused") }

type discardingAppender struct{}

func (discardingAppender) Append(context.Context, *ingest.Batch) (ingest.Result, error) {
	return ingest.Result{}, nil
}

// ignoresDialer reports whether a discovery would connect by itself. TestValidateRefreshInterval in package discover covers these.
func ignoresDialer(c discovery.Config) bool { return c.Name() == "consul" || c.Name() == "dns" }

func useJobs(ctx context.Context, t *testing.T, f *File) {
	if len(f.Jobs()) == 0 {
		return
	}

	// No scrape succeeds, so the rules for series are applied here.
	exposed := labels.FromStrings("__name__", "jobs", "queue", "mail")
	for _, c := range f.Jobs() {
		targets, _, _ := c.Targets([]*targetgroup.Group{{Targets: []model.LabelSet{{model.AddressLabel: "a:1"}}}})
		for _, target := range targets {
			target.SampleLabels(exposed, labels.NewBuilder(exposed))
		}
	}

	scraper, err := scrape.New(scrape.Options{Appender: discardingAppender{}, Dial: refuse})
	require.NoError(t, err)
	scraper.Discover(func(name string) bool {
		return slices.ContainsFunc(f.Jobs(), func(c *job.Config) bool {
			return c.JobName == name && !slices.ContainsFunc(c.Discovery, ignoresDialer)
		})
	})
	scraper.Apply(f.Jobs())
	scraper.Run(ctx)
}

func useAlerting(ctx context.Context, t *testing.T, f *File) {
	if len(f.Alertmanagers().Alertmanagers) == 0 {
		return
	}
	notifier, err := notify.New(notify.Options{Dial: refuse})
	require.NoError(t, err)
	apply, err := notifier.Prepare(f.Alertmanagers(), f.ExternalLabels())
	if err != nil {
		return // A node rejects the file.
	}
	apply()
	notifier.Send([]notify.Alert{{Labels: labels.FromStrings("alertname", "Down"), StartsAt: time.Now()}})
	require.NoError(t, notifier.Run(ctx))
}

func useRemoteWrite(ctx context.Context, _ *testing.T, f *File) {
	for _, entry := range f.RemoteWriteEntries() {
		if entry.Err != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		c, err := client.New(entry.Config, client.Options{Dial: refuse, OnAttempt: func(client.Attempt) { cancel() }})
		if err != nil {
			continue
		}
		if prepared := c.Prepare(sampleSeries); prepared != nil {
			_, _ = c.Send(ctx, slices.Values([]client.Run{{Series: prepared, Samples: []client.Sample{{T: time.Now().UnixMilli()}}}}))
		}
		c.Close()
	}
}

// useOtherClients sends a request with the settings for regions, for the followed site and for the identity provider.
func useOtherClients(ctx context.Context, t *testing.T, f *File) {
	var all []promconfig.HTTPClientConfig
	for _, region := range f.Regions() {
		all = append(all, region.HTTPClient)
	}
	if follow := f.Follow(); follow != nil {
		all = append(all, follow.HTTPClient)
	}
	if jwt := f.Users().JWT(); jwt != nil {
		all = append(all, jwt.HTTPClient)
	}

	for _, settings := range all {
		c, err := secretfile.NewClient(settings, "test", promconfig.WithDialContextFunc(refuse))
		if err != nil {
			continue
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://a/", nil)
		require.NoError(t, err)
		_, err = c.Do(req)
		require.Error(t, err)
	}
}
