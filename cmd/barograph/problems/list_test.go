package problems

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// three returns a healthy cluster of three nodes, as n1 sees it.
func three() Known {
	k := Known{Admin: true, Status: cluster.Status{
		Cluster: "prod", Region: "eu", ClusterID: "r", Self: "id-1", Leader: "id-1", Epoch: 7, Shards: 256, ReplicationFactor: 3,
	}}
	for _, name := range []string{"n1", "n2", "n3"} {
		k.Status.Nodes = append(k.Status.Nodes, cluster.NodeStatus{
			ID: "id-" + name[1:], Name: name, Region: "eu", Address: name + ":11014", Software: "1.2.0", Health: "alive", Since: now.Add(-time.Hour),
			State: "active", Voter: true, Replicas: 256, Clock: &cluster.Clock{},
		})
	}
	return k
}

func text(list []Problem) string {
	var b strings.Builder
	for _, p := range list {
		p = p.At("http://n1:11013/")
		b.WriteString(strings.Join([]string{string(p.Severity), p.ID, p.Node, p.Text, p.Mend, p.Command}, " | ") + "\n")
	}
	return b.String()
}

func TestAllIsWell(t *testing.T) {
	require.Empty(t, List(three()))
	require.Empty(t, List(Known{Standalone: true, Status: cluster.Status{Nodes: []cluster.NodeStatus{{Name: "n1", Health: "alive", State: "active"}}}}))
}

func TestOneDead(t *testing.T) {
	k := three()
	k.Status.Nodes[2].Health = "dead"
	k.Status.Thin = 256
	k.Status.Nodes[0].Gaps = []cluster.GapStatus{{From: &now}} // The dead node may have buffered samples for it.
	require.Equal(t, `critical | node-dead | n3 | n3 is dead: it does not answer at n3:11014. Writes and queries continue without it. | `+
		`Start it again. If its process is running, it may be hung or still replaying its write-ahead log, or the others may not reach its gossip port (11015 by default). If its machine is permanently lost, remove the node so that its shards are copied to other nodes: | `+
		`barograph cluster remove n3 --url=http://n1:11013
`, text(List(k)))
}

func TestTwoDead(t *testing.T) {
	k := three()
	k.Status.Nodes[1].Health, k.Status.Nodes[2].Health = "dead", "dead"
	k.Status.Thin, k.Status.Unwritable, k.Status.Unreadable, k.Status.Leader = 256, 256, 256, ""
	k.Unanswered = &Span{From: now}
	list := text(List(k))
	require.Equal(t, `critical | writes-fail |  | Writes get 503: all shards have too few live replicas. Senders retry their samples. | Start n2 or n3. If the problem remains, start the others, too. | `+`
critical | queries-fail |  | Queries for samples since 2026-01-02 03:04:05 UTC get 503: the live nodes may lack some of these samples. | Start n2 or n3. If the problem remains, start the others, too. | `+`
critical | voters-no-leader |  | The Raft group has no quorum, with 2 of its 3 voters down. Rules are not evaluated, firing alerts expire in Alertmanager after four minutes or four evaluation intervals, `+
		`and nodes cannot be added or removed. | Start n2 or n3. Nothing else is needed. If these machines or their disks are permanently lost, this command explains how to recover without them: | `+
		`barograph cluster recover --url=http://n1:11013
critical | node-dead | n2 | n2 is dead: it does not answer at n2:11014. | Start it again. If its process is running, it may be hung or still replaying its write-ahead log, or the others may not reach its gossip port (11015 by default). | `+`
critical | node-dead | n3 | n3 is dead: it does not answer at n3:11014. | Start it again. If its process is running, it may be hung or still replaying its write-ahead log, or the others may not reach its gossip port (11015 by default). | `+`
`, list)
	require.NotContains(t, list, "continue without it")
}

// ids returns the severity, ID and node of each problem.
func ids(k Known) (all []string) {
	for _, p := range List(k) {
		all = append(all, string(p.Severity)+" "+p.ID+" "+p.Node)
	}
	return all
}

