//go:build !race

package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	failoverKills = flag.Int("failover.kills", 1, "how often the process that evaluates rules is killed, or stopped for a while, by turns")
	failoverEvery = flag.Duration("failover.every", 0, "time from one kill to the next, which waits until all is well again too")
)

// The first rule adds one to its value from a second before, or starts again if that is missing.
const failoverRules = `
groups:
- name: tanks
  interval: 1s
  rules:
  - {record: steps, expr: (steps offset 1s) + 1 or vector(0)}
  - {record: "steps:read", expr: steps}
  - {alert: Always, expr: vector(1), for: 2s}
  - {alert: Low, expr: level < 10, for: 3s}
`

// These follow from failoverRules.
const (
	ruleInterval = time.Second
	lowFor       = 3 * time.Second
	lowFiring    = 8 * time.Second
	lowAhead     = 5 * time.Second // how early levels are written
	// arrives is the delay between a timestamp and its evaluation.
	arrives = 8 * time.Second
	// longestPause is the maximum delay of evaluations after the death of one node, or of all.
	longestPause = 20 * time.Second
)

// tank has a low level for a while.
type tank struct {
	from, until time.Time
	known       time.Time // when the levels had been written; zero if that is uncertain
}

// lows makes one tank after the other low.
type lows struct {
	load  *regionLoad
	tanks []tank
}

// run writes the levels of tanks, some seconds ahead, until ctx ends.
func (l *lows) run(ctx context.Context) {
	first := time.Now().Add(lowAhead).Truncate(time.Millisecond)
	for i := 0; wait(ctx, time.Until(first.Add(time.Duration(i)*time.Second-lowAhead))); i++ {
		next := tank{from: first.Add(time.Duration(i) * time.Second)}
		next.until = next.from.Add(lowFor + lowFiring)
		l.tanks = append(l.tanks, next)
		body := tankLevels(strconv.Itoa(i), prompb.Sample{Timestamp: next.from.UnixMilli()}, prompb.Sample{Timestamp: next.until.UnixMilli(), Value: 50})
		for turn := i; !l.load.write(l.load.node(turn), body); turn++ {
			if !wait(ctx, 20*time.Millisecond) { // Like a sender that was told to retry.
				return
			}
		}
		l.tanks[i].known = time.Now()
	}
}

// wait waits for some time, and reports false if ctx ends before.
func wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// keepSending writes a level each second until ctx ends. If no node accepts it, it is buffered, and sent later.
func (l *lows) keepSending(ctx context.Context) {
	var kept []prompb.Sample
	for turn := 0; wait(ctx, time.Second); turn++ {
		kept = append(kept, prompb.Sample{Timestamp: time.Now().UnixMilli(), Value: 50})
		if l.load.write(l.load.node(turn), tankLevels("kept", kept...)) {
			kept = nil
		}
	}
}

// pause is a time in which evaluations were late. If no node accepted samples for a part of it, missed evaluations of
// alerts are not made up for.
type pause struct {
	from, until time.Time
	outage      bool
}

// touches reports whether an alert may have missed evaluations in an outage.
func (p pause) touches(low tank) bool {
	return p.outage && low.until.After(p.from.Add(-arrives-2*ruleInterval)) && low.from.Before(p.until)
}

func (p pause) length() time.Duration { return p.until.Sub(p.from) }

