package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/barograph-db/barograph/bench/internal/aged"
)

// The kinds of stores on which queries are measured.
const (
	tiersStore    = "tiers"
	rawStore      = "raw"
	victoriaStore = "victoria-metrics"
)

const (
	deepSet = "deep"
	wideSet = "wide"
	// sparseSet is measured only against the timeout, so VictoriaMetrics does not get it.
	sparseSet = "sparse"
	// nativeSet compares tiers with raw samples. VictoriaMetrics has no native histograms.
	nativeSet = "native"
)

// agedSets are the histories on which queries are measured.
var agedSets = map[string]aged.History{
	deepSet:   {Days: 400, Pods: 12, Interval: 15 * time.Second},
	wideSet:   {Days: 400, Pods: 500, Interval: time.Minute},
	sparseSet: {Days: 90, Pods: 5000, Interval: time.Hour},
	nativeSet: {Days: 70, Pods: 10, Interval: 15 * time.Second, Histograms: true},
}

// openAgedSet returns one kind of store with one of the agedSets.
func (c *config) openAgedSet(ctx context.Context, r agedRun, set, kind string) (*agedStore, error) {
	h := agedSets[set]
	h.End, h.Seed, h.PodLife, h.RawDays = r.history.End, r.history.Seed, oneDay, h.Days+1
	if kind == tiersStore {
		h.RawDays = r.history.RawDays
	}
	if err := h.Validate(); err != nil {
		return nil, err
	}
	r.history = h

	t := c.targets[0]
	if kind == victoriaStore {
		found, err := targets("", []string{victoriaStore})
		if err != nil {
			return nil, err
		}
		t = found[0]
	}
	return c.openAgedStore(ctx, r, t, set+"-"+kind)
}

// startVictoria starts VictoriaMetrics with its default limits, apart from the timeouts.
func (a *agedNodes) startVictoria(ctx context.Context) (*server, error) {
	t := a.target
	t.name, t.env = sourceName, []string{"GOMEMLIMIT=" + a.memory}
	t.args = func(dir, addr string) ([]string, error) {
		return []string{
			"-storageDataPath=" + dir, "-httpListenAddr=" + addr, "-retentionPeriod=" + a.history.Retention(),
			"-memory.allowedBytes=2560MiB", // It would take about as much on a machine with 4 GiB.
			"-search.disableCache", "-search.maxQueryDuration=5m", "-search.maxLabelsAPIDuration=5m",
		}, nil
	}
	return a.run(ctx, t)
}

// buildVictoria is like build, for VictoriaMetrics.
func (a *agedNodes) buildVictoria(ctx context.Context) error {
	progress("generating %d series", a.history.Series())
	s, err := a.startVictoria(ctx)
	if err != nil {
		return err
	}
	for _, period := range a.history.Periods() {
		if _, err := s.postBody(ctx, "/api/v1/import/native", a.history.Native(period)); err != nil {
			return err
		}
	}

	progress("merging")
	if err := mergeVictoria(ctx, s); err != nil {
		return fmt.Errorf("merge: %w", err)
	}
	s.stop()
	return os.Rename(s.dir, a.dir)
}
