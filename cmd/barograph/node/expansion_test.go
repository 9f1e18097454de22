package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/web/page"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var expansionSeed = flag.Uint64("expansion.seed", 1, "seed for the sizes, encodings and order of the requests in TestExpansiveRequests")

const (
	// expansionMemory is the memory of the node, of which its limits are shares. It is small, so that the requests are too.
	expansionMemory = 128 << 20
	// maxGrowth is how much memory one request may add, including garbage that is not collected yet.
	maxGrowth = expansionMemory * 3 / 4
	// maxWatchedGrowth is for queries whose memory can't be estimated. They are cancelled once the process is short of memory,
	// and may reserve some more until that is noticed.
	maxWatchedGrowth = 3 * expansionMemory
	// maxErrorBytes is the length of an answer to a rejected request.
	maxErrorBytes = 1 << 20
)

// No request takes a node down. Each endpoint gets the requests that expand most in the node, and must answer them within a
// bound on memory. A new endpoint needs a case in expansiveRequests, in commandRequests if it takes only flags and names, or in
// crowdedReads if its response depends on what the node holds rather than on the request.
func TestExpansiveRequests(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	random := rand.New(rand.NewPCG(*expansionSeed, 0))
	commands, reads := commandRequests(), crowdedReads()
	t.Run("input", func(t *testing.T) {
		r := startSmall(t, random)
		n := r.node
		table := expansiveRequests(generator{random, int(n.limits.Options().DecodedBytes)})
		require.Empty(t, withoutCases(n.handler.Load().routes, "", table, commands, reads))
		require.Empty(t, withoutCases(n.pushPortRoutes(push.NewPort(push.PortOptions{})), onPushPort, reads))
		require.Len(t, withoutCases([]route{{pattern: "GET /new"}}, "", map[string][]expansiveCase{"/new": nil}), 1, "an empty entry is no case")
		r.sendAll(table)
	})
	t.Run("state", func(t *testing.T) {
		r := startSmall(t, random)
		r.sendAll(commands)
		r.holdMuch()
		r.sendAll(reads)
	})
}

// smallNode is a node with expansionMemory.
type smallNode struct {
	*running
	cfg    Config
	random *rand.Rand
}

func startSmall(t *testing.T, random *rand.Rand) smallNode {
	cfg := testConfig(t, "scrape_configs: [{job_name: pool, relabel_configs: [{action: labelmap, regex: 'l(.*)'}]}]\nbarograph: {ui: {dashboards: .}}")
	cfg = withAlertmanager(t, cfg, quietAlertmanager)
	cfg.Cluster = clusterOfOne("expansion")
	cfg.Web.EnableAdminAPI, cfg.Web.EnableLifecycle = true, true
	cfg.Push.ListenAddresses = []string{loopback.Address()}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(expansionMemory)) // The node reads it when it starts.
	return smallNode{start(t, cfg), cfg, random}
}

// sendAll checks all cases of a table, and that the node works afterwards.
func (r smallNode) sendAll(table map[string][]expansiveCase) {
	keys := slices.Sorted(maps.Keys(table))
	r.random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	for _, key := range keys {
		for _, c := range table[key] {
			base := r.url
			path, other := strings.CutPrefix(key, onPushPort)
			if other || strings.HasPrefix(path, "/metrics/") && r.random.IntN(2) == 0 {
				base = "http://" + r.cfg.Push.ListenAddresses[0]
			}
			c.make().check(r.t, key+": "+c.name, r.client, base, path)
		}
	}
	require.Equal(r.t, http.StatusOK, r.status(http.MethodPut, "/metrics/job/afterwards"))
	require.Equal(r.t, http.StatusOK, r.status(http.MethodGet, "/-/ready"))
}

// withoutCases returns the routes for which no table has a case. Their keys begin with a prefix.
func withoutCases(routes []route, prefix string, tables ...map[string][]expansiveCase) (patterns []string) {
	for _, route := range routes {
		method, path, _ := strings.Cut(route.pattern, " ")
		isPage := method == http.MethodGet && (path == page.Files || slices.Contains(page.Addresses, path))
		hasCase := slices.ContainsFunc(tables, func(table map[string][]expansiveCase) bool { return len(table[prefix+path]) > 0 })
		if !hasCase && !isPage && path != "/-/quit" { // That one is meant to end the node.
			patterns = append(patterns, prefix+route.pattern)
		}
	}
	return patterns
}

