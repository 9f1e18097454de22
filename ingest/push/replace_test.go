package push_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

const (
	importGroup = "/metrics/job/import"
	running     = "state{is=\"running\"} 1\nrows 10\n"
	done        = "state{is=\"done\"} 1\nrows 20\n"
)

// interludes are what may happen between two pushes without changing what the second one replaces.
var interludes = map[string]func(*world){
	"nothing":             func(*world) {},
	"an idle hour":        func(w *world) { w.after(time.Hour) },
	"a restart":           (*world).restart,
	"repeats and restart": func(w *world) { w.after(3 * time.Minute); w.restart() },
	"a POST":              func(w *world) { require.Equal(w.t, 200, w.push("POST", importGroup, "rows 15\n")) },
	"a restart and a POST": func(w *world) {
		w.restart()
		require.Equal(w.t, 200, w.push("POST", importGroup, "rows 15\n"))
	},
	"a refused push": func(w *world) { require.Equal(w.t, 400, w.push("PUT", importGroup, done+done)) },
	"a failed push": func(w *world) {
		w.failWith(errors.New("the disk is full"))
		defer w.failWith(nil)
		require.Equal(w.t, 503, w.push("PUT", importGroup, done))
	},
}

func TestReplacedSeriesEndsWithThePush(t *testing.T) {
	for name, interlude := range interludes {
		t.Run(name, func(t *testing.T) {
			for _, method := range []string{"PUT", "POST"} {
				inWorld(t, Settings{}, func(w *world) {
					require.Equal(t, 200, w.push(method, importGroup, running))
					w.after(time.Second)
					interlude(w)
					require.Equal(t, []string{"rows", `state{is="running"}`}, w.current())

					w.after(time.Second)
					require.Equal(t, 200, w.push(method, importGroup, done))
					require.Equal(t, []string{"rows", `state{is="done"}`}, w.current(), method)
					require.Contains(t, w.show(`"running"`), fmt.Sprintf(" %g:x", time.Since(w.begin).Seconds()))
				})
			}
		})
	}
}

func TestReplacementsThatAreStoredTogether(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.takes = time.Second
		var statuses []func() int
		for _, text := range []string{running, done, running, done} {
			statuses = append(statuses, w.background("PUT", importGroup, text))
		}
		for _, status := range statuses {
			require.Equal(t, 200, status())
		}
		require.Equal(t, 2, w.appends)
		require.Equal(t, "1 x 1 x", w.runs("running"))
		require.Equal(t, "1 x 1", w.runs("done"))
		w.after(3 * time.Minute)
		require.Equal(t, []string{"rows", `state{is="done"}`}, w.current())
	})
}

// Processes have no series in common just because relabeling stores some of theirs as one.
func TestRelabelingDoesNotJoinProcesses(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.See(target(t, "[{job_name: gateway, honor_labels: true, static_configs: [{targets: ['gateway:9091']}], "+
			"metric_relabel_configs: [{action: labeldrop, regex: pid}]}]"))
		for i := range 9 {
			require.Equal(t, 200, w.push("PUT", sharedGroup, process(i%3, i)+fmt.Sprintf("version{pid=\"%d\"} 1\n", i%3)))
			w.after(time.Second)
		}
		require.NotContains(t, w.show(`"heap"`), ":x")
	})
}

// Processes with changing series push to one group, while the gateway restarts and reloads. After each push, queries find exactly
// what each process would have in a Pushgateway of its own.
func TestEachProcessReplacesItsOwnSeries(t *testing.T) {
	const rounds = 25
	for seed := range uint64(24) {
		rng := rand.New(rand.NewPCG(seed, 0))
		processes := 1 + rng.IntN(3)
		usesPost := seed%2 == 1
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			var owner ownership
			if seed%4 >= 2 {
				w.join(&owner)
			}
			want := make([]map[string][]string, processes) // by process and metric
			for round := range rounds {
				for id := range processes {
					pushed := randomMetrics(rng, id, usesPost && processes == 1)
					method := "PUT"
					if usesPost && round > 0 && (processes > 1 || rng.IntN(3) > 0) {
						method = "POST"
						maps.Copy(want[id], pushed)
					} else {
						want[id] = pushed
					}
					text := strings.Join(slices.Concat(slices.Collect(maps.Values(pushed))...), " 1\n") + " 1\n"
					require.Equal(t, 200, w.push(method, sharedGroup, text))

					var all []string
					for _, metrics := range want {
						all = slices.Concat(all, slices.Concat(slices.Collect(maps.Values(metrics))...))
					}
					require.ElementsMatch(t, all, w.current(), "seed %d, round %d, process %d", seed, round, id)

					w.after(1500 * time.Millisecond)
					switch rng.IntN(8) {
					case 0:
						w.restart()
					case 1:
						owner.reload.Store(true)
					}
				}
			}
		})
	}
}

// randomMetrics returns the series of a process by metric. One of them is always there. With sparse, other metrics may be missing.
func randomMetrics(rng *rand.Rand, id int, sparse bool) map[string][]string {
	metrics := map[string][]string{"heap": {fmt.Sprintf(`heap{tm="%d"}`, id)}}
	for _, name := range []string{"read", "written"} {
		if sparse && rng.IntN(2) == 0 {
			continue
		}
		for _, task := range rng.Perm(3)[:1+rng.IntN(2)] {
			metrics[name] = append(metrics[name], fmt.Sprintf(`%s{task="%d", tm="%d"}`, name, task, id))
		}
	}
	return metrics
}

// An idle group gets the target labels that have changed while its node was stopped.
func TestTargetChangesDuringARestart(t *testing.T) {
	withLabels := func(labels string) *job.Target {
		return target(t, "[{job_name: gateway, honor_labels: true, static_configs: [{targets: ['gateway:9091'], labels: "+labels+"}]}]")
	}
	for name, c := range map[string]struct {
		after     *job.Target
		clustered bool
		want      string
	}{
		"another value":                     {after: withLabels("{env: prod}"), want: `rows{env="prod"}`},
		"another name":                      {after: withLabels("{zone: a}"), want: `rows{zone="a"}`},
		"no job":                            {want: "rows"},
		"another value in a cluster":        {after: withLabels("{env: prod}"), clustered: true, want: `rows{env="prod"}`},
		"the cluster's target is not known": {clustered: true, want: `rows{env="test"}`},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				if c.clustered {
					w.join(&ownership{})
				}
				w.See(withLabels("{env: test}"))
				require.Equal(t, 200, w.push("PUT", importGroup, "rows 10\n"))
				for range 2 {
					w.restart()
					w.See(c.after)
					w.after(time.Minute)
					require.Equal(t, []string{c.want}, w.current())
				}
				require.Equal(t, 202, w.push("DELETE", importGroup, ""))
				require.Empty(t, w.current())
			})
		})
	}
}
