package node

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

// counters are scraped each minute for 400 days, in milliseconds.
type counters struct {
	begin, end int64
	count      int
}

const dayMillis = 24 * 3_600_000

func (c *counters) labels(s int) (i, job string) { return fmt.Sprint(s), fmt.Sprint(s % 10) }

// samples appends those of a counter in a range, at an interval.
func (c *counters) samples(ts []int64, vs []float64, s int, from, to, interval int64) ([]int64, []float64) {
	for at := from; at < to; at += interval {
		ts, vs = append(ts, at+int64(s%50)), append(vs, float64((at-c.begin)/60_000*int64(s%13+1)))
	}
	return ts, vs
}

// BenchmarkYear asks for the rates of counters over 400 days at steps of a day, of which the last two are not folded yet. A
// VictoriaMetrics that has a sample of each 5 minutes is asked for the same, if there is one.
func BenchmarkYear(b *testing.B) {
	const days = 400
	now := time.Now().Truncate(24 * time.Hour)
	c := &counters{begin: now.UnixMilli() - days*dayMillis, end: now.UnixMilli(), count: 200}
	db, err := storage.Open(b.TempDir(), storage.Options{
		Retention: 24 * time.Hour, Tiers: []storage.Tier{{Width: 5 * time.Minute, Retention: 2 * days * 24 * time.Hour}}, WALSync: wal.Off,
	})
	require.NoError(b, err)
	defer db.Close()
	ctx := context.Background()
	for from := c.begin; from < c.end; from += dayMillis {
		set := &givenSeries{}
		for s := range c.count {
			ts, vs := c.samples(nil, nil, s, from, from+dayMillis, 60_000)
			one, _ := chunk.EncodeFloats(nil, ts, vs)
			i, job := c.labels(s)
			ls := series.FromStrings("__name__", "a_total", "i", i, "job", job)
			set.all = append(set.all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{one}})
		}
		_, err := db.Import(ctx, set)
		require.NoError(b, err)
	}
	db.Maintain(ctx, now.Add(-time.Hour))
	for range days + 20 {
		db.Maintain(ctx, now)
	}
	e, err := querier.New(db, querier.Options{})
	require.NoError(b, err)
	own := func() time.Duration {
		var u syscall.Rusage
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	query := func(window string) string { return "sum by (job) (rate(a_total[" + window + "]))" }
	for _, window := range []string{"1d1m", "12h"} {
		b.Run(window, func(b *testing.B) {
			c.measure(b, own, func() {
				r, err := e.Range(ctx, query(window), querier.Window{
					Start: time.UnixMilli(c.begin + dayMillis), End: now, Step: 24 * time.Hour,
				}, querier.QueryOptions{})
				require.NoError(b, err)
				r.Close()
			})
		})
	}
	b.Run("victoria-metrics", func(b *testing.B) {
		v := startVictoria(b)
		v.fill(b, c)
		for _, window := range []string{"1d1m", "12h"} {
			b.Run(window, func(b *testing.B) {
				c.measure(b, func() time.Duration { return v.cpu(b) }, func() {
					text := v.get(b, "/api/v1/query_range?"+url.Values{
						"query": {query(window)}, "nocache": {"1"}, "step": {"86400"},
						"start": {fmt.Sprint((c.begin + dayMillis) / 1000)}, "end": {fmt.Sprint(c.end / 1000)},
					}.Encode())
					require.Equal(b, 10, strings.Count(text, `"job"`), "%.300s", text)
				})
			})
		}
	})
}

// measure reports the CPU time of a query for 1,000 series.
func (c *counters) measure(b *testing.B, cpu func() time.Duration, ask func()) {
	ask() // To fill caches of blocks.
	begin := cpu()
	for range b.N {
		ask()
	}
	b.ReportMetric(float64((cpu()-begin).Microseconds())/float64(b.N*c.count), "cpu-ms/1000-series")
}

type givenSeries struct {
	all  []chunk.Series
	next int
}

func (s *givenSeries) Next() bool       { s.next++; return s.next <= len(s.all) }
func (s *givenSeries) At() chunk.Series { return s.all[s.next-1] }
func (s *givenSeries) Err() error       { return nil }
func (s *givenSeries) Close() error     { return nil }

// victoria is a running VictoriaMetrics.
type victoria struct {
	addr string
	pid  int
}

func startVictoria(b *testing.B) *victoria {
	path := testenv.Program(b, "victoria-metrics")
	v := &victoria{addr: loopback.Address()}
	cmd := exec.Command(path, "-storageDataPath="+b.TempDir(), "-httpListenAddr="+v.addr, "-retentionPeriod=3y", "-search.latencyOffset=0s", "-loggerLevel=ERROR")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	v.pid = cmd.Process.Pid
	require.Eventually(b, func() bool {
		r, err := http.Get("http://" + v.addr + "/health")
		if err != nil {
			return false
		}
		return r.Body.Close() == nil && r.StatusCode == http.StatusOK
	}, time.Minute, 50*time.Millisecond)
	return v
}

// fill writes a sample of each 5 minutes.
func (v *victoria) fill(b *testing.B, c *counters) {
	r, w := io.Pipe()
	go func() {
		out := bufio.NewWriterSize(w, 1<<16)
		var ts []int64
		var vs []float64
		var line []byte
		for s := range c.count {
			i, job := c.labels(s)
			for from := c.begin; from < c.end; from += 20 * dayMillis {
				ts, vs = c.samples(ts[:0], vs[:0], s, from, min(from+20*dayMillis, c.end), 300_000)
				line = fmt.Appendf(line[:0], `{"metric":{"__name__":"a_total","i":%q,"job":%q},"timestamps":[`, i, job)
				for _, t := range ts {
					line = append(strconv.AppendInt(line, t, 10), ',')
				}
				line = append(line[:len(line)-1], `],"values":[`...)
				for _, x := range vs {
					line = append(strconv.AppendFloat(line, x, 'f', -1, 64), ',')
				}
				line = append(line[:len(line)-1], "]}\n"...)
				_, _ = out.Write(line) // Its error is that of Flush.
			}
		}
		_ = w.CloseWithError(out.Flush())
	}()
	v.post(b, "/api/v1/import", r)
	v.post(b, "/internal/force_flush", http.NoBody)
	v.post(b, "/internal/force_merge", http.NoBody)
	last := time.Duration(-1) // It merges in the background.
	require.Eventually(b, func() bool {
		before := last
		last = v.cpu(b)
		return last-before <= 20*time.Millisecond
	}, 2*time.Minute, time.Second)
}

func (v *victoria) post(b *testing.B, path string, body io.Reader) {
	resp, err := http.Post("http://"+v.addr+path, "application/json", body)
	require.NoError(b, err)
	require.NoError(b, resp.Body.Close())
	require.Less(b, resp.StatusCode, 300, path)
}

func (v *victoria) get(b *testing.B, path string) string {
	r, err := http.Get("http://" + v.addr + path)
	require.NoError(b, err)
	text, err := io.ReadAll(r.Body)
	require.NoError(b, err)
	require.NoError(b, r.Body.Close())
	require.Equal(b, http.StatusOK, r.StatusCode, "%s", text)
	return string(text)
}

// cpu returns the CPU time of the process so far, which Linux counts in hundredths of a second.
func (v *victoria) cpu(b *testing.B) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", v.pid))
	require.NoError(b, err)
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	ticks := 0
	for _, f := range fields[11:13] {
		n, err := strconv.Atoi(f)
		require.NoError(b, err)
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}
