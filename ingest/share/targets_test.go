package share

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

// jobsOf returns jobs from a text such as "FS E": job 0 has a Found and a Silent discovery, and job 1 an Empty one.
func jobsOf(text string) (jobs []Job) {
	for i, states := range strings.Fields(text) {
		j := Job{Name: fmt.Sprint(i)}
		for _, c := range states {
			j.Discoveries = append(j.Discoveries, Discovery(strings.IndexRune("SEF", c)))
		}
		jobs = append(jobs, j)
	}
	return jobs
}

func TestTargets(t *testing.T) {
	for name, c := range map[string]struct {
		nodes []string // their discoveries; "old" is a ready node of an earlier release
		max   int
		// For each job and node: the node scrapes a share (s), all targets (a), or none (-).
		want []string
	}{
		"all ready":                      {nodes: []string{"F", "F", "F"}, want: []string{"sss"}},
		"restart while discovery's down": {nodes: []string{"F F", "F F", "S F"}, want: []string{"ss-", "sss"}},
		"one of two discoveries down":    {nodes: []string{"FF", "FS", "FS"}, want: []string{"a--"}},
		"a discovery that never answers": {nodes: []string{"S FS", "S FS", "E FE"}, want: []string{"sss", "sss"}},
		"an empty answer counts":         {nodes: []string{"FF", "FE", "FS"}, want: []string{"ss-"}},
		"a node without any targets":     {nodes: []string{"F", "E", "F"}, want: []string{"s-s"}},
		"no node knows everything":       {nodes: []string{"FS", "SF", "SF"}, want: []string{"aaa"}},
		"different jobs":                 {nodes: []string{"F", "F", "S F"}, want: []string{"ssa"}},
		"beside an old node":             {nodes: []string{"S", "F", "old"}, want: []string{"-s"}},
		"one scraper":                    {nodes: []string{"S F", "F S", "S S"}, max: 1, want: []string{"-a-", "a--"}},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := Cluster{States: map[placement.NodeID]NodeState{}, MaxScrapers: c.max}
			for i, text := range c.nodes {
				w := NodeState{Targets: true}
				if text == "old" {
					text = "F"
				} else {
					w.Describe(jobsOf(text))
				}
				w.Jobs, _ = Digest(jobsOf(text))
				cluster.Nodes, cluster.States[id(i+1)] = append(cluster.Nodes, Node{ID: id(i + 1)}), w
			}
			now := time.Unix(0, 0)
			for job, want := range c.want {
				got := ""
				for i := range want {
					targets, n := NewTargets(id(i+1)).With(jobsOf(c.nodes[i]), cluster, now), 0
					for key := range uint64(100) {
						if targets.Has(fmt.Sprint(job), key, now) {
							n++
						}
					}
					got += map[int]string{0: "-", 100: "a"}[n]
					if len(got) == i {
						got += "s"
					}
					require.True(t, c.max > 0 || targets.Discovers(fmt.Sprint(job), now))
				}
				require.Equal(t, want, got, "job %d", job)
			}
		})
	}
}

// With a limit, a node runs a job's discovery only while it is needed for that job, and for Keep afterwards.
func TestDiscovers(t *testing.T) {
	nodes := byRank([]Node{{ID: id(1)}, {ID: id(2)}})
	cluster := func(first, second string) Cluster {
		var a, b NodeState
		a.Describe(jobsOf(first))
		b.Describe(jobsOf(second))
		return Cluster{Nodes: nodes, States: map[placement.NodeID]NodeState{nodes[0].ID: a, nodes[1].ID: b}, MaxScrapers: 1}
	}
	now, own := time.Unix(0, 0), "F S"
	targets := NewTargets(nodes[1].ID).With(jobsOf(own), cluster("S F", own), now)
	require.True(t, targets.Discovers("0", now))
	require.False(t, targets.Discovers("1", now))
	targets = targets.With(jobsOf(own), cluster("F F", own), now)
	require.True(t, targets.Discovers("0", now.Add(Keep-1)))
	require.False(t, targets.Discovers("0", now.Add(Keep)))
}

// Older nodes count on a node only if all its discoveries have answered, and a status always fits into a direct message.
func TestDescribe(t *testing.T) {
	var w NodeState
	w.Describe(jobsOf("F ES"))
	require.False(t, w.Targets)
	w.Describe(jobsOf(strings.Repeat("FE ", maxDiscoveries)))
	require.True(t, w.Targets)
	require.Less(t, len(w.Append(nil)), 1000)
}
