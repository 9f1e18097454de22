package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/bench/pods"
)

// jobsOptions has the settings of "bench jobs".
type jobsOptions struct {
	rows, shapeText, profiles string
	repeat, pace              int
}

// job is a row of the ranking. One without a name only prepares the servers for the jobs after it.
type job struct {
	name    string
	weight  float64
	without string // the peer that can't do it, if any
	size    jobSize
	run     func(context.Context, *jobBench) error
}

// The weights say how often users meet a job. They are model-labelled.
const (
	allDay    = 10  // most installations, around the clock
	daily     = 3   // many installations, or every day by hand
	sometimes = 1   // some installations, or now and then
	rarely    = 0.3 // few installations, or a few times a year
)

// jobSize has the dimensions of the inputs.
type jobSize struct {
	name                       string
	storedPods, sealedPods     int
	writtenPods, writtenRounds int // The rounds are those of one measurement.
	exporters, podsPerExporter int
	scrapeInterval             time.Duration
}

var jobSizes = []jobSize{
	{"small", 300, 20, 100, 8, 30, 12, time.Second},
	{"large", 6000, 200, 1800, 1, 1, 1500, 1500 * time.Millisecond},
}

// jobSuites returns all jobs. Those of a suite share their servers.
func jobSuites() (suites [][]job) {
	for _, w := range writeJobs {
		suites = append(suites, []job{{name: w.name, weight: w.weight, without: w.without, run: w.run}})
	}
	for _, s := range scrapeJobs {
		suites = append(suites, []job{{name: s.name, weight: s.weight, run: s.run}})
	}
	return append(suites, recentSuite(), nativeSuite(), daysSuite(), deletionSuite())
}

// jobBench is what a job works with: the settings, the servers of its suite and their input, and the row for its measurements.
type jobBench struct {
	jobsOptions
	comparison
	targets  []target
	clusters []layout
	shape    pods.Shape
	dir      string
	fleet    *pods.Fleet
	row      *jobRow
}

// runJobs runs the command "jobs".
func (s *settings) runJobs(ctx context.Context, out io.Writer) error {
	chosen, err := regexp.Compile(s.jobs.rows)
	if err != nil {
		return fmt.Errorf("invalid -rows: %w", err)
	}
	shape, err := pods.ParseShape(s.jobs.shapeText, s.seed)
	if err != nil {
		return err
	}
	if min(s.jobs.repeat, s.jobs.pace, s.runs) < 1 || len(s.clusters) > 1 || s.targets[0].name != "barograph" {
		return errors.New("-repeat, -pace and -runs must be positive, -clusters must have at most one layout, and -targets must begin with barograph")
	}
	suites := chooseJobs(chosen)
	if len(suites) == 0 {
		return fmt.Errorf("no row matches %q", s.jobs.rows)
	}

	// The failure of a suite does not keep the others from being measured and printed.
	ranking := jobRanking{}
	var errs []error
	for _, suite := range slices.Repeat(suites, s.runs) {
		b := &jobBench{jobsOptions: s.jobs, targets: s.withBaseline(), clusters: s.clusters, shape: shape, dir: s.dir}
		errs = append(errs, b.runSuite(ctx, suite, ranking))
		if ctx.Err() != nil {
			break
		}
	}

	for _, t := range s.withBaseline() {
		fmt.Fprintf(out, "%s %s, ", t.name, version(ctx, t))
	}
	fmt.Fprintf(out, "shape %+v, load average %s\n\n", shape, loadAverage())
	ranking.print(out)
	return errors.Join(errs...)
}

// chooseJobs returns a suite for each size, with the jobs whose full names match and the preparations that come before those.
func chooseJobs(names *regexp.Regexp) (chosen [][]job) {
	for _, suite := range jobSuites() {
		for _, size := range jobSizes {
			var jobs, preparations []job
			for _, j := range suite {
				j.size = size
				if j.name == "" {
					preparations = append(preparations, j)
					continue
				}
				j.name += "/" + size.name
				if names.MatchString(j.name) {
					jobs, preparations = slices.Concat(jobs, preparations, []job{j}), nil
				}
			}
			if len(jobs) > 0 {
				chosen = append(chosen, jobs)
			}
		}
	}
	return chosen
}

