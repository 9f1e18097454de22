package api

import (
	"bytes"
	"compress/gzip"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"
)

// For repetitive answers the encoder searches for matches. For others it only uses entropy coding.
func TestHowAnswersAreCompressed(t *testing.T) {
	points := func(value func(i int) float64) promql.Matrix {
		m := promql.Matrix{{Metric: labels.FromStrings("a", "b")}}
		for i := range 2000 {
			m[0].Floats = append(m[0].Floats, promql.FPoint{T: int64(i), F: value(i)})
		}
		return m
	}
	for name, c := range map[string]struct {
		matrix promql.Matrix
		want   any
	}{
		"ever new":      {points(func(i int) float64 { return 1 / float64(i+3) }), coding},
		"ever the same": {points(func(int) float64 { return 7 }), copying},
	} {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("Accept-Encoding", "gzip")
			b := newBody(httptest.NewRecorder(), r, http.StatusOK, jsonType)
			encodeMatrix(b, c.matrix)
			b.send(false)
			require.Same(t, c.want, b.zipper)
			require.NoError(t, b.close())
		})
	}
}

// writes counts the writes of a response.
type writes struct {
	*httptest.ResponseRecorder
	count int
}

func (w *writes) Write(p []byte) (int, error) {
	w.count++
	return w.ResponseRecorder.Write(p)
}

// The compressor writes little at a time, which must not reach the network so.
func TestCompressedAnswersAreSentAtOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{100, 20_000, 90_000, 1_000_000} {
		text := make([]byte, size)
		for i := range text {
			text[i] = byte('0' + rng.IntN(10))
		}
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Accept-Encoding", "gzip")
		w := &writes{ResponseRecorder: httptest.NewRecorder()}
		b := newBody(w, r, http.StatusOK, jsonType)
		for rest := text; len(rest) > 0; {
			n := min(len(rest), 1000)
			_, err := b.Write(rest[:n])
			require.NoError(t, err)
			rest = rest[n:]
		}
		require.NoError(t, b.close())
		sent, got := w.Body.Bytes(), w.Body.Bytes()
		if size >= zipBytes {
			require.Equal(t, "gzip", w.Header().Get("Content-Encoding"))
			require.Less(t, len(sent), size)
			z, err := gzip.NewReader(w.Body)
			require.NoError(t, err)
			got, err = io.ReadAll(z)
			require.NoError(t, err)
		}
		require.True(t, bytes.Equal(text, got), "%d bytes", size)
		require.LessOrEqual(t, w.count, 1+len(sent)/spillBytes)
		if w.count == 1 {
			require.Equal(t, strconv.Itoa(len(sent)), w.Header().Get("Content-Length"))
		}
	}
}

func TestRepeatedValuesAcrossBuffers(t *testing.T) {
	var points []promql.FPoint
	want := []byte(`,"values":[`)
	for i := range int64(spillBytes) {
		value := [...]float64{0, math.Copysign(0, -1), 1.0 / 3, math.NaN()}[i/5000%4]
		points = append(points, promql.FPoint{T: i, F: value})
		want = append(appendPoint(want, i, value), ',')
	}
	want[len(want)-1] = ']'

	w := httptest.NewRecorder()
	b := newBody(w, httptest.NewRequest(http.MethodGet, "/", nil), http.StatusOK, jsonType)
	require.True(t, encodeFloats(b, points))
	require.NoError(t, b.close())
	require.Equal(t, want, w.Body.Bytes())
}
