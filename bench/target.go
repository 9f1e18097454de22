package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// target is a server under measurement.
type target struct {
	name   string
	binary string
	args   func(dir, addr string) ([]string, error)
	env    []string // in addition to the benchmark's own
	cores  string   // to which the process is confined, as a list for taskset; empty for no restriction
	write  string   // path for remote write 1.0
	ready  string   // path that returns 200 when the server is ready
	query  url.Values
	// listenAddr is the address of its HTTP server. If it is empty, each launch gets a new one.
	listenAddr string
	// flush writes all data to disk as the target does by itself after some time.
	flush func(ctx context.Context, s *server) error
	// seal writes all data in its final, smallest form, and returns the directory to measure.
	seal func(ctx context.Context, s *server) (string, error)
}

// noResultCache lets Barograph compute each answer, as the other targets do.
const noResultCache = "--query.cache-bytes=0"

// baselineName is the name of the target that runs another build of Barograph.
const baselineName = "baseline"

func (t target) isBarograph() bool { return t.name == "barograph" || t.name == baselineName }

// client is used for one run.
var client = &http.Client{Timeout: 10 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 16384}}

// targets returns the targets with the given names and the paths of their binaries.
func targets(barograph string, names []string) ([]target, error) {
	all := []target{
		{
			name: "barograph", binary: barograph, write: "/api/v1/write", ready: "/-/ready",
			env: []string{"GOMEMLIMIT=" + cmp.Or(os.Getenv("GOMEMLIMIT"), "6GiB")}, // Above that, its buffers grow with the machine.
			args: func(dir, addr string) ([]string, error) {
				return []string{
					"serve", "--storage.path=" + dir, "--web.listen-address=" + addr, "--web.enable-admin-api",
					noResultCache,
				}, nil
			},
			flush: func(ctx context.Context, s *server) error {
				return post(ctx, "http://"+s.addr+"/api/v1/admin/storage/flush")
			},
			seal: func(ctx context.Context, s *server) (string, error) {
				if err := post(ctx, "http://"+s.addr+"/api/v1/admin/storage/seal"); err != nil {
					return "", err
				}
				return s.dir, s.idle(ctx)
			},
		},
		{
			name: "prometheus", binary: "prometheus", write: "/api/v1/write", ready: "/-/ready",
			args: func(dir, addr string) ([]string, error) {
				config := dir + ".yml"
				err := os.WriteFile(config, []byte("global: {}\nstorage:\n  tsdb:\n    out_of_order_time_window: 7d\n"), 0o644)
				return []string{
					"--config.file=" + config, "--storage.tsdb.path=" + dir, "--web.listen-address=" + addr,
					"--web.enable-remote-write-receiver", "--web.enable-admin-api", "--storage.tsdb.retention.time=90d",
					"--query.max-samples=200000000",
				}, err
			},
			// Prometheus keeps the samples of its head in its log.
			flush: func(context.Context, *server) error { return nil },
			seal: func(ctx context.Context, s *server) (string, error) {
				// Prometheus compacts in the background, and writes its head as a block only for a snapshot.
				if err := s.quiet(ctx); err != nil {
					return "", err
				}
				return filepath.Join(s.dir, "snapshots"), post(ctx, "http://"+s.addr+"/api/v1/admin/tsdb/snapshot")
			},
		},
		{
			name: "victoria-metrics", binary: "victoria-metrics", write: "/api/v1/write", ready: "/health",
			query: url.Values{"nocache": {"1"}},
			args: func(dir, addr string) ([]string, error) {
				return []string{
					"-storageDataPath=" + dir, "-httpListenAddr=" + addr, "-retentionPeriod=90d",
					"-search.latencyOffset=0s", "-search.maxUniqueTimeseries=10000000", "-search.maxQueryDuration=5m",
				}, nil
			},
			flush: flushVictoria,
			seal:  func(ctx context.Context, s *server) (string, error) { return s.dir, mergeVictoria(ctx, s) },
		},
	}
	var chosen []target
	for _, name := range names {
		i := slices.IndexFunc(all, func(t target) bool { return t.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no target %q", name)
		}
		t := all[i]
		path, err := exec.LookPath(t.binary)
		if err != nil {
			return nil, fmt.Errorf("%s is not installed: %w", t.name, err)
		}
		t.binary = path
		chosen = append(chosen, t)
	}
	return chosen, nil
}

// idle waits until the server's data directory has kept its size for some seconds.
func (s *server) idle(ctx context.Context) error {
	last, same := int64(-1), 0
	for same < 4 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
		size, err := sizeOf(s.dir)
		if err != nil {
			return err
		}
		if size == last {
			same++
		} else {
			last, same = size, 0
		}
	}
	return nil
}

// quiet waits until the server has processed its load. It returns when the server has used less than a fiftieth of a
// CPU for some seconds.
func (s *server) quiet(ctx context.Context) error {
	const watched = 3 * time.Second
	last, err := s.usage()
	for range 60 {
		if err != nil {
			return err
		}
		if !pause(ctx, watched) {
			return ctx.Err()
		}
		before := last
		if last, err = s.usage(); err == nil && last.cpu-before.cpu < watched/50 {
			return nil
		}
	}
	return errors.New("it does not come to rest")
}

func get(ctx context.Context, url string) (int, []byte, error) {
	return do(ctx, http.MethodGet, url, nil)
}

func post(ctx context.Context, url string) error {
	code, body, err := do(ctx, http.MethodPost, url, nil)
	if err == nil && code/100 != 2 {
		err = fmt.Errorf("%s: status %d: %.200s", url, code, body)
	}
	return err
}

func do(ctx context.Context, method, url string, form url.Values) (int, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, nil, err
	}
	if form != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}