// check sends the request to the endpoint with this path, and checks its answer and its cost.
func (r hostileRequest) check(t *testing.T, name string, client *http.Client, base, path string) {
	bound := int64(maxGrowth)
	if r.watched {
		bound = maxWatchedGrowth
	}
	// A collection that falls behind on a busy machine adds to one measurement, but a fault shows in all of them.
	o := r.send(t, client, base, path)
	for attempt := 1; o.growth >= bound && attempt < 3; attempt++ {
		o = r.send(t, client, base, path)
	}
	t.Logf("%s: %d MiB, %s: %d %.150q", name, o.growth>>20, o.took.Round(time.Millisecond), o.status, o.head)
	assert.Less(t, o.growth, bound, name)
	assert.Less(t, o.status, 500, "%s: a retry would not help", name)
	assert.NotContains(t, []int{http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusUnsupportedMediaType, http.StatusRequestHeaderFieldsTooLarge},
		o.status, "%s: the request did not reach its parser", name)
	if r.crowd > 0 {
		assert.Contains(t, []int{http.StatusOK, http.StatusNoContent, http.StatusSeeOther, http.StatusTooManyRequests}, o.status, name)
	}
	if o.status >= 400 {
		assert.Less(t, o.size, int64(maxErrorBytes), name)
	}
}

// outcome is the answer to a request, and its cost.
type outcome struct {
	status int
	head   []byte // of the body
	size   int64
	growth int64
	took   time.Duration
}

// send sends the request to the endpoint with this path. A crowd reads no response before all have begun, and its outcome is
// the one with the lowest status.
func (r hostileRequest) send(t *testing.T, client *http.Client, base, path string) (o outcome) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	outcomes := make([]outcome, max(r.crowd, 1))
	var begun, done sync.WaitGroup
	ask := func(o *outcome) error {
		begin := sync.OnceFunc(begun.Done)
		defer begin()
		req, err := http.NewRequestWithContext(ctx, cmp.Or(r.method, http.MethodPost), base+cmp.Or(r.path, path), bytes.NewReader(r.body))
		if err != nil {
			return err
		}
		req.URL.RawQuery = r.query
		req.Header.Set("Content-Type", r.contentType)
		req.Header.Set("Content-Encoding", r.encoding)
		req.Header.Set("Accept-Encoding", "identity")
		resp, err := client.Do(req)
		if err != nil {
			return errors.Unwrap(err) // The outer error has the URL, which may be very long.
		}
		defer resp.Body.Close()
		begin()
		begun.Wait()
		if o.head, err = io.ReadAll(io.LimitReader(resp.Body, 300)); err != nil {
			return err
		}
		rest, err := io.Copy(io.Discard, resp.Body)
		o.status, o.size = resp.StatusCode, int64(len(o.head))+rest
		return err
	}
	start := time.Now()
	growth := peakGrowth(wholeHeap, func() {
		begun.Add(len(outcomes))
		for i := range outcomes {
			done.Go(func() { assert.NoError(t, ask(&outcomes[i]), path) })
		}
		done.Wait()
	})
	o = slices.MinFunc(outcomes, func(a, b outcome) int { return cmp.Compare(a.status, b.status) })
	o.growth, o.took = growth, time.Since(start)
	return o
}

// These runtime metrics measure the heap, with its garbage or as of the last collection.
const (
	wholeHeap = "/memory/classes/heap/objects:bytes"
	liveHeap  = "/gc/heap/live:bytes"
)

// peakGrowth returns by how much the heap and the stacks grow at most while f runs. Frequent collections keep garbage from adding much.
func peakGrowth(heap string, f func()) int64 {
	samples := []runtimemetrics.Sample{
		{Name: heap},
		{Name: "/memory/classes/heap/stacks:bytes"},
	}
	inUse := func() int64 {
		runtimemetrics.Read(samples)
		return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
	}
	runtime.GC()
	before := inUse()
	percent := max(1, int(100*(maxGrowth/4)/before)) // The heap has what earlier tests have left.
	defer debug.SetGCPercent(debug.SetGCPercent(min(percent, 30)))

	peak, done := before, make(chan struct{})
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for tick := time.Tick(time.Millisecond); ; {
			select {
			case <-tick:
				peak = max(peak, inUse())
			case <-done:
				peak = max(peak, inUse())
				return
			}
		}
	})
	func() {
		defer close(done)
		f()
	}()
	sampler.Wait()
	return peak - before
}
