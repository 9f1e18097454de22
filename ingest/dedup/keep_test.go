package dedup

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// sendNow sends a scrape of a replica, with the current time, to node i.
func (c *nodes) sendNow(i int, replica string) {
	c.t.Helper()
	w := post(c.doors[i-1], "", scraped(c.t, replica, time.Now().UnixMilli()))
	require.Equal(c.t, http.StatusNoContent, w.Code, "%s", w.Body)
}

// stored returns the replica of each stored sample, in order of time.
func (c *nodes) stored() string {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	by := map[int64]string{}
	for _, s := range c.store.samples[`{__name__="x1", cluster="p"}`] {
		by[time.UnixMilli(s.t).Sub(c.begin).Milliseconds()/1000] += string('a' + rune(int64(s.v)&1))
	}
	var out strings.Builder
	for at := range int64(1000) {
		out.WriteString(by[at])
	}
	return out.String()
}

func (c *nodes) keptBytes() (sum int64) {
	for _, e := range c.list {
		sum += e.kept.size()
	}
	return sum
}

// Requests of a standby are buffered for some seconds while the elected replica is heard, and written when it is silent.
func TestKeptUntilElected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newNodes(t, 2, Options{})
		defer c.stop()
		c.sendNow(1, "a")
		for range 20 {
			time.Sleep(5 * time.Second)
			c.sendNow(2, "b")
			time.Sleep(5 * time.Second)
			c.sendNow(1, "a")
		}
		require.Less(t, c.keptBytes(), 4*c.list[1].kept.all()[0].size())
		require.Equal(t, strings.Repeat("a", 21), c.stored())

		for range 3 { // Both nodes get some of the samples, and neither replica is heard when the term ends.
			time.Sleep(4 * time.Second)
			c.sendNow(1, "b")
			time.Sleep(4 * time.Second)
			c.sendNow(2, "b")
		}
		require.Equal(t, strings.Repeat("a", 21), c.stored())
		time.Sleep(10 * time.Second)
		require.Equal(t, strings.Repeat("a", 21)+"bbbbbb", c.stored())
		require.Zero(t, c.keptBytes())
		require.Equal(t, 6.0, testutil.ToFloat64(c.list[0].metrics.again)+testutil.ToFloat64(c.list[1].metrics.again))

		// The replaced replica returns at once, and its samples are dropped.
		c.sendNow(1, "a")
		time.Sleep(time.Second)
		c.sendNow(2, "b")
		time.Sleep(20 * time.Second)
		require.Equal(t, strings.Repeat("a", 21)+"bbbbbbb", c.stored())
		require.Zero(t, c.keptBytes())
	})
}

// An elected replica that returns before the failover stays elected, and its missing samples are written from the standby;
// unless it was only disconnected, and sends them itself.
func TestBackBeforeFailover(t *testing.T) {
	for name, cut := range map[string]bool{"restarted": false, "cut off": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newNodes(t, 2, Options{})
				defer c.stop()
				var waiting []int64
				for i := range 20 {
					away := i >= 10 && i < 14
					switch {
					case !away:
						w := post(c.doors[i%2], "", scraped(t, "a", append(waiting, time.Now().UnixMilli())...))
						require.Equal(t, http.StatusNoContent, w.Code)
						waiting = nil
					case cut:
						waiting = append(waiting, time.Now().UnixMilli())
					}
					time.Sleep(2 * time.Second)
					c.sendNow(1+i/2%2, "b")
					time.Sleep(3 * time.Second)
				}
				want := strings.Repeat("a", 10) + "bbbbb" + strings.Repeat("a", 6)
				if cut {
					want = strings.Repeat("a", 20)
				}
				require.Equal(t, want, c.stored())
			})
		})
	}
}

