package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// scrapeRun has the settings of "bench scrapes".
type scrapeRun struct {
	targets  int
	series   int // of each target
	interval time.Duration
	span     time.Duration
	// prometheus is the path of the Prometheus to compare with. If it is empty, bench builds one.
	prometheus string
}

// warm is the number of scrapes of each target before the measurement, so that its series exist.
const warm = 4

// runScrapes runs all servers side by side. Each scrapes its own exporters, and all exporters have the same metrics.
func (c *config) runScrapes(ctx context.Context, out io.Writer, r scrapeRun) error {
	var results []*taken
	g, ctx := errgroup.WithContext(ctx)
	for _, t := range c.targets {
		if t.name == "victoria-metrics" {
			continue
		}
		res := &taken{name: t.name + " " + version(ctx, t)}
		if t.name == "prometheus" {
			if binary, name, err := c.newPrometheus(ctx, r.prometheus); err != nil {
				progress("%s is compared with, since the newer one could not be built: %v", res.name, err)
			} else {
				t.binary, res.name = binary, name
			}
		}
		results = append(results, res)
		g.Go(func() error {
			if err := c.measureScrapes(ctx, t, r, false, res); err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d targets of %d series, scraped every %s; measured for %s after %d scrapes of each.\n\n", r.targets, r.series, r.interval, r.span, warm)
	return printTaken(out, results, r.targets*r.series)
}

// newPrometheus returns the path and the name of a Prometheus: the given one, or the version whose packages Barograph
// uses, built without service discovery.
func (c *config) newPrometheus(ctx context.Context, path string) (binary, name string, err error) {
	if path != "" {
		return path, path, nil
	}
	const module = "github.com/prometheus/prometheus"
	v, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Version}}", module).Output()
	if err != nil {
		return "", "", fmt.Errorf("find the version of %s: %w", module, err)
	}
	version := strings.TrimSpace(string(v))
	progress("build prometheus %s", version)
	install := exec.CommandContext(ctx, "go", "install", "-tags", "remove_all_sd", module+"/cmd/prometheus@"+version)
	dir, err := filepath.Abs(c.dir)
	if err != nil {
		return "", "", err
	}
	install.Env = append(os.Environ(), "GOBIN="+dir)
	if text, err := install.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("%w: %.500s", err, text)
	}
	return filepath.Join(dir, "prometheus"), "prometheus " + strings.TrimPrefix(version, "v"), nil
}

// scraping makes a target use a configuration file with the given text.
func scraping(t target, text string) target {
	t.args = func(dir, addr string) ([]string, error) {
		file := dir + ".yml"
		path := "--storage.path="
		args := []string{"--config.file=" + file, "--web.listen-address=" + addr}
		if t.name == "prometheus" {
			path = "--storage.tsdb.path="
		} else {
			args = append([]string{"serve"}, args...)
		}
		return append(args, path+dir), os.WriteFile(file, []byte(text), 0o644)
	}
	return t
}

// measureScrapes measures a server that scrapes. If sends is set, it also sends the samples to a receiver.
func (c *config) measureScrapes(ctx context.Context, t target, r scrapeRun, sends bool, res *taken) error {
	exporters, err := newExporters(r.targets, r.series, c.seed)
	if err != nil {
		return err
	}
	defer func() { _ = exporters.stop() }()
	name, text := "scrapes-"+t.name, exporters.config(r.interval)
	var to *receiver
	if sends {
		if to, err = newReceiver(nil); err != nil {
			return err
		}
		defer to.stop()
		name, text = name+"-sending", text+to.config()
	}
	dir, err := c.fresh(name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := start(ctx, scraping(t, text), dir)
	if err != nil {
		return err
	}
	defer s.stop()
	progress("%s scrapes %d targets of %d series", res.name, r.targets, r.series)
	deadline := time.Now().Add(3*warm*r.interval + time.Minute)
	for exporters.scrapes.Load() < int64(warm*r.targets) {
		if time.Now().After(deadline) {
			return fmt.Errorf("it scraped %d times in %s", exporters.scrapes.Load(), 3*warm*r.interval+time.Minute)
		}
		if !pause(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
	perScrape := int64(exporters.samples / r.targets)
	if err := res.measure(ctx, s, r.span, func() int64 { return exporters.scrapes.Load() * perScrape }); err != nil {
		return err
	}
	res.fault = exporters.check(ctx, s, res.samples/perScrape, r)
	if sends { // A server must not save CPU time by falling behind. It may skip the scrapes of its first moments.
		if got, scraped := to.samples.Load(), exporters.scrapes.Load()*perScrape; got < scraped-2*int64(exporters.samples) {
			res.fault = errors.Join(res.fault, fmt.Errorf("it has sent %d of %d samples", got, scraped))
		}
	}
	return nil
}

// check checks that the server scraped in time, and that it has all exposed series.
func (all *exporters) check(ctx context.Context, s *server, scrapes int64, r scrapeRun) error {
	if due := float64(r.span) / float64(r.interval) * float64(r.targets); float64(scrapes) < 0.95*due {
		return fmt.Errorf("it scraped %d times where %.0f were due", scrapes, due)
	}
	now := time.Now().UnixMilli()
	var errs []error
	for q, want := range map[string]int{
		`sum(up{job="node"})`:                                        r.targets,
		`count({job="node", __name__=~"node_.*|http_.*"})`:           all.samples,
		`sum(scrape_samples_post_metric_relabeling{job="node"})`:     all.samples,
		`sum(scrape_series_added{job="node"})`:                       0,
		`count(count by (instance) (node_load1{job="node"}))`:        r.targets,
		`count(http_request_duration_seconds_bucket{le="+Inf"}) / 3`: all.samples / perMachine,
	} {
		got, err := askAt(ctx, s, q, now)
		if err != nil {
			return err
		}
		for _, values := range got {
			for _, v := range values {
				if v != float64(want) {
					errs = append(errs, fmt.Errorf("%s is %v, and should be %d", q, v, want))
				}
			}
		}
		if len(got) != 1 {
			errs = append(errs, fmt.Errorf("%s has %d results", q, len(got)))
		}
	}
	return errors.Join(errs...)
}
