package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// agedQueryRun has the settings of the part "queries".
type agedQueryRun struct {
	sets, stores, match string
	cpuLimit            time.Duration
}

// agedCost is the outcome of a query on one store.
type agedCost struct {
	// cold is the CPU time in a new process, and warm that of a repetition, in milliseconds. warm is 0 if it was not measured.
	cold, warm float64
	// elapsed and peakBytes are those of a cold run. The memory does not include mapped files.
	elapsed   time.Duration
	peakBytes int64
	answer    queryResult
	// failure wraps errQueryFailed or errGivenUp.
	failure error
}

var errGivenUp = errors.New("given up at the limit of CPU time")

// runAgedQueries measures queries on the stores of each set. It goes on after a query has failed, or answers have differed.
func (c *config) runAgedQueries(ctx context.Context, out io.Writer, r agedRun) error {
	r.memory = cmp.Or(r.memory, "4GiB")
	match, err := regexp.Compile(r.queries.match)
	if err != nil {
		return fmt.Errorf("invalid -match: %w", err)
	}
	sets, stores := strings.Split(r.queries.sets, ","), strings.Split(r.queries.stores, ",")
	for _, set := range sets {
		if _, ok := agedSets[set]; !ok {
			return fmt.Errorf("invalid set %q: must be deep, wide, sparse or native", set)
		}
	}
	for _, store := range stores {
		if !slices.Contains([]string{tiersStore, rawStore, victoriaStore}, store) {
			return fmt.Errorf("invalid store %q: must be tiers, raw or victoria-metrics", store)
		}
	}

	var failures []error
	summary := figureTable{columns: []string{tiersStore, rawStore}}
	for _, set := range sets {
		results := &agedResults{set: set}
		for _, kind := range stores {
			if (set == sparseSet || set == nativeSet) && kind == victoriaStore {
				continue
			}
			store, err := c.openAgedSet(ctx, r, set, kind)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", set, kind, err)
			}

			results.queries = slices.DeleteFunc(agedQueries(set, store.history), func(q agedQuery) bool { return !match.MatchString(q.name) })
			column, err := store.measureQueries(ctx, kind, results.queries)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", set, kind, err)
			}
			results.columns = append(results.columns, column)
		}

		results.print(out)
		results.summarize(&summary)
		failures = append(failures, results.check())
	}
	summary.print(out)
	return errors.Join(failures...)
}

// measureQueries runs queries on a copy of the store.
func (a *agedStore) measureQueries(ctx context.Context, kind string, queries []agedQuery) (agedColumn, error) {
	// VictoriaMetrics saves its caches when it stops.
	total, totalErr := sizeOf(a.dir)
	caches, cachesErr := sizeOf(filepath.Join(a.dir, "cache"))
	column := agedColumn{store: kind, version: version(ctx, a.target), diskBytes: total - caches, costs: map[string]agedCost{}}
	if err := errors.Join(totalErr, cachesErr); err != nil || len(queries) == 0 {
		return column, err
	}

	return column, a.withNodes(ctx, io.Discard, "queries", func(nodes *agedNodes, ctx context.Context) error {
		if err := os.CopyFS(filepath.Join(nodes.scratch, sourceName), os.DirFS(a.dir)); err != nil {
			return err
		}
		for _, q := range queries {
			if q.oursOnly && kind == victoriaStore {
				continue
			}
			cost, err := nodes.measureQuery(ctx, q)
			if err != nil {
				return fmt.Errorf("%s: %w", q.name, err)
			}
			progress("%s: %s", q.name, cost)
			column.costs[q.name] = cost
		}
		return nil
	})
}

