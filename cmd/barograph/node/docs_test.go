package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/follow"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

const docsDir = "../../../docs"

// generated compares a document with its text from the code. With -golden it writes the document.
func generated(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(docsDir, name)
	if golden.Rewrites() {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		return
	}
	have, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, text, string(have), "docs/%s is outdated: run `make generate`", name)
}

// recording is a registry that also lists its collectors. A vector without children gathers no metrics, so its registry
// alone does not list it.
type recording struct {
	*prometheus.Registry
	mu         sync.Mutex
	collectors []prometheus.Collector
}

func (r *recording) Register(c prometheus.Collector) error {
	r.mu.Lock()
	r.collectors = append(r.collectors, c)
	r.mu.Unlock()
	return r.Registry.Register(c)
}

func (r *recording) MustRegister(cs ...prometheus.Collector) {
	for _, c := range cs {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

var descPattern = regexp.MustCompile(`^Desc\{fqName: "([^"]*)", help: "((?:[^"\\]|\\.)*)",.* variableLabels: \{([^}]*)\}\}$`)

func TestDocsOfMetrics(t *testing.T) {
	reg := &recording{Registry: prometheus.NewRegistry()}
	cfg := testConfig(t, "barograph: {ha: {enabled: true}}")
	cfg.Cluster = clusterOfOne("docs")
	n, err := newNode(cfg, reg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	require.Eventually(t, n.Ready, patience, time.Millisecond)
	follow.New(follow.Options{State: follow.NewState(), Registerer: reg}) // Only copies have its metrics.
	gathered, err := reg.Gather()
	require.NoError(t, err)
	cancel()
	require.NoError(t, <-done)

	types := map[string]string{}
	for _, f := range gathered {
		types[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	var lines []string
	for _, c := range reg.collectors {
		descs := make(chan *prometheus.Desc, 1000)
		c.Describe(descs)
		close(descs)
		for d := range descs {
			m := descPattern.FindStringSubmatch(d.String())
			require.NotNil(t, m, d.String())
			name, help, labels := m[1], m[2], m[3]
			if !strings.HasPrefix(name, "barograph_") {
				continue
			}
			require.NotEmpty(t, help, name)
			require.Regexp(t, `\.$`, help, "%s: the help text must end with a full stop", name)
			typ := types[name]
			switch c.(type) {
			case *prometheus.CounterVec:
				typ = "counter"
			case *prometheus.GaugeVec:
				typ = "gauge"
			case *prometheus.HistogramVec:
				typ = "histogram"
			}
			require.NotEmpty(t, typ, name)
			if typ == "counter" {
				require.True(t, strings.HasSuffix(name, "_total"), "the name of counter %s must end in _total", name)
			}
			labels = strings.ReplaceAll(labels, ",", ", ")
			lines = append(lines, fmt.Sprintf("| `%s` | %s | %s | %s |", name, typ, labels, help))
		}
	}
	slices.Sort(lines)
	lines = slices.Compact(lines)
	generated(t, "metrics.md", `# Metrics

A node shows these at `+"`/metrics`"+`, stores them itself (job `+"`barograph`"+`), and has beside them `+"`go_*` and `process_*`"+` of the Go
runtime and the process. Made by `+"`make generate`"+`.

| Metric | Type | Labels | |
|---|---|---|---|
`+strings.Join(lines, "\n")+"\n")
}
