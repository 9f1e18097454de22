package push

import (
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// jobs push metrics that change at times. Some of them share a group.
type jobs struct {
	*rand.Rand
	t       *testing.T
	metrics [6]int // the metrics of each job, as bits
}

func (j *jobs) do(w *world) string {
	r := j.IntN(100)
	n := j.IntN(len(j.metrics))
	path := fmt.Sprintf("/metrics/job/j%d", n/2*2) // Two jobs share a path.
	if n > 3 {
		path = fmt.Sprintf("/metrics/job/j%d", n)
	}
	switch {
	case r < 70:
		method := "PUT"
		if n%3 == 2 {
			method = "POST"
		}
		if n == 5 {
			return fmt.Sprint(path, w.push(method, path, j.messages(n), "Content-Type", protobufType))
		}
		return fmt.Sprint(path, w.push(method, path, j.text(n)))
	case r < 78:
		j.metrics[n] = j.IntN(64)
	case r < 80:
		return fmt.Sprint(path, w.push("PUT", path, j.text(n)+"a 1\na 1\n"))
	case r < 82:
		return fmt.Sprint(path, w.push("PUT", path, "nonsense"))
	case r < 84:
		return fmt.Sprint(path, w.push("DELETE", path, ""))
	case r < 86:
		w.restart()
	case r < 87:
		w.See(target(w.t, "[{job_name: pushed, honor_labels: "+fmt.Sprint(j.IntN(2) == 0)+", static_configs: [{targets: ['localhost:9091']}], "+
			"metric_relabel_configs: [{action: drop, source_labels: [__name__], regex: dropped}]}]"))
	case r < 88:
		w.See(nil)
	case r < 93:
		answer := httptest.NewRecorder()
		w.Metrics(answer, httptest.NewRequest("GET", "/metrics", nil))
		return answer.Body.String()
	case r < 96:
		answer := httptest.NewRecorder()
		w.API(answer, httptest.NewRequest("GET", "/api/v1/metrics", nil))
		return answer.Body.String()
	default:
		w.after(time.Duration(j.IntN(40)) * time.Second)
	}
	return ""
}

func (j *jobs) text(n int) string {
	var b strings.Builder
	has := j.metrics[n]
	for i, name := range []string{"a", "b", "dropped", "d"} {
		if has>>i&1 == 1 {
			fmt.Fprintf(&b, "# HELP %s Of %d.\n# TYPE %s %s\n", name, i, name, []string{"gauge", "counter"}[i%2])
			fmt.Fprintf(&b, "%s{host=\"%d\"} %d\n%s{host=\"all\"} %d\n", name, n, j.IntN(100), name, j.IntN(100))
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

// Packed groups are answered, stored, exposed and ended like other groups.
func TestPackedGroupsDoAsOthers(t *testing.T) {
	testenv.NoRace(t)
	for seed := range uint64(12) {
		var logs [2][]string
		packed := 0
		for i := range logs {
			inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
				j := jobs{Rand: rand.New(rand.NewPCG(seed, 1)), t: w.t}
				for n := range j.metrics {
					j.metrics[n] = j.IntN(64)
				}
				for range 120 {
					w.plain = i == 0
					logs[i] = append(logs[i], j.do(w))
					w.after(time.Duration(j.IntN(3000)) * time.Millisecond)
					w.each(func(one *group) {
						if one.packed != nil {
							packed++
						}
					})
				}
				w.after(20 * time.Minute)
				logs[i] = append(logs[i], w.show())
			})
		}
		require.Greater(t, packed, 100)
		for i := range logs[0] {
			require.Equal(t, logs[0][i], logs[1][i], "seed %d, step %d", seed, i)
		}
	}
}

// A packed group takes little memory.
func TestPackedGroupsAreSmall(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		text := flinkText(100, 1, 1)
		require.Equal(t, 200, w.push("PUT", backup, string(text)))
		w.each(func(one *group) {
			p := one.packed
			size := p.column.Bytes() + p.pattern.Bytes() + 12*len(p.from) + len(p.rest)
			require.Less(t, size, 80*len(p.from))
		})
	})
}
