//go:build !race

package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var yearsTrial = flag.Duration("years.trial", 0, "how long the nodes of TestYears run before they trust their clock and fold days; released ones wait for an hour. 0 skips the test")

const day = 24 * time.Hour

// TestYears gives three nodes a year of samples, and then the setting that keeps 30 days of them and windows of the others. While
// they fold the old days, one node is away and another one is replaced. All the time each node draws the same year.
func TestYears(t *testing.T) {
	testenv.Long(t)
	if *yearsTrial == 0 {
		t.Skip("takes minutes; see `make years`")
	}
	y := &pastYear{t: t, end: time.Now().UTC().Truncate(day), drawn: map[string]model.Matrix{}}
	r := planRegion(t, 3, "--storage.retention=400d")
	r.program = impatient(t, *yearsTrial)
	r.start()
	y.write(r)
	y.draw(r.nodes...)
	require.EqualValues(t, time.Hour/yearInterval, y.kept(r.nodes[0]))

	for _, n := range r.nodes {
		require.Zero(t, n.terminate())
	}
	r.args[len(r.args)-1] = "--storage.retention=30d,5m:400d"
	r.args = append(r.args, "--storage.retention-confirm=30d,5m:400d")
	r.start()
	away, lost := r.nodes[1], r.nodes[2]
	y.until(r, *yearsTrial+time.Minute, "all nodes fold days", 10, r.nodes...)
	away.kill()
	others := []*regionNode{r.nodes[0], lost}
	y.until(r, 5*time.Minute, "the others fold days", 60, others...)
	require.Less(t, r.folds(others[0]), y.days(), "some are folded later")
	r.launch(away)
	r.ready(away)

	added := r.add()
	r.launch(added)
	r.ready(added)
	lost.kill()
	r.forget(lost)
	y.draw(r.nodes...)
	eventually(t, 10*time.Minute, "the new node has its replicas", func() bool {
		y.watch(r.nodes...)
		whole, moving := r.replicas(r.nodes[0], added.name)
		return moving == 0 && whole > 0
	})
	y.until(r, *yearsTrial+20*time.Minute, "all days are folded", y.days(), r.nodes[0])
	y.until(r, *yearsTrial+20*time.Minute, "the node that was away has folded them, too", y.days()-10, away)
	for _, n := range r.nodes {
		require.EqualValues(t, 2*time.Hour/(5*time.Minute), y.kept(n), "%s has the first and the last sample of each window", n.name)
	}
	for _, n := range r.nodes {
		t.Logf("%s: %d folds", n.name, r.folds(n))
	}
}

