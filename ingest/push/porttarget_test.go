package push_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// portNode is the PortTarget of one node. All nodes of a test share the lists of its world.
type portNode struct {
	*PortTarget
	stop func()

	mu    sync.Mutex
	known []*job.Target
	seen  *job.Target
}

func (w *world) portNode(jobs ...*job.Config) *portNode {
	n := &portNode{}
	n.PortTarget = NewPortTarget(PortTargetOptions{
		Lists: w.file, Logger: slog.New(slog.DiscardHandler),
		Targets: func(name string) ([]*job.Target, bool) {
			n.mu.Lock()
			defer n.mu.Unlock()
			known := slices.DeleteFunc(slices.Clone(n.known), func(t *job.Target) bool { return t.Config.JobName != name })
			return known, len(known) > 0
		},
		See: func(t *job.Target) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.seen = t
		},
	})
	n.SetJobs(jobs, nil)
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(n.stop)
	return n
}

func (n *portNode) discover(targets ...*job.Target) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.known = targets
}

// env returns the label env of the target that the node applies to pushes.
func (n *portNode) env() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.seen == nil {
		return "none"
	}
	return n.seen.Public.Get("env")
}

func gatewayTarget(t *testing.T, jobName, env string) *job.Target {
	return target(t, fmt.Sprintf("[{job_name: %s, honor_labels: true, always_scrape_classic_histograms: true, "+
		"static_configs: [{targets: ['gateway:9091'], labels: {env: %s}}]}]", jobName, env))
}

func TestPortTargetIsSharedAndSaved(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		prod := gatewayTarget(t, "gateway", "prod")
		scraper, other := w.portNode(prod.Config), w.portNode(prod.Config)
		require.Equal(t, "none", other.env())
		scraper.Scraped(prod)
		w.after(2 * TargetInterval)
		require.Equal(t, "prod prod", scraper.env()+" "+other.env())
		scraper.stop()
		other.stop()

		w.restart()
		restarted := w.portNode(prod.Config)
		restarted.stop()
		require.Equal(t, prod.Public, restarted.seen.Public, "the target applies before it is discovered or scraped")
		require.Same(t, prod.Config, restarted.seen.Config)
		require.True(t, restarted.seen.ClassicHistograms)
		require.Zero(t, w.metric("groups"), "the saved target is not a group")

		restarted.SetJobs(nil, nil)
		require.Equal(t, "none", restarted.env())
	})
}

// An idle group loses the labels of a job that was removed while its node was stopped, but not those of one that has no targets yet.
func TestJobIsRemovedDuringARestart(t *testing.T) {
	prod, other := gatewayTarget(t, "gateway", "prod"), gatewayTarget(t, "other", "test")
	for name, c := range map[string]struct {
		jobs []*job.Config
		want string
	}{
		"no job is left":           {want: "rows"},
		"another job is left":      {jobs: []*job.Config{other.Config}, want: "rows"},
		"the job has no discovery": {jobs: []*job.Config{other.Config, prod.Config}, want: `rows{env="prod"}`},
	} {
		for _, clustered := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", clustered: ", clustered), func(t *testing.T) {
				inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
					scraper := w.portNode(prod.Config)
					scraper.Scraped(prod)
					w.after(2 * TargetInterval)
					scraper.stop()
					w.See(prod)
					require.Equal(t, 200, w.push("PUT", importGroup, "rows 10\n"))

					restarted := w.portNode(c.jobs...)
					restarted.stop()
					w.options.JobIsGone = restarted.JobIsGone
					if clustered {
						w.join(&ownership{})
					} else {
						w.restart()
					}
					w.See(restarted.seen)
					w.after(time.Minute)
					require.Equal(t, []string{c.want}, w.current())
				})
			})
		}
	}
}

// fixedJobs is a scraper that has applied a configuration with these jobs, unless it is nil.
type fixedJobs []share.Job

func (f fixedJobs) Jobs() []share.Job        { return f }
func (fixedJobs) Discover(func(string) bool) {}

// The owner of an idle group lacks the job of the push port. The group loses its labels only if the other nodes lack it too.
func TestJobIsGoneOnlyIfNoNodeHasIt(t *testing.T) {
	const kept, lost = `rows{env="prod"}`, "rows"
	prod, unrelated := gatewayTarget(t, "gateway", "prod"), gatewayTarget(t, "other", "test")
	none, onlyUnrelated := fixedJobs{}, fixedJobs{{Name: "other"}}
	for name, c := range map[string]struct {
		own, others fixedJobs
		areDown     bool
		want        string
	}{
		"only the owner has no jobs":    {own: none, others: fixedJobs{{Name: "gateway"}}, want: kept},
		"only the owner lacks that job": {own: onlyUnrelated, others: fixedJobs{{Name: "gateway"}, {Name: "other"}}, want: kept},
		"the others are starting":       {own: none, want: kept},
		"the others are down":           {own: none, others: none, areDown: true, want: kept},
		"no node has jobs":              {own: none, others: none, want: lost},
		"all nodes have another job":    {own: onlyUnrelated, others: onlyUnrelated, want: lost},
		"only the owner has any job":    {own: onlyUnrelated, others: none, want: lost},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				scraper := w.portNode(prod.Config)
				scraper.Scraped(prod)
				w.after(2 * TargetInterval)
				scraper.stop()
				w.See(prod)
				require.Equal(t, 200, w.push("PUT", importGroup, "rows 10\n"))

				// The other nodes publish their jobs first.
				all, state := peerstest.New(&placement.Placement{Nodes: peerstest.Members(3)}), lists.NewState()
				start := func(jobs fixedJobs) (*peerstest.Node, *share.Sharing) {
					node := all.Add()
					sharing, err := share.NewSharing(share.Options{Peers: node, Lists: state, MaxScrapers: func() int { return 0 }})
					require.NoError(t, err)
					sharing.Scrape(jobs)
					sharing.Update()
					return node, sharing
				}
				for range 2 {
					other, _ := start(c.others)
					other.SetDown(c.areDown)
				}
				node, sharing := start(c.own)

				restarted := w.portNode()
				restarted.stop()
				if len(c.own) > 0 {
					restarted.SetJobs([]*job.Config{unrelated.Config}, nil)
				}
				clustered := Options{JobIsGone: restarted.JobIsGone}
				NewCluster(node, sharing, state, func() bool { return false }).Configure(&clustered)
				w.options.JobIsGone = clustered.JobIsGone
				w.join(&ownership{})
				w.See(restarted.seen)

				w.after(time.Minute)
				require.Equal(t, []string{c.want}, w.current())
			})
		})
	}
}

