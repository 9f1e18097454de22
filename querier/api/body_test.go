package api

import (
	"compress/gzip"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"
)

// Bodies, their cached times and their compressors are pooled. Random responses must be the same with empty pools as after others,
// whether those were sent, discarded or cut off.
func TestPooledBodiesKeepNoState(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	send := func(w http.ResponseWriter, m promql.Matrix, encoding string, end func(*body)) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Accept-Encoding", encoding)
		b := newBody(w, r, http.StatusOK, jsonType)
		require.NoError(t, response{data: queryData{value: m}}.write(b))
		end(b)
	}
	finish := func(b *body) { _ = b.close() } // The test compares what was sent.
	randomEncoding := func() string { return []string{"gzip", "identity"}[rng.IntN(2)] }

	zipped := 0
	for range 40 {
		m, encoding := randomMatrix(rng), randomEncoding()
		runtime.GC() // Two collections empty a sync.Pool.
		runtime.GC()
		want := httptest.NewRecorder()
		send(want, m, encoding, finish)

		switch rng.IntN(3) {
		case 0:
			send(httptest.NewRecorder(), randomMatrix(rng), randomEncoding(), finish)
		case 1:
			send(httptest.NewRecorder(), randomMatrix(rng), randomEncoding(), (*body).discard)
		case 2:
			send(disconnected{httptest.NewRecorder()}, randomMatrix(rng), randomEncoding(), finish)
		}
		got := httptest.NewRecorder()
		send(got, m, encoding, finish)

		require.Equal(t, want.Header(), got.Header())
		require.Equal(t, want.Body.Bytes(), got.Body.Bytes())
		if got.Header().Get("Content-Encoding") == "gzip" {
			zipped++
			plain, err := gzip.NewReader(got.Body)
			require.NoError(t, err)
			_, err = io.Copy(io.Discard, plain)
			require.NoError(t, err)
		}
	}
	require.Positive(t, zipped)
}

// randomMatrix returns up to some buffers of points, whose values either change or stay the same.
func randomMatrix(rng *rand.Rand) promql.Matrix {
	m := make(promql.Matrix, 1+rng.IntN(8))
	start, steps, changes := rng.Int64N(100)*500, 1<<rng.IntN(12), rng.IntN(2) == 0
	for i := range m {
		m[i].Metric = labels.FromStrings("i", strconv.Itoa(i))
		v := rng.Float64()
		for step := range int64(steps) {
			if changes {
				v = rng.Float64()
			}
			m[i].Floats = append(m[i].Floats, promql.FPoint{T: start + step*1500, F: v})
		}
	}
	return m
}

// disconnected is a response whose client has gone.
type disconnected struct{ http.ResponseWriter }

func (disconnected) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }
