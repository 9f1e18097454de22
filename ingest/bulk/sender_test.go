package bulk

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// sendAll sends series, and checks that the progress adds up.
func sendAll(t *testing.T, c *Client, all ...chunk.Series) (Result, error) {
	t.Helper()
	added, progress := int64(0), int64(0)
	s := c.NewSender(t.Context(), SenderOptions{Progress: func(n int64) { progress += n }})
	defer s.Close()
	for _, one := range all {
		if err := s.Add(one); err != nil {
			return s.Result(), err
		}
		added += chunk.CountSamples(one.Chunks)
	}
	err := s.Flush()
	if err == nil {
		require.Equal(t, added, progress)
	}
	return s.Result(), err
}

func TestDescribe(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, now := newWorld(t, 1, 0, limit.Options{BodyBytes: 1000}).nodes[0], time.Now()
		got, err := clientOf(n).Describe(t.Context())
		require.NoError(t, err)
		require.Equal(t, Target{
			ClusterID: "id", Time: now.UnixMilli(), Oldest: now.Add(-testRetention).UnixMilli(), OldestRaw: now.Add(-24 * time.Hour).UnixMilli(),
			Newest: now.Add(10 * time.Minute).UnixMilli(), Retention: "1d,5m:30d", MaxBodyBytes: 1000, ChecksReceived: true,
		}, got)
	})
}

func TestPermanentErrors(t *testing.T) {
	for status, unsupported := range map[int]bool{200: true, 404: true, 405: true, 501: true, 400: false, 401: false} {
		requests := 0
		c := clientOf(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests++
			http.Error(w, "no\x1b[2J", status)
		}))
		_, described := c.Describe(t.Context())
		_, sent := sendAll(t, c, fleet(1)...)
		for _, err := range []error{described, sent} {
			require.Error(t, err)
			require.Equal(t, unsupported, errors.Is(err, ErrUnsupported), err)
			require.False(t, httpretry.Temporary(err))
			require.NotContains(t, err.Error(), "\x1b")
		}
		require.Equal(t, 2, requests)
	}
}

// A proxy that redirects turns the POST into a GET, whose response must not count as an acknowledgement.
func TestRedirect(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/moved", newWorld(t, 1, 0, limit.Options{}).nodes[0])
	mux.Handle(Path, http.RedirectHandler("/moved", http.StatusFound))
	server := httptest.NewServer(mux)
	defer server.Close()
	base, err := url.Parse(server.URL)
	require.NoError(t, err)
	_, err = sendAll(t, NewClient(base, server.Client()), fleet(1)...)
	require.ErrorContains(t, err, "redirected")
}

func TestAnyOrder(t *testing.T) {
	n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
	var want, pieces []chunk.Series
	for _, s := range fleet(50) {
		s.Chunks = []chunk.Chunk{floats(yesterday(), 10), floats(yesterday().Add(time.Hour), 10), floats(yesterday().Add(2*time.Hour), 10)}
		want = append(want, s)
		pieces = append(pieces, chunk.Series{Labels: s.Labels, Chunks: []chunk.Chunk{s.Chunks[2], s.Chunks[0]}}, seriesOf(s.Labels, s.Chunks[1]))
	}
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(pieces), func(i, j int) { pieces[i], pieces[j] = pieces[j], pieces[i] })
	r, err := sendAll(t, clientOf(n), pieces...)
	require.NoError(t, err)
	require.Equal(t, Result{Samples: 50 * 30}, r)
	n.requireHas(t, want...)
}

func TestAddCopies(t *testing.T) {
	n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
	jittered := built(t, 100, func(i int64) series.Sample { return series.Sample{V: float64(i)} })
	jittered, err := chunk.Recode(nil, jittered)
	require.NoError(t, err)
	want := named("m", jittered...)
	column, err := jittered[0].AppendTimes(nil)
	require.NoError(t, err)
	row, err := chunk.AppendRow(nil, jittered, []uint32{0})
	require.NoError(t, err)
	shared, err := chunk.DecodeRow(nil, row, func(uint32) (*chunk.Times, error) { return chunk.DecodeTimes(column) })
	require.NoError(t, err)

	s, ls := clientOf(n).NewSender(t.Context(), SenderOptions{}), slices.Clone(want.Labels)
	defer s.Close()
	require.NoError(t, s.Add(seriesOf(ls, shared...)))
	clear(column)
	clear(row)
	clear(ls)
	clear(shared)
	require.NoError(t, s.Flush())
	n.requireHas(t, want)
}