// runSuite runs jobs and adds their rows to the ranking. A row that fails has no figures, and the next one still runs.
func (b *jobBench) runSuite(ctx context.Context, jobs []job, ranking jobRanking) (err error) {
	b.dir, err = os.MkdirTemp(b.dir, "jobs-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	defer b.kill()

	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()

	var errs []error
	for _, j := range jobs {
		b.row = newJobRow(j)
		err := j.run(ctx, b)
		switch {
		case err != nil && (j.name == "" || ctx.Err() != nil):
			return errors.Join(append(errs, fmt.Errorf("leave out the rows up to %s: %w", jobs[len(jobs)-1].name, err))...)
		case err != nil:
			b.row.rejected["barograph"] = "the row has failed"
			errs = append(errs, fmt.Errorf("%s: %w", j.name, err))
		}

		if j.name != "" {
			ranking.add(b.row)
			progress("%s", b.row)
		}
	}
	return errors.Join(errs...)
}

// jobSetup is what a job adds to the settings of a server.
type jobSetup struct {
	config string // in the format of prometheus.yml
	flags  []string
}

// launch starts the servers that can do the job. setups are by target.
func (b *jobBench) launch(ctx context.Context, setups map[string]jobSetup) (err error) {
	var targets []target
	for _, t := range b.targets {
		if t.name != b.row.without {
			targets = append(targets, withJobSetup(t, setups[t.name]))
		}
	}

	b.databases, err = databasesOf(targets, b.clusters)
	if err != nil {
		return err
	}
	return b.start(ctx, b.dir)
}

// withJobSetup lifts the limits that the inputs exceed, and gives all servers the same features.
func withJobSetup(t target, own jobSetup) target {
	const experimental = "--enable-feature=promql-experimental-functions"
	plain := t.args
	t.args = func(dir, addr string) ([]string, error) {
		args, err := plain(dir, addr)
		file, config := dir+".yml", own.config
		switch t.name {
		case "victoria-metrics":
			args = append(args, "-promscrape.config="+file, "-promscrape.maxScrapeSize=256MiB", "-memory.allowedBytes=3686MiB",
				"-search.disableCache", "-search.maxLabelsAPIDuration=5m", "-search.maxSeries=5000000", "-search.maxTagValues=5000000",
				"-maxLabelsPerTimeseries=128", "-opentelemetry.usePrometheusNaming", "-opentelemetry.promoteScopeMetadata=false")
		case "prometheus":
			args = append(args, experimental, "--web.enable-otlp-receiver", "--scrape.discovery-reload-interval=100ms")
			config += "storage: {tsdb: {out_of_order_time_window: 7d}}\n"
		default:
			args = append(args, experimental, "--config.file="+file)
			config += "barograph: {self_scrape: {enabled: false}}\n"
		}
		return append(args, own.flags...), cmp.Or(err, os.WriteFile(file, []byte(config), 0o644))
	}
	return t
}

// inTurns calls do for each database that can do the job. The first finds colder CPU caches, so the order changes with each call.
func (b *jobBench) inTurns(do func(*database) error) error {
	for _, i := range rand.Perm(len(b.databases)) {
		db := b.databases[i]
		if db.target.name == b.row.without {
			continue
		}
		if err := do(db); err != nil {
			return fmt.Errorf("%s: %w", db.target.name, err)
		}
	}
	return nil
}

// measureEach adds a measurement for each database to the row. The work consists of a number of units, such as requests or samples.
func (b *jobBench) measureEach(units int, work func(*database) error) error {
	return b.inTurns(func(db *database) error {
		cpu, err := db.costOf(func() error { return work(db) })
		if err != nil {
			return err
		}
		memory, err := db.anonymousMemory()
		b.row.record(db, jobCost{cpu.Seconds() / float64(units), memory})
		return err
	})
}

// settle makes all written samples visible, and waits until the servers are idle.
func (b *jobBench) settle(ctx context.Context) error {
	return b.concurrently(func(db *database) error { return cmp.Or(db.publish(ctx), db.settle(ctx)) })
}

// publish makes the written samples visible. VictoriaMetrics does part of the work of a write only then.
func (db *database) publish(ctx context.Context) error {
	if !db.speaksMetricsQL() {
		return nil
	}
	return forceFlush(ctx, db.nodes[0])
}

// profiled does the measurements of a row. With -profiles, it takes CPU profiles of Barograph meanwhile, and then one of its heap.
func (b *jobBench) profiled(ctx context.Context, measure func() error) error {
	if b.profiles == "" {
		return measure()
	}
	node, folder := b.databases[0].nodes[0], filepath.Join(b.profiles, b.row.name)

	// The length of a profile is fixed when it begins, so there is one after another. pprof adds them up.
	measuring, finish := context.WithCancel(ctx)
	var profiler errgroup.Group
	profiler.Go(func() error {
		for measuring.Err() == nil {
			if err := node.saveProfile(ctx, 2*time.Second, filepath.Join(folder, fmt.Sprintf("%d.pprof", time.Now().UnixMilli()))); err != nil {
				return err
			}
		}
		return nil
	})
	pause(ctx, 300*time.Millisecond) // The profiler takes a moment to start, in which a cheap row would be over.
	err := measure()
	finish()
	if err := cmp.Or(err, profiler.Wait()); err != nil {
		return err
	}

	heap, err := node.send(ctx, apiRequest{path: "/debug/pprof/heap?gc=1"})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, "heap"), heap, 0o644)
}