// A node may load a group before it has read the saved target.
func TestJobIsFoundToBeGoneAfterALoad(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		w.See(gatewayTarget(t, "gateway", "prod"))
		require.Equal(t, 200, w.push("PUT", importGroup, "rows 10\n"))
		var gone atomic.Bool
		w.options.JobIsGone = gone.Load
		w.join(&ownership{})
		w.after(time.Hour)
		require.Equal(t, []string{`rows{env="prod"}`}, w.current())
		gone.Store(true)
		w.after(time.Minute)
		require.Equal(t, []string{"rows"}, w.current())
	})
}

func TestPortTargetAmongSeveral(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		first, a, b := gatewayTarget(t, "first", "first"), gatewayTarget(t, "gateway", "a"), gatewayTarget(t, "gateway", "b")
		n := w.portNode(first.Config, a.Config)
		scrape := func(t *job.Target) string {
			n.Scraped(t)
			w.after(2 * TargetInterval)
			return n.env()
		}
		n.discover(a, b)
		require.Equal(t, "a", scrape(a))
		require.Equal(t, "a", scrape(b), "the saved target stays while it is discovered")
		n.discover(b)
		require.Equal(t, "b", scrape(b))
		n.discover(a)
		require.Equal(t, "a", scrape(a))
		require.Equal(t, "first", scrape(first))
		require.Equal(t, "first", scrape(a))
		n.SetJobs([]*job.Config{first.Config, a.Config}, gatewayTarget(t, "first", "static"))
		require.Equal(t, "static", n.env())
	})
}

// While a configuration is rolled out, nodes scrape the port under different labels, or in different jobs.
func TestPortTargetDuringARollout(t *testing.T) {
	for name, want := range map[string]string{"gateway": "after after", "renamed": "before after"} {
		inWorld(t, Settings{}, func(w *world) {
			before, after := gatewayTarget(t, "gateway", "before"), gatewayTarget(t, name, "after")
			old, reloaded := w.portNode(before.Config), w.portNode(after.Config)
			old.discover(before)
			reloaded.discover(after)
			old.Scraped(before)
			w.after(2 * TargetInterval)
			for range 10 {
				reloaded.Scraped(after)
				w.after(5 * time.Second)
				old.Scraped(before)
				w.after(5 * time.Second)
				require.Equal(t, want, old.env()+" "+reloaded.env())
			}
		})
	}
}

func TestPortTargetExpires(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		prod := gatewayTarget(t, "gateway", "prod")
		n := w.portNode(prod.Config)
		n.Scraped(prod)
		w.after(2 * TargetExpiry)
		require.Equal(t, "prod", n.env(), "service discovery may be down")
		n.discover(gatewayTarget(t, "gateway", "elsewhere"))
		w.after(TargetExpiry / 2)
		require.Equal(t, "prod", n.env())
		w.after(TargetExpiry)
		require.Equal(t, "none", n.env())
		require.Empty(t, w.lists())
	})
}

// Older releases take the saved target for a group without series. They must neither fail nor delete it.
func TestSavedTargetReadsAsAnEmptyGroup(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		prod := gatewayTarget(t, "gateway", "prod")
		w.portNode(prod.Config).Scraped(prod)
		w.after(2 * TargetInterval)
		encoded := w.file.Get(grouping.Of(map[string]string{"__target__": ""}))
		list, err := grouping.DecodeList(encoded)
		require.NoError(t, err)
		require.Equal(t, `{__always_scrape_classic_histograms__="true", __convert_classic_histograms_to_nhcb__="false", __job_name__="gateway", `+
			`__scrape_native_histograms__="false", env="prod", instance="gateway:9091", job="gateway"}`, list.Common.String())

		ordinary := grouping.Of(map[string]string{"job": "ordinary"})
		require.NoError(t, w.file.Put(w.t.Context(), ordinary, encoded))
		w.restart()
		w.after(5 * time.Minute)
		require.Equal(t, encoded, w.file.Get(ordinary))
		require.Empty(t, w.show())
	})
}
