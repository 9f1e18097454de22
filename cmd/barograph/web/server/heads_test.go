package server

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// countURL responds with the size of the URL.
func countURL(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, len(r.RequestURI)) }

func urlOf(size int) string { return "/?" + strings.Repeat("x", size-2) }

// frame returns a frame of HTTP/2.
func frame(kind, flags, stream byte, payload string) string {
	n := len(payload)
	return string([]byte{byte(n >> 16), byte(n >> 8), byte(n), kind, flags, 0, 0, 0, stream}) + payload
}

// largeHead returns a request with a URL of 1 MiB, without its end, and that end. Go's client of HTTP/2 can't send such a request
// in a bubble: it holds a lock while the server does not read, which stops the clock.
func largeHead(http2 bool) (unfinished, end string) {
	url := urlOf(maxURLBytes)
	if !http2 {
		return "GET " + url, " HTTP/1.1\r\nHost: node\r\n\r\n"
	}

	// In HPACK, the fields are the method GET, the scheme http, and the beginning of a path of 1 MiB.
	const frameSettings, flagEndStream, fields = 0x4, 0x1, "\x82\x86\x04\x7f\x81\xff\x3f"
	frames := []string{http2Preface, frame(frameSettings, 0, 0, ""), frame(frameHeaders, flagEndStream, 1, fields)}
	for piece := range slices.Chunk([]byte(url), maxFrameBytes) {
		frames = append(frames, frame(frameContinuation, 0, 1, string(piece)))
	}
	return strings.Join(frames, ""), frame(frameContinuation, flagEndHeaders, 1, "")
}

func TestUnfinishedHeadsShareABudget(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		const connections = 200
		s := newSite(t, http2, countURL)
		head, _ := largeHead(http2)
		for range connections {
			s.send(head)
		}
		synctest.Wait()

		// The server reads only a few of the heads. The others wait, or have been refused.
		s.heads.mu.Lock()
		used, receiving, waiting := s.heads.mu.used, len(s.heads.mu.receiving), len(s.heads.mu.waiting)
		s.heads.mu.Unlock()
		require.LessOrEqual(t, used, int64(testBudget))
		require.GreaterOrEqual(t, used, int64(headCost*maxURLBytes))
		require.Less(t, receiving, testBudget/maxURLBytes)
		require.Positive(t, waiting)
		require.Less(t, waiting, connections-receiving)

		began := time.Now()
		for _, size := range []int{100, 20 << 10} {
			_, answer := s.do(http.MethodGet, urlOf(size), nil)
			require.Equal(t, fmt.Sprint(size), answer)
		}
		require.Less(t, time.Since(began), 100*time.Millisecond, "ordinary requests have waited")
	})
}

func TestStalledHeadsGiveWay(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		served := make(chan int, 1)
		s := newSite(t, http2, func(_ http.ResponseWriter, r *http.Request) { served <- len(r.RequestURI) })
		head, end := largeHead(http2)
		for range 5 {
			s.send(head)
		}
		synctest.Wait()

		s.send(head, end)
		time.Sleep(headerTimeout / 2)
		require.Len(t, served, 1)
		require.Equal(t, maxURLBytes, <-served)
	})
}

// A head keeps its memory while its request is served.
func TestBurstOfLargeHeadsWaits(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		const requests = 20
		var inside, served atomic.Int64
		s := newSite(t, http2, func(http.ResponseWriter, *http.Request) {
			assert.LessOrEqual(t, inside.Add(1)*headCost*maxURLBytes, int64(testBudget))
			time.Sleep(100 * time.Millisecond)
			inside.Add(-1)
			served.Add(1)
		})

		head, end := largeHead(http2)
		for range requests {
			s.send(head, end)
		}
		time.Sleep(headerTimeout / 2)
		require.EqualValues(t, requests, served.Load())
	})
}

func TestIdleConnectionHoldsNoHead(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		s := newSite(t, http2, countURL)
		for range 3 { // Together, they exceed the limit for one head.
			_, answer := s.do(http.MethodGet, urlOf(maxURLBytes), nil)
			require.Equal(t, fmt.Sprint(maxURLBytes), answer)
			synctest.Wait()
			require.Zero(t, usedBytes(s.heads))
		}
	})
}

func TestBodiesAreNotHeads(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		var s *site
		s = newSite(t, http2, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, usedBytes(s.heads)) })
		for range 3 { // The later ones reuse the connection.
			_, answer := s.do(http.MethodPost, "/", strings.NewReader(strings.Repeat("x", 2*maxHeadBytes)))
			require.Equal(t, "0", answer)
		}
	})
}

func TestRefusalsOfHeadsNameTheirLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, false, countURL)
		const rest = " HTTP/1.1\r\nHost: node\r\n"
		for _, head := range []string{
			"GET " + urlOf(10*maxURLBytes) + rest + "\r\n",
			"GET /" + rest + "Cookie: " + strings.Repeat("x", maxHeaderBytes) + "\r\n\r\n",
		} {
			response := <-s.send(head)
			require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, response.status, response.text)
			require.Contains(t, response.text, "the limit is 1048576 bytes for the URL, and 262144 for the headers")
		}
	})
}

func TestFrameScannerInAnyPieces(t *testing.T) {
	const frameData, unfinishedBytes = 0x0, 300
	stream := []byte(http2Preface +
		frame(frameHeaders, 0, 1, "first") + frame(frameContinuation, flagEndHeaders, 1, "") +
		frame(frameData, flagEndHeaders, 1, frame(frameHeaders, 0, 1, "not a frame")) +
		frame(frameHeaders, 0, 3, strings.Repeat("x", 100)) + frame(frameContinuation, 0, 3, strings.Repeat("x", unfinishedBytes-100)))

	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var c headConn
		for rest := stream; len(rest) > 0; {
			n := min(len(rest), random.IntN(2<<(seed%8)))
			c.count(rest[:n])
			rest = rest[n:]
		}
		require.EqualValues(t, unfinishedBytes, c.size, "seed %d", seed)
	}
}

func FuzzFrameScanner(f *testing.F) {
	f.Add([]byte(frame(frameHeaders, flagEndHeaders, 1, "a")+frame(frameHeaders, 0, 3, "b")), 4)
	f.Fuzz(func(t *testing.T, frames []byte, at int) {
		at = min(max(at, 0), len(frames))
		var whole, divided headConn
		whole.count([]byte(http2Preface))
		divided.count([]byte(http2Preface))

		whole.count(frames)
		divided.count(frames[:at])
		divided.count(frames[at:])
		require.Equal(t, whole.size, divided.size)
		require.LessOrEqual(t, whole.size, int64(len(frames)))
	})
}