func TestSenderRejectsWhatWouldSpoilABundle(t *testing.T) {
	n, good := newWorld(t, 1, 0, limit.Options{}).nodes[0], floats(yesterday(), 10)
	unknown, backwards := good, good
	unknown.Enc, backwards.MaxT = 99, good.MinT-1
	r, err := sendAll(t, clientOf(n), named("m", unknown, good, backwards), seriesOf(series.Labels{9}, good), named("old", floats(time.Unix(0, 0), 3)))
	require.NoError(t, err)
	require.Equal(t, map[string]int64{"bad-chunk": 20, "bad-message": 10, "too-old": 3}, rejectedByID(r))
	n.requireHas(t, named("m", good))
}

func TestSmallBodyLimit(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	noise := func(int64) series.Sample { return series.Sample{V: rng.Float64()} }
	all := append(fleet(2000), named("long", built(t, 2000, noise)...))
	huge, err := chunk.Recode(nil, built(t, 2000, noise))
	require.NoError(t, err)
	for _, described := range []bool{false, true} {
		n := newWorld(t, 1, 0, limit.Options{BodyBytes: 4 << 10}).nodes[0]
		c := clientOf(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if described && r.ContentLength > 4<<10 {
				t.Errorf("a body of %d bytes exceeds the limit of the Target", r.ContentLength)
			}
			n.ServeHTTP(w, r)
		}))
		if described {
			_, err := c.Describe(t.Context())
			require.NoError(t, err)
		}
		r, err := sendAll(t, c, append(slices.Clip(all), named("huge", huge...))...)
		require.NoError(t, err)
		require.Equal(t, map[string]int64{"body-too-large": 2000}, rejectedByID(r))
		n.requireHas(t, all...)
	}
}

func TestSeriesBeyondTheMemoryOfTheServer(t *testing.T) {
	n := newWorld(t, 1, 0, limit.Options{DecodedBytes: 100 << 10}).nodes[0]
	long := named("long", built(t, 5000, func(int64) series.Sample { return series.Sample{V: 1} })...)
	require.Equal(t, http.StatusRequestEntityTooLarge, n.post(t, encode(t, long)).Code)
	r, err := sendAll(t, clientOf(n), long)
	require.NoError(t, err)
	require.Equal(t, Result{Samples: 5000}, r)
	n.requireHas(t, long)
}

// One series has more samples than a bundle may have. While the server does not respond, Add waits.
func TestHugeSeries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		constant, _ := chunk.EncodeFloats(nil, []int64{0, 1}, []float64{1, 1})
		huge := named("huge")
		for i := range int64(2 * bundle.MaxSamples / chunk.MaxDecimalSamples) {
			constant.Samples, constant.MinT, constant.MaxT = chunk.MaxDecimalSamples, i*chunk.MaxDecimalSamples, (i+1)*chunk.MaxDecimalSamples-1
			huge.Chunks = append(huge.Chunks, constant)
		}
		var running atomic.Int32
		began := time.Now()
		s := clientOf(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if running.Add(1) > senderRequests {
				t.Error("too many concurrent requests")
			}
			defer running.Add(-1)
			time.Sleep(time.Second)
			body, _ := io.ReadAll(r.Body)
			all, err := bundle.Decode(body, nil)
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			fmt.Fprintf(w, `{"data":{"samples":%d}}`, chunk.CountSamples(all[0].Chunks))
		})).NewSender(t.Context(), SenderOptions{})
		defer s.Close()
		require.NoError(t, s.Add(huge))
		require.Positive(t, time.Since(began))
		require.NoError(t, s.Flush())
		require.Equal(t, Result{Samples: 2 * bundle.MaxSamples}, s.Result())
	})
}

func TestRetries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, all, began := newWorld(t, 1, 0, limit.Options{}).nodes[0], fleet(3), time.Now()
		var attempts []time.Duration
		c := clientWith(func(r *http.Request) (*http.Response, error) {
			attempts = append(attempts, time.Since(began))
			switch {
			case len(attempts) <= 2:
				return serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Retry-After", "20")
					w.WriteHeader([]int{http.StatusTooManyRequests, http.StatusBadGateway}[len(attempts)-1])
				}), r)
			case time.Since(began) < 4*time.Minute:
				return nil, errors.New("connection refused")
			}
			return serve(n, r)
		})
		_, err := sendAll(t, c, all...)
		require.NoError(t, err)
		require.Equal(t, []time.Duration{0, 20 * time.Second, 40 * time.Second}, attempts[:3])
		n.requireHas(t, all...)

		n.onStore, began = failing, time.Now()
		s := clientOf(n).NewSender(t.Context(), SenderOptions{RetryTimeout: time.Minute})
		defer s.Close()
		require.NoError(t, s.Add(all[0]))
		require.ErrorContains(t, s.Flush(), errDisk.Error())
		require.True(t, httpretry.Temporary(s.Flush()))
		require.Equal(t, time.Minute, time.Since(began))
		require.ErrorContains(t, s.Add(all[1]), "giving up")
		require.Zero(t, s.Result().Samples)
	})
}