func TestList(t *testing.T) {
	for _, c := range []struct {
		name string
		edit func(k *Known, n2, n3 *cluster.NodeStatus)
		want []string
		say  string
	}{
		{"stopped", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Health = "left" }, []string{"warning node-stopped n3"}, "Start it again. If its machine"},
		{"drained", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Health, n3.State, n3.Replicas = "left", "draining", 0 }, []string{"warning too-few-nodes ", "info node-stopped n3"}, "cluster undrain n3"},
		{"dead and replaced", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Health, n3.State, n3.Replicas = "dead", "lost", 0 }, []string{"warning node-dead n3"}, "It holds no shards."},
		{"stopped and replaced", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Health, n3.State, n3.Replicas = "left", "lost", 0 }, []string{"warning node-stopped n3"}, "cluster remove n3"},
		{"one of two voters lost", func(k *Known, n2, n3 *cluster.NodeStatus) {
			k.Status.Leader, n2.Voter, n3.Health, n3.State = "", false, "dead", "outside"
		}, []string{"critical voters-no-leader ", "warning too-few-nodes "}, "barograph cluster recover"},
		{"regions", func(k *Known, n2, n3 *cluster.NodeStatus) {
			n2.Conditions = []Condition{{ID: "region-down", Text: "us"}, {ID: "region-down", Text: "us (copy)"}}
			n3.Conditions = []Condition{{ID: "region-down", Text: "us"}}
		}, []string{"warning region-down ", "warning region-down "}, "The region us does not respond to n2 and n3."},
		{"standby", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Status.Standby = now, &cluster.StandbyStatus{Region: "eu", Until: now.Add(-6 * time.Minute)}
		}, []string{"warning standby-lags "}, "no samples of the region eu newer than 2026-01-02 02:58:05 UTC"},
		{"standby with a long interval", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.FollowInterval, k.Status.Standby = now, 5*time.Minute, &cluster.StandbyStatus{Until: now.Add(-6 * time.Minute)}
		}, nil, ""},
		{"new standby", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Started, k.Status.Standby = now, now.Add(-time.Minute), &cluster.StandbyStatus{}
		}, nil, ""},
		{"empty standby", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Started, k.Status.Standby = now, now.Add(-time.Hour), &cluster.StandbyStatus{Region: "eu"}
		}, []string{"warning standby-lags "}, "has not received any samples"},
		{"promoted standby", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Status.Standby = now, &cluster.StandbyStatus{Promoted: now.Add(-time.Hour)}
		}, nil, ""},
		{"lost primary of a drill", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Status.Standby = &cluster.StandbyStatus{Promoted: now, Drill: true, PrimaryDown: &sitestatus.PrimaryFailure{Since: now}}
		}, []string{"critical primary-down ", "warning site-drill "}, "enable the notifications of this site, and promote it again"},
		{"replaced primary", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Status.Standby = now, &cluster.StandbyStatus{Until: now, KeepsGroupsUntil: now.Add(time.Hour)}
		}, []string{"warning primary-replaced "}, "silences that it lacks at 2026-01-02 04:04:05 UTC"},
		{"missed deletions", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Status.Standby = now, &cluster.StandbyStatus{Until: now, MissedDeletions: true}
		}, []string{"warning deletions-missed "}, "may keep their samples"},
		{"active secondary", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Now, k.Status.Standby = now, &cluster.StandbyStatus{Active: &sitestatus.Active{Series: 600, OtherSeries: 1000}}
		}, nil, ""},
		{"lost secondary", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Status.Standby = &cluster.StandbyStatus{Promoted: now, Error: "refused", Active: &sitestatus.Active{OtherDown: &sitestatus.PrimaryFailure{Since: now}}}
		}, []string{"critical secondary-down "}, "This site goes on alone."},
		{"active sites that differ", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Status.Standby = &cluster.StandbyStatus{Active: &sitestatus.Active{Differences: []string{"their rule files"}}}
		}, []string{"warning sites-differ "}, "The two sites differ in their rule files."},
		{"active site with few series", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Status.Standby = &cluster.StandbyStatus{Active: &sitestatus.Active{Series: 400, OtherSeries: 1000}}
		}, []string{"warning site-lacks-series "}, "about 400 active series, and the other one about 1000"},
		{"silent", func(k *Known, _, _ *cluster.NodeStatus) { k.Silent = []string{"id-3"} }, []string{"warning node-silent n3"}, "n3 is alive, but does not answer at n3:11014."},
		{"silent since it starts", func(k *Known, _, n3 *cluster.NodeStatus) {
			k.Silent, n3.Conditions = []string{"id-3"}, []Condition{{ID: "node-starting"}}
		}, []string{"info node-starting n3"}, "n3 is starting"},
		{"another key", func(k *Known, _, n3 *cluster.NodeStatus) { k.KeysDiffer, n3.Health = true, "dead" }, []string{"critical node-dead n3"}, "the same file in --cluster.key-file"},
		{"never seen", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Health = "unknown" }, []string{"critical node-dead n3"}, "has not been seen"},
		{"removed", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Health, n3.State = "dead", "outside" }, []string{"warning too-few-nodes "}, "Add a node."},
		{"no leader", func(k *Known, _, _ *cluster.NodeStatus) { k.Status.Leader = "" }, []string{"critical voters-no-leader "}, "The voters elect a leader within seconds"},
		{"no admin", func(k *Known, _, n3 *cluster.NodeStatus) { k.Admin, n3.Health = false, "dead" }, []string{"critical node-dead n3"}, "--web.enable-admin-api):"},
		{"clock", func(_ *Known, _, n3 *cluster.NodeStatus) { n3.Clock = &cluster.Clock{Offset: -3600.2, Wrong: true} }, []string{"critical clock-wrong n3"}, "n3 is 1h0m0s behind the clocks of most"},
		{"own clock", func(k *Known, n2, n3 *cluster.NodeStatus) {
			k.Status.Nodes[0].Clock, n2.Clock, n3.Clock = &cluster.Clock{Wrong: true}, &cluster.Clock{Offset: 2}, &cluster.Clock{Offset: 2}
		}, []string{"critical clock-wrong n1"}, "n1 is 2s behind the clocks of most"},
		{"two clocks", func(k *Known, n2, _ *cluster.NodeStatus) {
			n2.Clock, k.Status.Nodes = &cluster.Clock{Offset: 90}, k.Status.Nodes[:2]
		}, []string{"warning clocks-differ ", "warning too-few-nodes "}, "The clock of n2 is 1m30s ahead of the clock of n1"},
		{
			"retention", func(_ *Known, n2, n3 *cluster.NodeStatus) { n2.Retention, n3.Retention = "30d", "30d,5m:1y" },
			[]string{"warning retention-differs "},
			"n2 keeps samples for 30d and n3 keeps samples for 30d,5m:1y.",
		},
		{
			"external labels", func(_ *Known, n2, n3 *cluster.NodeStatus) {
				n2.ExternalLabels, n3.ExternalLabels = `{replica="2"}`, `{replica="3"}`
			},
			[]string{"warning external-labels-differ "},
			`n2 has the external labels {replica="2"} and n3 has the external labels {replica="3"}.`,
		},
		{"versions", func(_ *Known, n2, _ *cluster.NodeStatus) { n2.Software = "1.3.0" }, []string{"info versions-differ "}, "n1 and n3 run 1.2.0 and n2 runs 1.3.0."},
		{"region", func(_ *Known, n2, _ *cluster.NodeStatus) { n2.Region = "us" }, []string{"warning node-region n2"}, "--cluster.region=us"},
		{"incompatible member", func(_ *Known, n2, _ *cluster.NodeStatus) { n2.Incompatible = true }, []string{"critical node-incompatible n2"}, "Upgrade the older"},
		{"incompatible", func(_ *Known, n2, _ *cluster.NodeStatus) { n2.State, n2.Incompatible = "outside", true }, []string{"critical node-incompatible n2", "warning too-few-nodes "}, "Upgrade the older"},
		{"samples", func(_ *Known, n2, _ *cluster.NodeStatus) { n2.State, n2.BringsSamples = "outside", true }, []string{"warning node-outside n2", "warning too-few-nodes "}, "barograph import"},
		{"outside", func(_ *Known, n2, _ *cluster.NodeStatus) { n2.State = "outside" }, []string{"warning node-outside n2", "warning too-few-nodes "}, "has not been added"},
		{"joins", func(_ *Known, n2, _ *cluster.NodeStatus) {
			n2.State, n2.Conditions = "outside", []Condition{{ID: "node-starting", Text: "waiting for the leader"}}
		}, []string{"warning too-few-nodes ", "warning node-starting n2"}, "n2 is not ready: waiting for the leader."},
		{"thin", func(k *Known, _, _ *cluster.NodeStatus) { k.Status.Thin = 12 }, []string{"warning shards-thin "}, "12 of 256 shards have fewer than 3 replicas"},
		{"gaps", func(_ *Known, n2, _ *cluster.NodeStatus) {
			n2.Gaps = []cluster.GapStatus{{From: &now, To: &now}, {To: &now}}
		}, []string{"info samples-missing n2"}, "n2 may lack samples until 2026-01-02 03:04:05 UTC"},
		{"rules", func(k *Known, _, _ *cluster.NodeStatus) {
			k.Rules = []Rule{{File: "r.yml", Group: "g", Name: "a", Err: "no"}, {File: "r.yml", Group: "g", Name: "b", Err: "no"}}
		}, []string{"critical rules-fail "}, "2 rules are failing. The first is a in the group g: no."},
		{"memory", func(_ *Known, n2, n3 *cluster.NodeStatus) {
			n2.Memory, n3.Memory = &cluster.Memory{Used: 90, Limit: 100}, &cluster.Memory{Used: 89, Limit: 100}
		}, []string{"warning memory-low n2"}, "n2 uses 90 % of its memory"},
		{"new condition", func(_ *Known, n2, _ *cluster.NodeStatus) {
			n2.Conditions = []Condition{{ID: "too-hot", Text: "90 degrees"}}
		}, []string{"warning too-hot n2"}, "n2 reports too-hot. 90 degrees"},
		{"condition of a dead node", func(_ *Known, n2, _ *cluster.NodeStatus) {
			n2.Health, n2.Conditions = "dead", []Condition{{ID: "disk-full"}}
		}, []string{"critical node-dead n2"}, ""},
	} {
		k := three()
		c.edit(&k, &k.Status.Nodes[1], &k.Status.Nodes[2])
		require.Equal(t, c.want, ids(k), c.name)
		require.Contains(t, text(List(k)), c.say, c.name)
	}
}

