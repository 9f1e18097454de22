package scrape

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// registry is a mock of an API for service discovery; the test sends its results.
type registry struct {
	kind    string
	updates chan []*targetgroup.Group
	runs    *int
	err     error
}

func (r *registry) Name() string { return r.kind }

func (r *registry) NewDiscovererMetrics(prometheus.Registerer, discovery.RefreshMetricsInstantiator) discovery.DiscovererMetrics {
	return &discovery.NoopDiscovererMetrics{}
}

func (r *registry) NewDiscoverer(discovery.DiscovererOptions) (discovery.Discoverer, error) {
	return r, r.err
}

func (r *registry) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	*r.runs++
	for {
		select {
		case <-ctx.Done():
			return
		case groups := <-r.updates:
			select {
			case up <- groups:
			case <-ctx.Done():
				return
			}
		}
	}
}

func newRegistry(name string) *registry {
	return &registry{kind: name, updates: make(chan []*targetgroup.Group), runs: new(int)}
}

func group(source string, targets ...string) *targetgroup.Group {
	g := &targetgroup.Group{Source: source}
	for _, t := range targets {
		g.Targets = append(g.Targets, model.LabelSet{model.AddressLabel: model.LabelValue(t)})
	}
	return g
}

// foundBy returns a job with only these discoveries.
func foundBy(name string, ds ...discovery.Config) *job.Config {
	c := parse("[{job_name: " + name + ", scrape_interval: 10s}]")[0]
	c.Discovery = ds
	return c
}

func (w *world) urls() (urls []string) {
	for _, s := range w.Active() {
		urls = append(urls, s.Target.URL)
	}
	return urls
}

// Jobs get the targets of their discoveries, and identical discoveries run once.
func TestDiscovery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[]")
		a, b := newRegistry("a"), newRegistry("b")
		w.Apply([]*job.Config{foundBy("j", a, b), foundBy("k", a)})
		time.Sleep(time.Second)
		require.Equal(t, []share.Discovery{share.Silent, share.Silent}, w.Jobs()[0].Discoveries)
		a.updates <- []*targetgroup.Group{group("1", "x:1"), nil, group("2", "y:1")}
		time.Sleep(time.Second)
		require.Equal(t, []string{"http://x:1/metrics", "http://y:1/metrics", "http://x:1/metrics", "http://y:1/metrics"}, w.urls())
		require.Equal(t, []share.Discovery{share.Found, share.Silent}, w.Jobs()[0].Discoveries)
		b.updates <- []*targetgroup.Group{group("1", "z:1")}
		a.updates <- []*targetgroup.Group{group("2")}
		time.Sleep(time.Second)
		require.Equal(t, []string{"http://x:1/metrics", "http://z:1/metrics", "http://x:1/metrics"}, w.urls())
		require.Equal(t, []share.Discovery{share.Found, share.Found}, w.Jobs()[0].Discoveries)
		require.Equal(t, []int{1, 1}, []int{*a.runs, *b.runs})
		w.stop()
	})
}

// A reload that changes a discovery removes no target before the new one has sent results, or has had time to.
func TestNewDiscovery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[]")
		a, b, silent := newRegistry("a"), newRegistry("b"), newRegistry("c")
		w.target("x:1", exposes(func() string { return "x 1\n" }))
		w.Apply([]*job.Config{foundBy("j", a)})
		a.updates <- []*targetgroup.Group{group("1", "x:1", "y:1")}
		time.Sleep(10 * time.Second)
		w.Apply([]*job.Config{foundBy("j", b)})
		time.Sleep(20 * time.Second)
		b.updates <- []*targetgroup.Group{group("1", "x:1")}
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 1@1 1@2 1@3", w.store.of("x", "x:1"))
		time.Sleep(11 * time.Second)
		require.Equal(t, "0@0 0@1 0@2 stale@3", w.store.of("up", "y:1"))
		w.Apply([]*job.Config{foundBy("j", silent)})
		time.Sleep(keepTime - time.Second)
		require.Len(t, w.Active(), 1)
		time.Sleep(1 + retryAfter)
		require.Empty(t, w.Active())
		w.stop()
	})
}

// A discovery that can't start is reported, and does not delay others.
func TestBrokenDiscovery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[]")
		bad := newRegistry("bad")
		bad.err = errors.New("the file ca.pem does not exist")
		good := parse(oneJob)[0]
		good.Discovery = append(good.Discovery, bad)
		w.Apply([]*job.Config{good})
		time.Sleep(time.Second)
		require.Len(t, w.Active(), 1)
		require.Contains(t, w.logs.String(), "the file ca.pem does not exist")
		w.stop()
	})
}

// A node that leaves the discovery of a job to others drops its targets without ending their series.
func TestDiscoverySubset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[]")
		a := newRegistry("a")
		w.target("x:1", exposes(func() string { return "x 1\n" }))
		w.Apply([]*job.Config{foundBy("j", a)})
		a.updates <- []*targetgroup.Group{group("1", "x:1")}
		time.Sleep(10 * time.Second)
		w.Discover(func(string) bool { return false })
		time.Sleep(time.Minute)
		require.Empty(t, w.Active())
		require.Equal(t, []share.Discovery{share.Silent}, w.Jobs()[0].Discoveries)
		require.Equal(t, "1@0", w.store.of("x", "x:1"))

		w.Discover(func(string) bool { return true })
		a.updates <- []*targetgroup.Group{group("1")}
		time.Sleep(time.Second)
		require.Equal(t, []share.Discovery{share.Empty}, w.Jobs()[0].Discoveries)
		w.stop()
	})
}

// The owner in a target's new zone may discover the change later, so the former owner continues for a while.
func TestTargetChangesZone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[]", func(o *Options) { o.Mine = func(t *job.Target) bool { return t.Zone == "a" } })
		w.target("x:1", exposes(func() string { return "x 1\n" }))
		pods := newRegistry("pods")
		w.Apply([]*job.Config{foundBy("j", pods)})
		discoverIn := func(zone model.LabelValue) {
			g := group("1", "x:1")
			g.Labels = model.LabelSet{"__zone__": zone}
			pods.updates <- []*targetgroup.Group{g}
			time.Sleep(10 * time.Second)
		}

		discoverIn("a")
		before := w.Jobs()
		discoverIn("b")
		discoverIn("b")
		discoverIn("c")
		discoverIn("c")
		require.Equal(t, "1@0 1@1 1@2 1@3 1@4", w.store.of("x", "x:1"))
		require.Equal(t, []string{`job "j" has the same targets on both, with different values of __zone__`},
			share.Compare("one", before, "other", w.Jobs()))

		time.Sleep(share.DifferFor)
		require.Empty(t, w.Active())
		w.stop()
	})
}