// After an outage, both replicas send their backlog. Its first half looks like an absence until the node that got it has reported.
func TestBacklogOnSeveralNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const interval, scrapes = 5 * time.Second, 10
		c := newNodes(t, 2, Options{})
		defer c.stop()
		for range scrapes {
			c.sendNow(1, "a")
			time.Sleep(interval)
		}

		var ofA, ofB []int64
		for range 2 * scrapes {
			ofA = append(ofA, time.Now().UnixMilli())
			ofB = append(ofB, time.Now().Add(time.Second).UnixMilli())
			time.Sleep(interval)
		}

		time.Sleep(gather / 2)
		require.Equal(t, http.StatusNoContent, post(c.doors[1], "", scraped(t, "a", ofA[:scrapes]...)).Code)
		c.mu.Lock()
		c.delays = map[int]time.Duration{1: reviewing}
		c.mu.Unlock()
		require.Equal(t, http.StatusNoContent, post(c.doors[0], "", scraped(t, "a", ofA[scrapes:]...)).Code)
		require.Equal(t, http.StatusNoContent, post(c.doors[0], "", scraped(t, "b", ofB[:scrapes]...)).Code)

		time.Sleep(4 * interval)
		require.Equal(t, strings.Repeat("a", 3*scrapes), c.stored())
		require.Zero(t, c.keptBytes())
	})
}

// The node that heard the elected replica dies with it: the new term leaves a gap for samples that the node may have
// accepted.
func TestNobodySaysWhatWasTaken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newNodes(t, 2, Options{})
		defer c.stop()
		c.sendNow(1, "a")
		time.Sleep(time.Second)
		c.list[0].mu.Lock()
		clear(c.list[0].mu.views) // As if the process had ended.
		c.list[0].mu.Unlock()
		for range 8 {
			time.Sleep(5 * time.Second)
			c.sendNow(2, "b")
		}
		require.Equal(t, "a"+strings.Repeat("b", 7), c.stored(), "the samples of 8 seconds are dropped")
	})
}

func TestKeptIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const most = 10 << 10
		c := newNodes(t, 2, Options{KeepBytes: most})
		defer c.stop()
		e := c.list[0]
		c.sendNow(1, "a")
		for range 20 {
			time.Sleep(time.Second)
			c.sendNow(1, "b")
			require.LessOrEqual(t, e.kept.size(), int64(most))
		}
		require.Greater(t, e.kept.size(), int64(most)*3/4)
		held := float64(len(e.kept.all()))
		require.Equal(t, 20-held, testutil.ToFloat64(e.metrics.givenUp))

		// Without a quorum there is no election. That may take long, but must work in the end.
		c.mu.Lock()
		c.off = true
		c.mu.Unlock()
		time.Sleep(keepLonger)
		require.Equal(t, int(held), len(e.kept.all()))
		time.Sleep(40 * time.Second)
		require.Zero(t, e.kept.size())
		require.Equal(t, 20.0, testutil.ToFloat64(e.metrics.givenUp))
	})
}

// A buffered request that can't be written when its replica is elected is retried.
func TestKeptIsTriedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newNodes(t, 1, Options{})
		defer c.stop()
		var tries atomic.Int64
		next := c.list[0].again
		c.list[0].again = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if tries.Add(1) <= 3 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			next.ServeHTTP(w, r)
		})
		c.sendNow(1, "a")
		time.Sleep(time.Second)
		c.sendNow(1, "b")
		time.Sleep(time.Second)
		c.sendNow(1, "b")
		time.Sleep(40 * time.Second)
		require.Equal(t, int64(5), tries.Load())
		require.Equal(t, "abb", c.stored())
		require.Zero(t, c.keptBytes())
	})
}

// A request with an incomplete body was not accepted, and is not buffered.
func TestBrokenBodyIsNotKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newNodes(t, 1, Options{})
		defer c.stop()
		c.sendNow(1, "a")
		body := snappy.Encode(nil, scraped(t, "b", time.Now().UnixMilli()))
		r := httptest.NewRequest(http.MethodPost, "/", io.MultiReader(bytes.NewReader(body[:50]), iotest.ErrReader(io.ErrUnexpectedEOF)))
		w := httptest.NewRecorder()
		c.doors[0].ServeHTTP(w, r)
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		require.Zero(t, c.keptBytes())
	})
}
