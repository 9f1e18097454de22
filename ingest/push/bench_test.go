package push_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http/httptest"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// flinkText returns a push of Flink's reporter, with a gauge in each family. Every other gauge changes in each round.
func flinkText(n, host, round int) (text []byte) {
	for i := range n {
		name := fmt.Sprintf("flink_taskmanager_job_task_metric%d", i)
		text = fmt.Appendf(text, "# HELP %s metric%d (scope: taskmanager_job_task)\n# TYPE %[1]s gauge\n"+
			"%[1]s{job_id=\"0123456789abcdef0123456789abcdef\",task_name=\"Source__numbers\",host=\"127_0_0_%d\",tm_id=\"127_0_0_%[3]d:34567_9a8b7c\",} %d.0\n",
			name, i, host, round*(i%2))
	}
	return text
}

// cpuTime returns the CPU time used by the process, which depends less on other load than wall time.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// benchGateway returns a function that pushes to a gateway that stores nothing.
func benchGateway(b *testing.B) func(path string, text []byte) {
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(b, err)
	file, _, err := grouping.OpenFile(vfs.NewMem(), "")
	require.NoError(b, err)
	b.Cleanup(func() { file.Close() })
	g, err := New(Options{
		Appender: takesAll{}, Intake: intake.New(limits, nil), Lists: file,
		Select: func(context.Context, int64, int64, series.Labels, func(Last)) error { return nil },
	}, Settings{})
	require.NoError(b, err)
	return func(path string, text []byte) {
		r := httptest.NewRequest("PUT", path, bytes.NewReader(text))
		w := httptest.NewRecorder()
		if g.ServeHTTP(w, r); w.Code != 200 {
			b.Fatal(w.Code, w.Body)
		}
	}
}

// BenchmarkPush pushes 100 series repeatedly.
func BenchmarkPush(b *testing.B) {
	push := benchGateway(b)
	texts := make([][]byte, 10)
	for i := range texts {
		texts[i] = flinkText(100, 1, i)
	}
	b.ReportAllocs()
	begin, i := cpuTime(), 0
	for b.Loop() {
		push("/metrics/job/flink/k1/v1", texts[i%len(texts)])
		i++
	}
	b.ReportMetric(float64(cpuTime()-begin)/float64(i)/102, "cpu-ns/sample")
}

// BenchmarkFirstPush pushes 100 series of a new group each time, and reports the memory that a group keeps.
func BenchmarkFirstPush(b *testing.B) {
	push := benchGateway(b)
	held := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := held()
	b.ReportAllocs()
	begin, i := cpuTime(), 0
	for b.Loop() {
		push("/metrics/job/flink"+strconv.Itoa(i), flinkText(100, i, 1))
		i++
	}
	b.ReportMetric(float64(cpuTime()-begin)/float64(i)/102, "cpu-ns/sample")
	b.ReportMetric((float64(held())-float64(before))/float64(i)/102, "B/series")
	runtime.KeepAlive(push)
}

// BenchmarkSharedGroup has processes with 500 series each push to one group.
func BenchmarkSharedGroup(b *testing.B) {
	const series = 500
	for _, processes := range []int{1, 10, 100} {
		b.Run(strconv.Itoa(processes), func(b *testing.B) {
			push := benchGateway(b)
			texts := make([][]byte, processes)
			for i := range texts {
				texts[i] = flinkText(series, i, 1)
				push("/metrics/job/flink", texts[i])
			}
			b.ReportAllocs()
			begin, i := cpuTime(), 0
			for b.Loop() {
				push("/metrics/job/flink", texts[i%processes])
				i++
			}
			b.ReportMetric(float64(cpuTime()-begin)/float64(i)/series, "cpu-ns/sample")
		})
	}
}
