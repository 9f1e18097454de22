package push_test

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// jobs push metrics that change at times. Some of them share a group, and one has a scope.
type jobs struct {
	*rand.Rand
	t       *testing.T
	metrics [7]int     // the metrics of each job, as bits
	owner   *ownership // nil on a standalone node
}

const (
	protobufJob = 5
	scopedJob   = 6
)

// step does something at random, and describes it with its result.
func (j *jobs) step(w *world) string {
	job := j.IntN(len(j.metrics))
	switch r := j.IntN(100); {
	case r < 62:
		return j.push(w, job)
	case r < 69:
		j.metrics[job] = j.IntN(64)
		return fmt.Sprintf("job %d has the metrics %06b", job, j.metrics[job])
	case r < 71:
		return j.request(w, job, "PUT", j.text(job)+"a 1\na 1\n")
	case r < 73:
		return j.request(w, job, "PUT", "nonsense")
	case r < 75:
		return j.request(w, job, "DELETE", "")
	case r < 78:
		w.failWith(errors.New("no quorum"))
		defer w.failWith(nil)
		return "without storage: " + j.push(w, job)
	case r < 80:
		w.loseLists(errors.New("no leader"))
		defer w.loseLists(nil)
		return "without lists: " + j.push(w, job)
	case r < 82:
		w.restart()
		return "restart"
	case r < 86:
		return j.changeOwners(w)
	case r < 87:
		honor := j.IntN(2) == 0
		w.See(target(w.t, fmt.Sprintf("[{job_name: pushed, honor_labels: %t, static_configs: [{targets: ['localhost:9091']}], "+
			"metric_relabel_configs: [{action: drop, source_labels: [__name__], regex: dropped}]}]", honor)))
		return fmt.Sprint("a job scrapes the port with honor_labels: ", honor)
	case r < 88:
		w.See(nil)
		return "no job scrapes the port"
	case r < 91:
		return "GET /metrics\n" + w.scrape(j.user(job))
	case r < 93:
		answer := httptest.NewRecorder()
		w.API(answer, httptest.NewRequestWithContext(scope.WithUser(w.t.Context(), j.user(job)), "GET", "/api/v1/metrics", nil))
		return "GET /api/v1/metrics\n" + strings.ReplaceAll(answer.Body.String(), `]},"`, "]},\n\"")
	default:
		w.after(time.Duration(j.IntN(40)) * time.Second)
		return "pause"
	}
}

func (j *jobs) user(job int) *scope.User {
	if job == scopedJob {
		return team("a")
	}
	return nil
}

func (j *jobs) push(w *world, job int) string {
	method := "PUT"
	if job%3 == 2 {
		method = "POST"
	}
	if job == protobufJob {
		return j.request(w, job, method, j.messages(job), "Content-Type", protobufType)
	}
	return j.request(w, job, method, j.text(job))
}

