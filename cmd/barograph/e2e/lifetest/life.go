package lifetest

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/restore"
)

const (
	day = 24 * time.Hour

	// These describe the retention in storageConfig.
	narrowWindow, wideWindow = 5 * time.Minute, time.Hour
	rawRetention             = 7 * day
	narrowRetention          = 40 * day
	retention                = 365 * day

	// storageConfig has the keys under barograph that all nodes have.
	storageConfig = "self_scrape: {enabled: false}, retention: {time: 7d, tiers: {5m: 40d, 1h: 365d}}"

	// nodeConfig needs the URL of the backups, and scrapeConfig a choice of the parser and the address of the target.
	nodeConfig = `
barograph: {` + storageConfig + `, push: {interval: 10s}, backup: {url: %q, every: 1d}}
otlp: {translation_strategy: NoTranslation, convert_histograms_to_nhcb: true}
`
	scrapeConfig = `
scrape_configs:
- job_name: life
  scrape_interval: 1s
  scrape_native_histograms: true
  convert_classic_histograms_to_nhcb: %t
  static_configs: [{targets: [%q]}]
`
)

// Cluster has the nodes under test, or one standalone node. Each method returns when they are ready, and at rest.
type Cluster interface {
	// Configure replaces the configuration file of the nodes, without reloading it.
	Configure(config string)
	// Start starts the nodes, with the admin and lifecycle APIs.
	Start()
	// URLs returns those of the nodes.
	URLs() []string
	// Kill cuts the power of all nodes, and starts them again.
	Kill()
	// Pause stops all nodes for some time.
	Pause(time.Duration)
	// Move has shards move to a node that lacks them.
	Move()
	// StartEmpty starts a new standalone node, which is no part of the cluster.
	StartEmpty(config string) (url string, stop func())
}

// Options of a test. All are required.
type Options struct {
	Seed    uint64
	Cluster Cluster
	// Client reaches the nodes, and they reach Target, which the test closes.
	Client *http.Client
	Target net.Listener
	// Backups reads what the nodes write to BackupURL.
	BackupURL string
	Backups   *restore.Source
	// Note records what the test does, and Fail what is wrong.
	Note, Fail func(format string, args ...any)
}

// life is one run of the test.
type life struct {
	generator
	t       *testing.T
	opts    Options
	cluster Cluster
	// exposed is the body of the scrape target.
	exposed atomic.Pointer[[]byte]

	// expected is what was sent, and model what was stored of it.
	expected map[key]expectation
	model    contents
	// window is what the samples were downsampled to; 0 while they are raw.
	window time.Duration
	failed bool
}

// Run runs the test of a seed. Days pass in it, so it needs simulated time.
func Run(t *testing.T, opts Options) {
	l := &life{generator: newGenerator(opts.Seed, time.Now()), t: t, opts: opts, cluster: opts.Cluster, expected: map[key]expectation{}}

	target := &http.Server{Handler: http.HandlerFunc(l.serveTarget)}
	var serving sync.WaitGroup
	serving.Go(func() { _ = target.Serve(opts.Target) }) // It ends by being closed.
	defer serving.Wait()
	defer func() { l.must(target.Close(), "close the target") }()

	// A job that converts classic histograms reads all others with Prometheus' parser too, instead of our own.
	converts := opts.Seed/2%2 == 1
	l.cluster.Configure(fmt.Sprintf(nodeConfig+scrapeConfig, opts.BackupURL, converts, opts.Target.Addr()))
	l.cluster.Start()
	for _, s := range l.schedule() {
		opts.Note("STEP: %s", s.name)
		s.run()
		l.check()

		// Later steps would only report the same fault again.
		if l.failed {
			t.FailNow()
		}
	}
}

// check reads all samples from each node, and runs a few queries on one.
func (l *life) check() {
	l.opts.Client.CloseIdleConnections() // The step may have restarted the nodes.
	for _, node := range l.cluster.URLs() {
		l.checkChunks(node)
	}

	const queriesPerStep = 4
	node := l.anyNode()
	remote := view{name: "remote read", isQuery: true, lacksStarts: true, lacksDeltas: true}
	if l.oneIn(2) {
		l.compare(remote, l.readStream(node))
	} else {
		remote.name, remote.lacksNegativeZero = "remote read of samples", true
		l.compare(remote, l.readSamples(node))
	}
	l.checkQueries(node, queriesPerStep)
	l.checkProblems(node)
}

func (l *life) checkChunks(node string) {
	got := l.readChunks(node)
	l.compare(view{name: "the chunks of " + node}, got.contents)

	// The few samples of other series may stay raw, because windows would take more space.
	for k, window := range got.windows {
		if k.name == metricName && k.isOrdinary() && window != l.window {
			l.fail("%s has %v in windows of %s instead of %s", node, k, window, l.window)
		}
	}
}

// harmlessProblems follow from the set-up of the test, or from a refusal.
var harmlessProblems = []string{"deltas-omitted", "limit-reached", "samples-refused"}

func (l *life) checkProblems(node string) {
	var status struct{ Problems []struct{ ID, Text string } }
	l.getJSON(node, "/api/v1/status/problems", &status)
	for _, p := range status.Problems {
		if !slices.Contains(harmlessProblems, p.ID) {
			l.fail("%s reports %s: %s", node, p.ID, p.Text)
		}
	}
}

// fail reports a fault, and lets the step go on.
func (l *life) fail(format string, args ...any) {
	l.failed = true
	l.opts.Fail(format, args...)
}

func (l *life) abort(format string, args ...any) {
	l.fail(format, args...)
	l.t.FailNow()
}

func (l *life) must(err error, action string) {
	if err != nil {
		l.abort("%s: %v", action, err)
	}
}
