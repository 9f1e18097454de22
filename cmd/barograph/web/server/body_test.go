package server

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// countBody responds with the size of the body.
func countBody(w http.ResponseWriter, r *http.Request) {
	n, _ := io.Copy(io.Discard, r.Body)
	fmt.Fprint(w, n)
}

// postHead is the head of a POST request with a body of this length.
func postHead(length int) string {
	return fmt.Sprintf("POST / HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n\r\n", length)
}

func TestBodyLimit(t *testing.T) {
	const limit = 4 << 20
	text := strings.Repeat("x", limit+1)
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		s := newSite(t, http2, countBody)
		for _, size := range []int{0, 1, firstBodyBytes, freeBodyBytes, modestBytes, limit, limit + 1} {
			bodies := map[string]io.Reader{"known": strings.NewReader(text[:size]), "unknown": io.MultiReader(strings.NewReader(text[:size]))}
			for length, body := range bodies {
				status, answer := s.do(http.MethodPost, "/", body)
				if size > limit {
					require.Equal(t, statusOf(TooLarge), status, "%s length: %s", length, answer)
					require.Contains(t, answer, "the limit is 4194304")
				} else {
					require.Equal(t, fmt.Sprint(size), answer, "%s length", length)
				}
			}
		}

		_, answer := s.do(http.MethodGet, "/", strings.NewReader("hidden"))
		require.Equal(t, "0", answer)
	})
}

func TestClientThatReadsLateGetsTheResponse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size = 20 << 20
		s, body := newSite(t, false, countBody), strings.Repeat("x", size)
		require.Equal(t, statusOf(TooLarge), (<-s.send(postHead(size), body)).status)
		require.Equal(t, rawResponse{http.StatusOK, "0"}, <-s.send(strings.Replace(postHead(size), "POST", "GET", 1), body))
	})
}

// The burst takes longer than the time that a body may take.
func TestBurstOfBodiesWaits(t *testing.T) {
	const requests, size = 40, 4 << 20
	text := strings.Repeat("x", size)
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		var inside atomic.Int64
		s := newSite(t, http2, func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength == size {
				assert.EqualValues(t, 1, inside.Add(1), "two such bodies exceed an owner's share")
				defer inside.Add(-1)
				time.Sleep(time.Second)
			}
			countBody(w, r)
		})
		s.do(http.MethodGet, "/", nil) // With HTTP/2, all requests then share this connection.

		var burst sync.WaitGroup
		for range requests {
			burst.Go(func() {
				_, answer := s.do(http.MethodPost, "/", strings.NewReader(text))
				assert.Equal(t, fmt.Sprint(size), answer)
			})
		}
		synctest.Wait()

		began := time.Now()
		for path, other := range map[string]int{"/": 100 << 10, "/other": 1 << 20} {
			_, answer := s.do(http.MethodPost, path, strings.NewReader(text[:other]))
			require.Equal(t, fmt.Sprint(other), answer)
		}
		require.Less(t, time.Since(began), 100*time.Millisecond, "smaller requests have waited")
		burst.Wait()
	})
}

func TestStalledClientsGiveWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size = 4 << 20
		s, text := newSite(t, false, countBody), strings.Repeat("x", size)
		var stalled []<-chan rawResponse
		for range 20 {
			stalled = append(stalled, s.send(postHead(size), text[1:]))
		}
		synctest.Wait()

		began := time.Now()
		_, answer := s.do(http.MethodPost, "/", strings.NewReader(text))
		require.Equal(t, fmt.Sprint(size), answer)
		require.Less(t, time.Since(began), bodyTimeout/2)

		interrupted := 0
		for _, result := range stalled {
			response := <-result
			require.Equal(t, statusOf(TooSlow), response.status, response.text)
			if strings.Contains(response.text, "the limit is 262144 bytes per second") {
				interrupted++
			}
		}
		require.NotZero(t, interrupted)
	})
}

func TestSlowClientHasItsTimeout(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		s := newSite(t, http2, countBody)
		for _, pause := range []time.Duration{bodyTimeout - time.Second, bodyTimeout + time.Second} {
			body, sender := io.Pipe()
			s.clients.Go(func() {
				defer sender.Close()
				_, _ = sender.Write(make([]byte, 1<<20))
				time.Sleep(pause)
			})

			status, answer := s.do(http.MethodPost, "/", body)
			if pause < bodyTimeout {
				require.Equal(t, http.StatusOK, status, answer)
			} else {
				require.Equal(t, statusOf(TooSlow), status, answer)
				require.Contains(t, answer, "the limit is 30s, set by barograph.web.body_timeout")
			}
		}
	})
}

// A query may run for longer than the time limit for reading its body.
func TestBodyDeadlineEndsWithTheBody(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, http2 bool) {
		s := newSite(t, http2, func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
				w.WriteHeader(http.StatusInternalServerError)
			case <-time.After(2 * bodyTimeout):
			}
		})
		for _, size := range []int{0, 1000, 1 << 20} {
			status, answer := s.do(http.MethodPost, "/", strings.NewReader(strings.Repeat("x", size)))
			require.Equal(t, http.StatusOK, status, answer)
		}
	})
}