// Three nodes evaluate rules. The evaluating one is killed, or stopped for a while, in turn, and in the end all are
// killed at once, while alerts are pending, fire and are resolved. Each timestamp is evaluated once. A real
// Alertmanager sends a notification of each alert, and none is resolved too early. With -timing, they must also be on time.
func TestRulesOutliveProcesses(t *testing.T) {
	testenv.Long(t)
	beside(t)
	w := newWebhook(t)
	config := ruleFiles(t, failoverRules, alertmanagers(t, w, 1))
	r := planRegion(t, 3, "--config.file="+config, "--rules.alert.resend-delay=10s")
	r.start()
	always := r.alwaysFires()
	l := &lows{load: &regionLoad{t: t}}
	l.load.nodes.Store(&r.nodes)
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer func() {
		stop()
		writing.Wait()
	}()
	writing.Go(func() { l.run(ctx) })
	sending, silent := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	defer func() {
		silent()
		sender.Wait()
	}()
	sender.Go(func() { l.keepSending(sending) })
	eventually(t, time.Minute, "there are notifications of some alerts", func() bool { return len(w.heard()) >= 4 })

	var pauses []pause
	last := time.Now().Add(-*failoverEvery)
	for i := range *failoverKills {
		require.True(t, wait(t.Context(), time.Until(last.Add(*failoverEvery))))
		last = time.Now()
		victim := r.evaluator()
		s, err := r.status(victim)
		require.NoError(t, err)
		what := "killed"
		if i%2 == 1 { // The process continues as if nothing had happened.
			what = "stopped"
			require.NoError(t, victim.cmd.Process.Signal(syscall.SIGSTOP))
		} else {
			victim.kill()
		}
		pauses = append(pauses, r.late(last, victim))
		if i%2 == 1 {
			require.NoError(t, victim.cmd.Process.Signal(syscall.SIGCONT))
		} else {
			r.launch(victim)
		}
		r.ready(victim)
		eventually(t, time.Minute, "the node has the samples that it missed", r.whole)
		t.Logf("%s is %s (it leads: %t), evaluations are late for %s, and all is well after %s",
			victim.name, what, s.Self == s.Leader, pauses[len(pauses)-1].length(), time.Since(last))
	}

	stop()
	writing.Wait()
	last = time.Now()
	for _, n := range r.nodes {
		n.kill()
	}
	for _, n := range r.nodes {
		r.launch(n)
	}
	pauses = append(pauses, r.late(last, nil))
	pauses[len(pauses)-1].outage = true
	t.Logf("all nodes are killed and started, and evaluations are late for %s", pauses[len(pauses)-1].length())
	eventually(t, time.Minute, "all alerts have a notification that they are resolved", func() bool {
		ended := map[string]bool{} // tanks with a notification
		for _, n := range w.heard() {
			ended[n.Labels["tank"]] = ended[n.Labels["tank"]] || n.Status == "resolved"
		}
		for i, low := range l.tanks {
			end, told := ended[strconv.Itoa(i)]
			if !low.known.IsZero() && !end && (told || !missed(low, pauses)) || time.Since(low.until) < arrives+3*ruleInterval {
				return false
			}
		}
		return true
	})

	for _, n := range r.nodes {
		r.ready(n)
		checkRecorded(t, newAPI(t, n.web), pauses[len(pauses)-1])
	}
	require.Equal(t, always, r.alwaysFires(), "the alert has been firing since then")
	r.showTheSameRules()
	checkHeard(t, l.tanks, w.heard(), pauses)
}

// alwaysFires waits until the alert Always fires on all nodes, and returns the time since which it is active.
func (r *region) alwaysFires() (since time.Time) {
	r.t.Helper()
	for i, n := range r.nodes {
		var at time.Time
		a := newAPI(r.t, n.web)
		eventually(r.t, time.Minute, n.name+" knows that the alert fires", func() bool {
			got, err := a.Alerts(r.t.Context())
			if err != nil {
				return false
			}
			for _, one := range got.Alerts {
				if one.Labels["alertname"] == "Always" && one.State == promv1.AlertStateFiring {
					at = one.ActiveAt
					return true
				}
			}
			return false
		})
		if i > 0 {
			require.Equal(r.t, since, at)
		}
		since = at
	}
	return since
}

// showTheSameRules adds a group on one node, and waits until all nodes list the same rules with the same state.
func (r *region) showTheSameRules() {
	r.t.Helper()
	resp, err := client.Post("http://"+r.nodes[0].web+"/config/v1/rules/team", "application/yaml", strings.NewReader("name: given\nrules: [{record: given, expr: '1'}]"))
	require.NoError(r.t, err)
	require.NoError(r.t, resp.Body.Close())
	require.Equal(r.t, http.StatusAccepted, resp.StatusCode)
	for _, path := range []string{"/config/v1/rules", "/api/v1/rules"} {
		eventually(r.t, time.Minute, path+" is the same on all nodes", func() bool {
			first := r.text(r.nodes[0], path)
			return strings.Contains(first, "given") && r.text(r.nodes[1], path) == first && r.text(r.nodes[2], path) == first
		})
	}
}

// evaluator returns the node that evaluates rules.
func (r *region) evaluator() (who *regionNode) {
	r.t.Helper()
	eventually(r.t, time.Minute, "a node evaluates", func() bool {
		latest := 0.0
		for _, n := range r.nodes {
			for line := range strings.Lines(r.metrics(n)) {
				if !strings.HasPrefix(line, "barograph_rule_group_last_evaluation_timestamp_seconds{") {
					continue
				}
				at, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' ')+1:]), 64)
				if err == nil && at > latest {
					who, latest = n, at
				}
			}
		}
		return who != nil
	})
	return who
}

// late waits until evaluations are on time again, according to all nodes except for the victim. They were on time until
// from.
func (r *region) late(from time.Time, victim *regionNode) pause {
	r.t.Helper()
	for _, n := range r.nodes {
		if n == victim {
			continue
		}
		a := newAPI(r.t, n.web)
		eventually(r.t, time.Minute, "evaluations are on time", func() bool {
			now := time.Now()
			v, _, _, err := a.Query(r.t.Context(), `timestamp(steps)`, now)
			if err != nil || len(v.(model.Vector)) != 1 {
				return false
			}
			at := time.UnixMilli(int64(v.(model.Vector)[0].Value * 1000))
			return at.After(from) && now.Sub(at) < arrives+2*ruleInterval
		})
	}
	p := pause{from: from, until: time.Now()}
	checkTiming(r.t, "the pause of evaluations", p.length(), longestPause)
	return p
}

