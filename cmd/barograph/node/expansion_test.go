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
	"github.com/barograph-db/barograph/cmd/barograph/page"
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
// bound on memory. A new endpoint needs an entry in expansiveRequests.
func TestExpansiveRequests(t *testing.T) {
	testenv.NoRace(t)
	cfg := testConfig(t, "scrape_configs: [{job_name: pool, relabel_configs: [{action: labelmap, regex: 'l(.*)'}]}]")
	cfg.Cluster = clusterOfOne("expansion")
	cfg.Web.EnableAdminAPI = true
	pushPort := loopback.Address()
	cfg.Push.ListenAddresses = []string{pushPort}
	unlimited := debug.SetMemoryLimit(expansionMemory) // The node reads it when it starts.
	defer debug.SetMemoryLimit(unlimited)
	r := start(t, cfg)
	debug.SetMemoryLimit(unlimited)
	n := r.node

	random := rand.New(rand.NewPCG(*expansionSeed, 0))
	table := expansiveRequests(generator{random, int(n.limits.Options().DecodedBytes)})
	for _, route := range slices.Concat(n.handler.Load().routes, n.pushPortRoutes(push.NewPort(push.PortOptions{}))) {
		method, path, _ := strings.Cut(route.pattern, " ")
		_, listed := table[path]
		isPage := method == http.MethodGet && (path == page.Files || slices.Contains(page.Addresses, path))
		assert.True(t, listed || isPage, "%s has no entry in expansiveRequests", route.pattern)
	}

	paths := slices.Sorted(maps.Keys(table))
	random.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
	for _, path := range paths {
		for _, c := range table[path] {
			base := r.url
			if strings.HasPrefix(path, "/metrics/") && random.IntN(2) == 0 {
				base = "http://" + pushPort
			}
			request, name := c.make(), path+": "+c.name
			bound := int64(maxGrowth)
			if request.watched {
				bound = maxWatchedGrowth
			}
			// A collection that falls behind on a busy machine adds to one measurement, but a fault shows in all of them.
			o := request.send(t, r.client, base, path)
			for attempt := 1; o.growth >= bound && attempt < 3; attempt++ {
				o = request.send(t, r.client, base, path)
			}
			t.Logf("%s: %d MiB, %s: %d %.150q", name, o.growth>>20, o.took.Round(time.Millisecond), o.status, o.head)
			assert.Less(t, o.growth, bound, name)
			assert.Less(t, o.status, 500, "%s: a retry would not help", name)
			assert.NotContains(t, []int{http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusUnsupportedMediaType, http.StatusRequestHeaderFieldsTooLarge},
				o.status, "%s: the request did not reach its parser", name)
			if o.status >= 400 {
				assert.Less(t, o.size, int64(maxErrorBytes), name)
			}
		}
	}
	require.Equal(t, http.StatusOK, r.status(http.MethodPut, "/metrics/job/afterwards"))
	require.Equal(t, http.StatusOK, r.status(http.MethodGet, "/-/ready"))
}

// outcome is the answer to a request, and its cost.
type outcome struct {
	status int
	head   []byte // of the body
	size   int64
	growth int64
	took   time.Duration
}

// send sends the request to the endpoint with this path.
func (r hostileRequest) send(t *testing.T, client *http.Client, base, path string) (o outcome) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, cmp.Or(r.method, http.MethodPost), base+cmp.Or(r.path, path), bytes.NewReader(r.body))
	require.NoError(t, err)
	req.URL.RawQuery = r.query
	req.Header.Set("Content-Type", r.contentType)
	req.Header.Set("Content-Encoding", r.encoding)
	req.Header.Set("Accept-Encoding", "identity")
	o.growth = peakGrowth(func() {
		begin := time.Now()
		resp, err := client.Do(req)
		require.NoError(t, errors.Unwrap(err), path) // The outer error has the URL, which may be very long.
		defer resp.Body.Close()
		o.head, err = io.ReadAll(io.LimitReader(resp.Body, 300))
		require.NoError(t, err, path)
		rest, err := io.Copy(io.Discard, resp.Body)
		require.NoError(t, err, path)
		o.status, o.size, o.took = resp.StatusCode, int64(len(o.head))+rest, time.Since(begin)
	})
	return o
}

// peakGrowth returns by how much the heap and the stacks grow at most while f runs. Frequent collections keep garbage from adding much.
func peakGrowth(f func()) int64 {
	samples := []runtimemetrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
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