func TestSteady(t *testing.T) {
	var s Steady
	at := now
	look := func(after time.Duration, found ...string) (told []string) {
		at = at.Add(after)
		var list []Problem
		for _, id := range found {
			list = append(list, Problem{ID: id, Severity: kindOf(id).severity, Node: "n1"})
		}
		for _, p := range s.Look(at, list) {
			told = append(told, p.ID+" "+at.Sub(p.Since).String())
		}
		return told
	}
	require.Equal(t, []string{"node-dead 0s"}, look(0, "node-dead"))
	require.Equal(t, []string{"node-dead 1s"}, look(time.Second, "node-dead"))
	require.Empty(t, look(time.Second), "a resolved problem disappears at once")

	require.Empty(t, look(time.Second, "voters-no-leader"), "an election is no problem")
	require.Empty(t, look(time.Second, "voters-no-leader"))
	require.Empty(t, look(time.Second))
	require.Empty(t, look(time.Second, "voters-no-leader"), "nor is the next election")
	require.Equal(t, []string{"voters-no-leader 5s"}, look(5*time.Second, "voters-no-leader"))
	require.Empty(t, look(time.Second))

	// A node that keeps restarting stays in the list.
	changes, before := 0, false
	for i := range 120 {
		var found []string
		if i%6 < 3 {
			found = []string{"node-dead"}
		}
		there := len(look(time.Second, found...)) > 0
		if there != before {
			changes++
		}
		before = there
	}
	require.Less(t, changes, 8)
	require.NotEmpty(t, look(time.Second))
	require.Empty(t, look(time.Minute+time.Second))
	look(recurrenceWindow + time.Second)
	require.Empty(t, s.seen)
}

func TestBriefRefusalsAreNoProblem(t *testing.T) {
	for _, id := range []string{"queries-refused", "samples-refused"} {
		for span, want := range map[time.Duration]bool{7 * time.Second: false, 55 * time.Second: false, 70 * time.Second: true} {
			var steady Steady
			reported := false
			for passed := time.Duration(0); passed < span+recently; passed += checkInterval {
				reported = reported || len(steady.Look(now.Add(passed), []Problem{{ID: id}})) > 0
			}
			require.Equal(t, want, reported, "%s for %s", id, span)
		}
	}
}