// checkRecorded compares the samples that rules have written with the timestamps that were due. In an outage alerts are
// not evaluated.
func checkRecorded(t *testing.T, a promv1.API, outage pause) {
	t.Helper()
	now := time.Now()
	series := map[string][]model.SamplePair{}
	for _, name := range []string{"steps", "steps:read", `ALERTS{alertname="Always",alertstate="firing"}`} {
		v, warnings, _, err := a.Query(t.Context(), name+"[1h]", now)
		require.NoError(t, err)
		require.Empty(t, warnings)
		require.Len(t, v, 1, name)
		series[name] = v.(model.Matrix)[0].Values
		for i, s := range series[name][1:] {
			last := series[name][i].Timestamp.Time()
			if strings.HasPrefix(name, "ALERTS") && last.Before(outage.from) && s.Timestamp.Time().After(outage.from) {
				require.Less(t, s.Timestamp.Time().Sub(last), arrives+outage.length())
				continue
			}
			require.Equal(t, ruleInterval, s.Timestamp.Sub(series[name][i].Timestamp), "%s after %d", name, series[name][i].Timestamp)
		}
	}
	for i, s := range series["steps"] {
		require.EqualValues(t, i, s.Value, "counted steps at %d", s.Timestamp)
	}
	// The query may run between two rules of one timestamp.
	read := series["steps:read"]
	require.InDelta(t, len(series["steps"]), len(read), 1)
	for i := range min(len(read), len(series["steps"])) {
		require.Equal(t, series["steps"][i], read[i])
	}
}

// missed reports whether evaluations were late during the whole time in which an alert fired. Then Alertmanager may get
// the end of the alert before it has sent a notification of its start, and sends none.
func missed(low tank, pauses []pause) bool {
	for _, p := range pauses {
		if low.from.Add(lowFor+ruleInterval).After(p.from) && low.until.Before(p.until) || p.touches(low) {
			return true
		}
	}
	return false
}

// seenBy returns the time before which an evaluation has seen a change of an alert. An outage skips the timestamps that were not
// evaluated yet, which begin more than arrives before the pause. Alerts continue after the outage, and that has ended at least
// arrives before the pause does.
func seenBy(due time.Time, low tank, pauses []pause) time.Time {
	var late time.Duration
	for _, p := range pauses {
		if !p.touches(low) {
			continue
		}
		if late = p.length(); due.After(p.from.Add(-arrives - 2*ruleInterval)) {
			late = max(late, p.until.Sub(due)-arrives)
		}
	}
	return due.Add(ruleInterval + late)
}

// checkHeard compares notifications with the expected ones.
func checkHeard(t *testing.T, tanks []tank, heard []notification, pauses []pause) {
	t.Helper()
	byTank := map[string][]notification{}
	for _, n := range heard {
		byTank[n.Labels["tank"]] = append(byTank[n.Labels["tank"]], n)
	}
	require.Len(t, byTank[""], 1, "the alert Always is notified once")
	require.Equal(t, "firing", byTank[""][0].Status)

	var passed, repeats int
	var latest time.Duration
	for i, low := range tanks {
		all := byTank[strconv.Itoa(i)]
		switch {
		case low.known.IsZero():
			continue
		case missed(low, pauses) && len(all) == 0:
			passed++
			continue
		}
		what := fmt.Sprintf("tank %d, low from %s to %s: %+v", i, low.from, low.until, all)
		require.GreaterOrEqual(t, len(all), 2, what)
		repeats += len(all) - 2
		first, end := all[0], all[len(all)-1]
		require.Equal(t, "firing", first.Status, what)
		require.Equal(t, "resolved", end.Status, what)
		known := low.from
		if low.known.After(known) {
			known = low.known
		}
		for _, n := range all {
			between(t, low.from.Add(lowFor), seenBy(known.Add(lowFor), low, pauses), n.StartsAt)
			if n.Status == "resolved" {
				between(t, low.until, seenBy(low.until, low, pauses), n.EndsAt)
			}
		}
		latest = max(latest, first.at.Sub(first.StartsAt), end.at.Sub(end.EndsAt))
	}
	longest := time.Duration(0)
	for _, p := range pauses {
		longest = max(longest, p.length())
	}
	t.Logf("%d alerts, %d notifications, %d of them repeats; %d alerts fired only while evaluations were late",
		len(tanks), len(heard), repeats, passed)
	require.LessOrEqual(t, repeats, len(pauses))
	// Alertmanager waits a moment for other alerts of the same group.
	checkTiming(t, "the longest delay of a notification", latest, arrives+longest+2*ruleInterval)
}