func (j *jobs) request(w *world, job int, method, body string, header ...string) string {
	group := job
	if job < 4 { // Two jobs share a group.
		group = job / 2 * 2
	}
	r := httptest.NewRequestWithContext(scope.WithUser(w.t.Context(), j.user(job)), method, fmt.Sprint("/metrics/job/j", group), strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	answer := httptest.NewRecorder()
	w.ServeHTTP(answer, r)

	// The libraries vary the spaces in their messages on purpose.
	message := strings.Join(strings.Fields(answer.Body.String()), " ")
	return strings.TrimSpace(fmt.Sprintf("job %d: %s j%d: %d %s", job, method, group, answer.Code, message))
}

// changeOwners either only makes the node doubt its groups, or takes them away for a while.
func (j *jobs) changeOwners(w *world) string {
	if j.owner == nil {
		return "pause"
	}
	defer j.owner.reload.Store(true)
	if j.IntN(2) == 0 {
		return "other groups have new owners"
	}
	j.owner.lost.Store(true)
	defer j.owner.lost.Store(false)
	w.after(12 * time.Second)
	return "another node has owned all groups"
}

func (j *jobs) text(n int) string {
	var b strings.Builder
	has := j.metrics[n]
	for i, name := range []string{"a", "b", "dropped", "d"} {
		if has>>i&1 == 1 {
			fmt.Fprintf(&b, "# HELP %s Of %d.\n# TYPE %s %s\n", name, i, name, []string{"gauge", "counter"}[i%2])
			common := "all"
			if n == 1 { // It mostly looks like another process than job 0.
				common = "one"
			}
			fmt.Fprintf(&b, "%s{host=\"%d\"} %d\n%s{host=%q} %d\n", name, n, j.IntN(100), name, common, j.IntN(100))
		}
	}
	if has>>4&1 == 1 { // The sum and the last bucket are missing.
		fmt.Fprintf(&b, "# TYPE h histogram\nh_bucket{le=\"1\"} %d\nh_count %d\n", j.IntN(10), 10+j.IntN(10))
	}
	if has>>5&1 == 1 {
		fmt.Fprintf(&b, "untyped %d\n", j.IntN(100))
	}
	return b.String()
}

func (j *jobs) messages(n int) string {
	var all []*dto.MetricFamily
	for i, name := range []string{"a", "b", "c"} {
		if j.metrics[n]>>i&1 == 1 {
			all = append(all, gauge(name, float64(j.IntN(100)), "x", "y"))
		}
	}
	if j.metrics[n]>>5&1 == 1 {
		count, sum, bound, name := uint64(j.IntN(1000)), float64(j.IntN(10)), 1.0, "classic"
		all = append(all, &dto.MetricFamily{Name: &name, Type: dto.MetricType_HISTOGRAM.Enum(), Metric: []*dto.Metric{{Histogram: &dto.Histogram{
			SampleCount: &count, SampleSum: &sum, Bucket: []*dto.Bucket{{UpperBound: &bound, CumulativeCount: &count}},
		}}}})
	}
	return messages(j.t, all...)
}

// history runs random jobs against a gateway. It returns the responses, the changes of the lists, and all samples. Odd seeds
// run in a cluster. prepare is called before each step.
func history(t *testing.T, seed uint64, prepare func(*world)) string {
	const (
		steps = 150
		// tick divides all pauses, so that they end together with the gateway's own waits.
		tick = 200 * time.Millisecond
	)
	var log strings.Builder
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		j := jobs{Rand: rand.New(rand.NewPCG(seed, 1)), t: w.t}
		for job := range j.metrics {
			j.metrics[job] = j.IntN(64)
		}
		if seed%2 == 1 {
			j.owner = &ownership{}
			w.join(j.owner)
		}

		lists := map[grouping.Group]string{}
		for range steps {
			prepare(w)
			fmt.Fprintf(&log, "%g ", time.Since(w.begin).Seconds())
			fmt.Fprintln(&log, j.step(w))
			w.after(time.Duration(j.IntN(15)) * tick)
			lists = w.printChangedLists(&log, lists)
		}
		w.after(20 * time.Minute)
		w.printChangedLists(&log, lists)
		w.printSamples(&log)
	})
	return log.String()
}

// printChangedLists prints the lists that differ from those before, and returns the current ones.
func (w *world) printChangedLists(to *strings.Builder, before map[grouping.Group]string) map[grouping.Group]string {
	now := map[grouping.Group]string{}
	for key, encoded := range w.file.All() {
		list, err := grouping.DecodeList(encoded)
		require.NoError(w.t, err)
		now[key] = fmt.Sprintf("%s: %d stay, %d end, checksum %08x", list.Common, len(list.Stay), len(list.Ends), crc32.ChecksumIEEE(encoded))
	}
	all := maps.Clone(before)
	maps.Copy(all, now)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if now[key] != before[key] {
			fmt.Fprintf(to, "\tlist of %s: %s\n", key, cmp.Or(now[key], "none"))
		}
	}
	return now
}

// printSamples is like show, but abbreviates the repeats of a value as *COUNT.
func (w *world) printSamples(to *strings.Builder) {
	w.mu.Lock()
	defer w.mu.Unlock()
	interval := w.settings.Interval.Milliseconds()
	for _, key := range slices.Sorted(maps.Keys(w.samples)) {
		to.WriteString(key)
		samples := w.samples[key]
		for times := sortedTimes(samples); len(times) > 0; {
			first, n := times[0], 1
			for n < len(times) && times[n] == times[n-1]+interval && samples[times[n]] == samples[first] {
				n++
			}
			times = times[n:]

			text := strconv.FormatFloat(samples[first], 'f', -1, 64)
			if value.IsStaleNaN(samples[first]) {
				text = "x"
			}
			fmt.Fprintf(to, " %g:%s", float64(first-w.begin.UnixMilli())/1000, text)
			if n > 1 {
				fmt.Fprintf(to, "*%d", n)
			}
		}
		to.WriteString("\n")
	}
}

// The golden files show what clients and queries see. Any difference is a change of behaviour.
func TestGoldenHistories(t *testing.T) {
	testenv.NoRace(t)
	for seed := range uint64(6) {
		golden.Equal(t, fmt.Sprintf("testdata/history%d.txt", seed), history(t, seed, func(*world) {}))
	}
}

// Packed groups are answered, stored, exposed and ended like other groups.
func TestPackedGroupsDoAsOthers(t *testing.T) {
	testenv.NoRace(t)
	for seed := range uint64(12) {
		packed := 0
		got := history(t, seed, func(w *world) { packed += w.PackedGroups() })
		require.Greater(t, packed, 100)
		require.Equal(t, history(t, seed, func(w *world) { w.NeverPack() }), got, "seed %d", seed)
	}
}