// measureQuery runs a query in a new process. Cheap graphs vary the most, so they get the medians of several processes.
func (a *agedNodes) measureQuery(ctx context.Context, q agedQuery) (agedCost, error) {
	const (
		maxProcesses = 3
		cheap        = time.Second
	)
	var cold, warm []time.Duration
	for {
		runs, err := a.runInNewProcess(ctx, q)
		if errors.Is(err, errQueryFailed) || errors.Is(err, errGivenUp) {
			return agedCost{failure: err}, nil
		}
		if err != nil {
			return agedCost{}, err
		}

		first := runs[0]
		cold = append(cold, first.cpu)
		for _, run := range runs[1:] {
			warm = append(warm, run.cpu)
		}
		if (q.kind == yearGraph || q.kind == localGraph) && cold[0] < cheap && len(cold) < maxProcesses {
			continue
		}

		answer, err := q.decode(first.body)
		return agedCost{cold: medianMillis(cold), warm: medianMillis(warm), elapsed: first.elapsed, peakBytes: first.peakBytes, answer: answer}, err
	}
}

// runInNewProcess returns the cold run of a query, followed by a warm one if it draws a year.
func (a *agedNodes) runInNewProcess(ctx context.Context, q agedQuery) (_ []meteredRequest, err error) {
	var s *server
	if a.target.isBarograph() {
		s, err = a.start(ctx, sourceName, "")
	} else {
		s, err = a.startVictoria(ctx)
	}
	if err != nil {
		return nil, err
	}
	defer s.kill() // It gets no chance to save caches for the next process.

	runs := make([]meteredRequest, 1)
	if q.kind == yearGraph || q.kind == localGraph || q.kind == yearJoin || q.kind == nativeGraph {
		runs = make([]meteredRequest, 2)
	}
	for i := range runs {
		runs[i], err = meterRequest(ctx, s, q, a.queries.cpuLimit)
		if err != nil {
			return nil, err
		}
	}
	return runs, nil
}

// meteredRequest is a request that a server has answered.
type meteredRequest struct {
	cpu, elapsed time.Duration
	peakBytes    int64
	body         []byte
}

// meterRequest sends a query once the server is idle, and watches the server until it answers or reaches the limit.
func meterRequest(ctx context.Context, s *server, q agedQuery, cpuLimit time.Duration) (r meteredRequest, _ error) {
	const pollInterval = 10 * time.Millisecond
	meter := &queryMeter{nodes: []*server{s}}
	before, err := meter.cpuAtRest(ctx)
	if err != nil {
		return r, err
	}

	var body []byte
	var requestErr error
	began, done := time.Now(), make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer close(done)
		body, requestErr = q.send(ctx, s)
	}()
	defer func() {
		cancel()
		<-done
	}()

	for answered := false; !answered; {
		select {
		case <-done:
			answered, r.elapsed = true, time.Since(began)
			time.Sleep(time.Millisecond) // The kernel accounts for a thread's time when the thread stops running.
		case <-time.After(pollInterval):
		}

		now, cpuErr := meter.cpu()
		kib, memoryErr := procField(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid), "RssAnon:")
		if err := cmp.Or(cpuErr, memoryErr); err != nil {
			return r, err
		}
		r.cpu, r.peakBytes = now-before, max(r.peakBytes, kib<<10)
		if r.cpu > cpuLimit {
			return r, errGivenUp
		}
	}
	r.body = body
	return r, requestErr
}

// cpuAtRest waits for the work that follows a start or a query to end, and returns the CPU time so far.
func (m *queryMeter) cpuAtRest(ctx context.Context) (time.Duration, error) {
	const period, maxIdleCPU = 100 * time.Millisecond, 3 * time.Millisecond
	for last := -period; ; {
		now, err := m.cpu()
		if err != nil || now-last < maxIdleCPU {
			return now, err
		}
		if !pause(ctx, period) {
			return 0, ctx.Err()
		}
		last = now
	}
}

func (q agedQuery) send(ctx context.Context, s *server) ([]byte, error) {
	form := maps.Clone(q.form)
	maps.Copy(form, s.target.query)
	return s.send(ctx, apiRequest{path: q.path + "?" + form.Encode()})
}

// decode returns the answer in the body of a response. The entries of a list become series without points.
func (q agedQuery) decode(body []byte) (queryResult, error) {
	if q.kind != labelList {
		return decodeAnswer(http.StatusOK, body)
	}

	var list struct{ Data []string }
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, fmt.Errorf("decode the list: %w", err)
	}
	answer := queryResult{}
	for _, entry := range list.Data {
		answer[entry] = nil
	}
	return answer, nil
}
