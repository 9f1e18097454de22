package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"
)

func mustPlanFlink(t *testing.T, flags string) *flinkPlan {
	t.Helper()
	_, s := mustParse(t, "flink "+flags)
	plan, err := s.flink.plan()
	require.NoError(t, err)
	return plan
}

// decodePush returns the families of a body in the canonical text format, by name.
func decodePush(t *testing.T, body []byte, format expfmt.FormatType) map[string]string {
	t.Helper()
	families := map[string]string{}
	decoder := expfmt.NewDecoder(bytes.NewReader(body), expfmt.NewFormat(format))
	for {
		var f dto.MetricFamily
		err := decoder.Decode(&f)
		if errors.Is(err, io.EOF) {
			return families
		}
		require.NoError(t, err)
		var text strings.Builder
		_, err = expfmt.MetricFamilyToText(&text, &f)
		require.NoError(t, err)
		families[f.GetName()] = text.String()
	}
}

func TestFlinkBodies(t *testing.T) {
	const instance, round = 7, 3
	for _, series := range []int{2, 123, 500, 1000} {
		body := taskManagerKind(series).appendText(nil, instance, round)
		require.NotEmpty(t, decodePush(t, body, expfmt.TypeTextPlain))
		require.Equal(t, series, bytes.Count(body, []byte(`tm_id="`+pusherName(instance)+`"`)))
		require.NotContains(t, string(body), "_sum")
	}

	agent := agentKind()
	require.Equal(t, 200, agent.series)
	require.Equal(t,
		decodePush(t, agent.appendText(nil, instance, round), expfmt.TypeTextPlain),
		decodePush(t, agent.appendProtobuf(nil, instance, round), expfmt.TypeProtoDelim))
}

func TestFlinkPlan(t *testing.T) {
	plan := mustPlanFlink(t, "-scale 0.2 -group-size 100 -for 20m")
	require.Equal(t, []int{200, 500}, []int{plan.instances, plan.agents})
	require.Equal(t, flinkPhase{name: restartPhase, from: 5 * time.Minute, to: 10 * time.Minute}, plan.phases[2])

	groups := map[pushGroup]bool{}
	for instance := range 2 * plan.clients() {
		group, _ := plan.groupOf(instance)
		groups[group] = true
	}
	require.Len(t, groups, 2+2*plan.agents, "only agents get new groups when they are replaced")

	replacedAt := func(at time.Duration) (n int) {
		for slot := range plan.clients() {
			if plan.isReplaced(slot, at) {
				n++
			}
		}
		return n
	}
	require.Zero(t, replacedAt(10*time.Minute-time.Second))
	require.InDelta(t, plan.clients()/5, replacedAt(11*time.Minute), 5)
	require.Equal(t, plan.clients(), replacedAt(15*time.Minute))
}

func TestFlinkRejectsInvalidSettings(t *testing.T) {
	for flags, want := range map[string]string{
		"-scale 0":                     "invalid load",
		"-group-size 0":                "at least 1",
		"-interval 0":                  "must be positive",
		"-cpu-limit -1":                "must not be negative",
		"-replace 2m -replace-over 2m": "-replace must be at least 2m10s",
		"-targets three":               `there is no target "three"`,
	} {
		_, s := mustParse(t, "flink "+flags)
		require.ErrorContains(t, s.runFlink(t.Context(), io.Discard, s.flink), want, flags)
	}
}

func TestFlinkLoadTellsLimitsFromFailures(t *testing.T) {
	l := newPushLog(mustPlanFlink(t, ""))
	l.record(0, 0, 0, nil)
	l.record(0, 0, 0, &pushError{status: http.StatusServiceUnavailable, text: "stopping"})
	l.record(0, 0, 0, errors.New("connection refused"))
	require.NoError(t, l.limitErr)

	l.record(0, 0, 0, &pushError{status: http.StatusTooManyRequests, text: "too many series"})
	require.ErrorContains(t, l.limitErr, "too many series")
	require.Equal(t, []int{1, 3}, []int{l.acked[0], l.phases[0].failed})
}

func TestFlinkReport(t *testing.T) {
	plan := mustPlanFlink(t, "-instances 1 -agents 0 -start 70s -steady 0 -restart 0 -replace 0")
	l := newPushLog(plan)
	l.record(0, 0, time.Second, context.DeadlineExceeded)
	l.skip(35 * time.Second)
	l.record(0, 45*time.Second, time.Second, nil)
	l.record(0, 65*time.Second, time.Second, nil)

	var out strings.Builder
	printFlink(&out, plan, []*flinkResult{
		{name: "cluster", log: l, costs: []pushCosts{{usage{cpu: time.Second, written: 3e6, peakRSS: 64 << 20}, 25_000}}},
		{name: "other", peer: true, log: newPushLog(plan), costs: []pushCosts{{usage{cpu: 4 * time.Second}, math.NaN()}}},
	})
	require.Contains(t, out.String(),
		"| cluster | start, 70 s | 1.00 | 0.25 | 1000.00 | 2 | 4 | 1 | 66.6 % | 100.0 % | 1000.0 | 64 | 3.0 | 25.0 | 1 0 0 1 0 0 0 |")
	require.Contains(t, out.String(), "Failures in the start phase: timeout (1).")
}

func TestFlinkCheckNoticesALostPush(t *testing.T) {
	plan := mustPlanFlink(t, "-instances 0 -agents 1")
	l := newPushLog(plan)
	l.record(0, 0, 0, nil)
	l.record(0, 0, 0, nil)

	f := plan.agent.families[len(plan.agent.families)-1]
	values := func(n int) queryResult {
		return queryResult{key(map[string]string{"instance": pusherName(0)}): {0: float64(n)}}
	}
	require.NoError(t, l.compare(plan.agent, f, values(2*len(f.series))))
	require.ErrorContains(t, l.compare(plan.agent, f, values(2*len(f.series)-1)), "of 2 acknowledged pushes")
	require.ErrorContains(t, l.compare(plan.agent, f, nil), "has 0 of 2")
}

func TestPushThatTimesOutIsNotRepeated(t *testing.T) {
	var requests atomic.Int32
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if requests.Add(1) > 1 {
			<-release
		}
	}))
	defer server.Close()
	defer close(release)

	var c connection
	addr := server.Listener.Addr().String()
	require.NoError(t, c.put(t.Context(), addr, "/", nil))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	require.Equal(t, "timeout", failureCause(c.put(ctx, addr, "/", nil)))
	require.LessOrEqual(t, requests.Load(), int32(2))
}

func TestCPUBudget(t *testing.T) {
	b := cpuBudget{cores: 0.2}
	require.False(t, b.spend(0, time.Hour))
	require.True(t, b.spend(30*time.Millisecond, 0), "only the 20 ms of one period are saved up")
	require.True(t, b.spend(0, 40*time.Millisecond))
	require.False(t, b.spend(0, 20*time.Millisecond))
}