// impatient builds a program that trusts its clock after a given time, and looks each half second for a day to fold.
func impatient(t *testing.T, trial time.Duration) (path string) {
	t.Helper()
	dir, storage := t.TempDir(), filepath.Join("..", "..", "..", "storage")
	replaced := map[string]string{}
	for file, constant := range map[string][2]string{
		"clock.go":      {"const trial = wallclock.Trial\n", fmt.Sprintf("const trial = min(wallclock.Trial, %d)\n", trial)},
		"db.go":         {"maintainInterval = 5 * time.Second\n", "maintainInterval = time.Second / 2\n"},
		"downsample.go": {"downsampleBudget = time.Second\n", "downsampleBudget = 0\n"},
		"arrivals.go":   {"quietWait = 10 * time.Minute\n", "quietWait = time.Second\n"},
	} {
		from, err := filepath.Abs(filepath.Join(storage, file))
		require.NoError(t, err)
		text, err := os.ReadFile(from)
		require.NoError(t, err)
		require.Contains(t, string(text), constant[0])
		replaced[from] = filepath.Join(dir, file)
		require.NoError(t, os.WriteFile(replaced[from], []byte(strings.Replace(string(text), constant[0], constant[1], 1)), 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	require.NoError(t, err)
	file := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(file, overlay, 0o600))
	path = filepath.Join(dir, "barograph")
	out, err := exec.Command("go", "build", "-overlay", file, "-o", path, "github.com/barograph-db/barograph/cmd/barograph").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

var foldsMetric = regexp.MustCompile(`(?m)^barograph_storage_folds_total (\d+)$`)

// folds returns how many days a node has folded since its start.
func (r *region) folds(n *regionNode) int {
	found := foldsMetric.FindStringSubmatch(r.metrics(n))
	if found == nil {
		return 0
	}
	count, err := strconv.Atoi(found[1])
	require.NoError(r.t, err)
	return count
}

// pastYear has the samples of a year, and how they were drawn first.
type pastYear struct {
	t     *testing.T
	end   time.Time // midnight
	drawn map[string]model.Matrix
	at    time.Time // when nodes drew it last
}

const yearInterval = 30 * time.Second

// days returns how many days there are to fold.
func (y *pastYear) days() int { return 365 - 32 }

// write writes the year, one day after the other: counters that are reset sometimes, and temperatures with a peak of one sample a day.
func (y *pastYear) write(r *region) {
	y.t.Helper()
	for number := range 365 {
		start := y.end.Add(time.Duration(number-365) * day)
		req := prompb.WriteRequest{}
		for s := range 6 {
			name := "requests_total"
			if s%2 == 1 {
				name = "temperature"
			}
			one := prompb.TimeSeries{Labels: []prompb.Label{{Name: "__name__", Value: name}, {Name: "instance", Value: fmt.Sprint(s / 2)}}}
			for i := range int(day / yearInterval) {
				at := number*int(day/yearInterval) + i
				v := float64(at * (s + 1) % 90_001)
				if s%2 == 1 {
					v = 20 + math.Round(50*math.Sin(float64(at)/3000))/10
					if i == (number*67+s*501)%int(day/yearInterval) {
						v += 60
					}
				}
				one.Samples = append(one.Samples, prompb.Sample{Timestamp: start.Add(time.Duration(i)*yearInterval + 7*time.Second).UnixMilli(), Value: v})
			}
			req.Timeseries = append(req.Timeseries, one)
		}
		body := encodeWrite(&req)
		eventually(y.t, time.Minute, "a day is written", func() bool {
			taken, _ := remoteWrite(r.nodes[number%len(r.nodes)].web, body)
			return taken
		})
		if number%30 == 29 || number == 364 {
			for _, n := range r.nodes {
				resp, err := client.Post("http://"+n.web+"/api/v1/admin/storage/seal", "", nil)
				require.NoError(y.t, err)
				resp.Body.Close()
				require.Equal(y.t, 204, resp.StatusCode)
			}
		}
	}
}

// draw requires that each of the nodes draws the year as it was drawn first.
func (y *pastYear) draw(nodes ...*regionNode) {
	y.t.Helper()
	for expr, step := range map[string]time.Duration{
		"sum(rate(requests_total[1d]))":         day,
		"increase(requests_total[6h])":          6 * time.Hour,
		"rate(requests_total[1h])":              time.Hour,
		"max by (instance) (temperature)":       3 * time.Hour,
		"max_over_time(temperature[1d])":        day,
		"avg_over_time(temperature[12h])":       12 * time.Hour,
		"sum(count_over_time(temperature[1d]))": day,
	} {
		for _, n := range nodes {
			v, warnings, _, err := newAPI(y.t, n.web).QueryRange(context.Background(), expr, promv1.Range{Start: y.end.Add(-364 * day), End: y.end, Step: step})
			require.NoError(y.t, err, "%s: %s", n.name, expr)
			require.Empty(y.t, warnings, "%s: %s", n.name, expr)
			got := v.(model.Matrix)
			if y.drawn[expr] == nil {
				y.drawn[expr] = got
				require.NotEmpty(y.t, got)
				require.Len(y.t, got[0].Values, int(364*day/step)+1)
			}
			if at, ok := seam(y.drawn[expr], got); !ok {
				require.Fail(y.t, "there is a seam", "%s: %s %s", n.name, expr, at)
			}
		}
	}
}

// watch is draw, but not all the time.
func (y *pastYear) watch(nodes ...*regionNode) {
	y.t.Helper()
	if time.Since(y.at) > max(*yearsTrial/60, 2*time.Second) {
		y.draw(nodes...)
		y.at = time.Now()
	}
}

// seam finds where two graphs differ, but for the last digits of sums.
func seam(want, got model.Matrix) (where string, same bool) {
	if len(want) != len(got) {
		return fmt.Sprintf("has %d series, and had %d", len(got), len(want)), false
	}
	for i, s := range want {
		if !s.Metric.Equal(got[i].Metric) || len(s.Values) != len(got[i].Values) {
			return fmt.Sprintf("has %d values of %s, and had %d of %s", len(got[i].Values), got[i].Metric, len(s.Values), s.Metric), false
		}
		for j, p := range s.Values {
			if q := got[i].Values[j]; p.Timestamp != q.Timestamp || math.Abs(float64(p.Value-q.Value)) > 1e-12*math.Abs(float64(p.Value)) {
				return fmt.Sprintf("is %s for %s, and was %s", q, s.Metric, p), false
			}
		}
	}
	return "", true
}

// until has nodes draw the year until each has folded as many days.
func (y *pastYear) until(r *region, within time.Duration, what string, folds int, nodes ...*regionNode) {
	y.t.Helper()
	eventually(y.t, within, what, func() bool {
		y.watch(nodes...)
		return !slices.ContainsFunc(nodes, func(n *regionNode) bool { return r.folds(n) < folds })
	})
}

// kept returns how many samples of an hour a node has left of a series, half a year ago.
func (y *pastYear) kept(n *regionNode) int {
	y.t.Helper()
	v, _, _, err := newAPI(y.t, n.web).Query(context.Background(), `requests_total{instance="0"}[1h]`, y.end.Add(-180*day+12*time.Hour))
	require.NoError(y.t, err)
	require.Len(y.t, v.(model.Matrix), 1)
	return len(v.(model.Matrix)[0].Values)
}
