package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// sent has the results of sending requests.
type sent struct {
	acked   []int // acknowledged requests by connection
	samples int64 // acknowledged
	took    []time.Duration
}

// percentile returns a percentile of the requests' times, including retries.
func (s *sent) percentile(p int) time.Duration {
	if len(s.took) == 0 {
		return 0
	}
	slices.Sort(s.took)
	return s.took[(len(s.took)-1)*p/100]
}

// load sends the requests of rec until ctx ends. Each connection sends its own requests in order, to one of the
// servers.
func load(ctx context.Context, to []*server, rec *recording, conns int) (*sent, error) {
	all := &sent{acked: make([]int, conns)}
	var mu sync.Mutex
	var g errgroup.Group
	for c := range conns {
		g.Go(func() (err error) {
			var own sent
			defer func() {
				mu.Lock()
				defer mu.Unlock()
				all.acked[c], all.samples, all.took = len(own.took), all.samples+own.samples, append(all.took, own.took...)
			}()
			var buf []byte
			for _, q := range rec.requests {
				if int(q.conn) != c {
					continue
				}
				if buf, err = rec.body(q, buf); err != nil {
					return err
				}
				begin := time.Now()
				if err = push(ctx, to[c%len(to)], buf); err != nil {
					if ctx.Err() != nil {
						return nil
					}
					return fmt.Errorf("connection %d, request %d: %w", c, len(own.took), err)
				}
				own.took = append(own.took, time.Since(begin))
				own.samples += int64(q.samples)
			}
			return nil
		})
	}
	return all, g.Wait()
}

// push sends one request, and retries it while the server returns a temporary error.
func push(ctx context.Context, s *server, body []byte) error {
	for try := 0; ; try++ {
		resp, err := s.remoteWrite(ctx, body)
		switch {
		case err != nil:
			return err
		case resp.code/100 == 2:
			return nil
		case resp.temporary() && try < 600:
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(100 * time.Millisecond):
			}
		default:
			return fmt.Errorf("status %d: %.300s", resp.code, resp.text)
		}
	}
}

// writeResponse is the response to a remote write request.
type writeResponse struct {
	code       int
	text       []byte
	retryAfter time.Duration
}

func (r writeResponse) temporary() bool {
	return r.code/100 == 5 || r.code == http.StatusTooManyRequests
}

// remoteWrite sends one request once.
func (s *server) remoteWrite(ctx context.Context, body []byte) (writeResponse, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.addr+s.write, bytes.NewReader(body))
	if err != nil {
		return writeResponse{}, err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("Content-Encoding", "snappy")
	req.Header.Set("X-Prometheus-Remote-Write-Version", "0.1.0")
	resp, err := client.Do(req)
	if err != nil {
		return writeResponse{}, err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After")) // It is usually missing.
	return writeResponse{resp.StatusCode, text, time.Duration(seconds) * time.Second}, nil
}
