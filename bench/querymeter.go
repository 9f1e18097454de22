package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barograph-db/barograph/bench/workload"
)

// queryMeter measures single queries on a server or a cluster. The first node gets the queries.
type queryMeter struct {
	nodes     []*server
	idleCores float64 // that the nodes use without queries
	// drawsAnew asks the server not to take a graph from its result cache.
	drawsAnew bool
	// exitedCPU is the CPU time of the processes that restart has replaced.
	exitedCPU time.Duration
}

// cpu returns the CPU time of all nodes so far. Unlike the ticks in /proc, their CPU clocks are precise enough for one query.
func (m *queryMeter) cpu() (total time.Duration, err error) {
	for _, s := range m.nodes {
		const schedulerClock = 2
		clock := int32(^s.cmd.Process.Pid<<3 | schedulerClock) // as from clock_getcpuclockid(3)
		var now unix.Timespec
		if err := unix.ClockGettime(clock, &now); err != nil {
			return 0, fmt.Errorf("read the CPU time of %s, which may have exited: %w (see %s)", s.name, err, s.log.Name())
		}
		total += time.Duration(now.Nano())
	}
	return total + m.exitedCPU, nil
}

// restart stops and starts one node after another.
func (m *queryMeter) restart(ctx context.Context) error {
	for i, s := range m.nodes {
		s.stop()
		m.exitedCPU += s.cmd.ProcessState.UserTime() + s.cmd.ProcessState.SystemTime()

		next, err := start(ctx, s.target, s.dir)
		if err != nil {
			return err
		}
		m.nodes[i] = next
	}
	return nil
}

// settle waits for background work to end, and measures what the idle nodes use.
func (m *queryMeter) settle(ctx context.Context) error {
	const (
		period       = 3 * time.Second
		timeout      = 30 * time.Minute
		maxIdleCores = 0.025 // of a node
	)
	for range timeout / period {
		before, err := m.cpu()
		if err != nil {
			return err
		}
		if !pause(ctx, period) {
			return ctx.Err()
		}
		after, err := m.cpu()
		if err != nil {
			return err
		}

		m.idleCores = float64(after-before) / float64(period)
		if m.idleCores < maxIdleCores*float64(len(m.nodes)) {
			return nil
		}
	}
	return fmt.Errorf("%s is still busy after %s without requests", m.nodes[0].name, timeout)
}

// peakMemory returns the sum of the nodes' peak resident memory.
func (m *queryMeter) peakMemory() (bytes int64, err error) {
	for _, s := range m.nodes {
		u, err := s.usage()
		if err != nil {
			return 0, err
		}
		bytes += u.peakRSS
	}
	return bytes, nil
}

// anonymousMemory returns the bytes that are resident in the nodes now, without those of files.
func (m *queryMeter) anonymousMemory() (bytes float64, _ error) {
	for _, s := range m.nodes {
		kib, err := procField(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid), "RssAnon:")
		if err != nil {
			return 0, err
		}
		bytes += float64(kib << 10)
	}
	return bytes, nil
}

// resetPeakMemory lowers the peak to the memory that is resident now.
func (m *queryMeter) resetPeakMemory() error {
	const resetPeak = "5" // See proc_pid_clear_refs(5).
	for _, s := range m.nodes {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.cmd.Process.Pid), []byte(resetPeak), 0); err != nil {
			return fmt.Errorf("reset peak memory: %w", err)
		}
	}
	return nil
}

// errQueryFailed means that a server has answered a query with an error.
var errQueryFailed = errors.New("query failed")

const formType = "application/x-www-form-urlencoded"

// apiRequest is a prepared request. One with a body is a POST.
type apiRequest struct {
	path, contentType, encoding string
	body                        []byte
	acceptsGzip, isUncached     bool
}

// send returns the body of a successful response, decompressed.
func (s *server) send(ctx context.Context, r apiRequest) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.addr+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	req.Header["Idempotency-Key"] = nil // Lets the client retry if the server has just closed an idle connection.
	if r.body != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", r.contentType)
	}
	if r.encoding != "" {
		req.Header.Set("Content-Encoding", r.encoding)
	}
	if !r.acceptsGzip { // Otherwise the client asks for gzip by itself.
		req.Header.Set("Accept-Encoding", "identity")
	}
	if r.isUncached {
		req.Header.Set("Cache-Control", "no-store")
	}

	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%w: status %d: %.300s", errQueryFailed, resp.StatusCode, body)
	}
	return body, err
}

// send runs a query that ends at a time, and returns the body of the response.
func (m *queryMeter) send(ctx context.Context, q workload.Query, end time.Time) ([]byte, error) {
	path := instantPath
	form := url.Values{"query": {q.Expr}, "time": {seconds(end.UnixMilli())}}
	if q.Kind == workload.Graph {
		path = rangePath
		form = (&rangeQuery{query: q.Expr, from: end.Add(-workload.GraphRange).UnixMilli(), to: end.UnixMilli(), step: q.Step}).form()
	}
	s := m.nodes[0]
	maps.Copy(form, s.target.query)
	isUncached := m.drawsAnew && q.Kind == workload.Graph
	if isUncached {
		form.Set("nocache", "1") // for VictoriaMetrics
	}

	return s.send(ctx, apiRequest{path: path, contentType: formType, body: []byte(form.Encode()), isUncached: isUncached})
}

// answer runs a query and decodes its result.
func (m *queryMeter) answer(ctx context.Context, q workload.Query, end time.Time) (queryResult, error) {
	body, err := m.send(ctx, q, end)
	if err != nil {
		return nil, err
	}
	return decodeAnswer(http.StatusOK, body)
}

// cost runs a query, and returns the CPU time that the nodes used beyond their idle rate.
func (m *queryMeter) cost(ctx context.Context, q workload.Query, end time.Time) (time.Duration, error) {
	return m.costOf(func() error {
		_, err := m.send(ctx, q, end)
		return err
	})
}

// costOf returns the CPU time that the nodes use during some work, beyond their idle rate.
func (m *queryMeter) costOf(work func() error) (time.Duration, error) {
	begin := time.Now()
	before, err := m.cpu()
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}

	time.Sleep(time.Millisecond) // The kernel accounts for a thread's time when the thread stops running.
	after, err := m.cpu()
	idle := time.Duration(m.idleCores * float64(time.Since(begin)))
	return max(0, after-before-idle), err
}

// medianMillis returns the median in milliseconds, or 0 if there are no times.
func medianMillis(times []time.Duration) float64 {
	n := len(times)
	if n == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(times))
	return float64(sorted[(n-1)/2]+sorted[n/2]) / 2 / float64(time.Millisecond)
}

func inMiB(bytes int64) string { return figure(float64(bytes) / (1 << 20)) }
