package scrape

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// withKeys returns a job j with the target a:1 and more keys.
func withKeys(keys string) string {
	return fmt.Sprintf(`[{job_name: j, scrape_interval: 10s, static_configs: [{targets: ["a:1"]}], %s}]`, keys)
}

// A scrape that exceeds a limit fails, and is reported as in Prometheus.
func TestLimits(t *testing.T) {
	for _, c := range []struct {
		keys, error      string
		samples, kept, n string // of the first scrape: scrape_samples_scraped, …_post_metric_relabeling, scrape_body_size_bytes
	}{
		{"sample_limit: 3", "", "3@0", "3@0", "12@0"},
		{"sample_limit: 2", "sample_limit", "3@0", "3@0", "12@0"},
		{"label_limit: 2", "label_limit", "1@0", "0@0", "12@0"},
		{"body_size_limit: 13B", "", "3@0", "3@0", "12@0"},
		{"body_size_limit: 12B", "body_size_limit", "0@0", "0@0", "-1@0"},
	} {
		t.Run(c.keys, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, withKeys("extra_scrape_metrics: true, "+c.keys))
				w.target("a:1", exposes(func() string { return "x 1\ny 1\nz 1\n" }))
				time.Sleep(10 * time.Second)
				up := "1@0"
				if c.error != "" {
					up = "0@0"
					require.Empty(t, w.store.of("x", "a:1"))
				}
				require.Contains(t, w.Active()[0].LastError, c.error)
				require.Equal(t, up, w.store.of("up", "a:1"))
				require.Equal(t, c.samples, w.store.of("scrape_samples_scraped", "a:1"))
				require.Equal(t, c.kept, w.store.of("scrape_samples_post_metric_relabeling", "a:1"))
				require.Equal(t, c.n, w.store.of("scrape_body_size_bytes", "a:1"))
				require.Equal(t, "10@0", w.store.of("scrape_timeout_seconds", "a:1"))
				w.apply(withKeys("extra_scrape_metrics: false, " + c.keys))
				time.Sleep(10 * time.Second)
				require.Equal(t, "10@0 stale@1", w.store.of("scrape_timeout_seconds", "a:1"))
				w.stop()
			})
		})
	}
}

// With more targets than target_limit none is scraped, and all are down.
func TestTargetLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs = `[{job_name: j, scrape_interval: 10s, target_limit: %d, static_configs: [{targets: ["a:1", "b:1"]}]}]`
		w := newWorld(t, fmt.Sprintf(jobs, 2))
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		w.target("b:1", exposes(func() string { return "x 1\n" }))
		time.Sleep(10 * time.Second)
		w.apply(fmt.Sprintf(jobs, 1))
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 stale@1", w.store.of("x", "a:1"))
		require.Equal(t, "1@0 0@1", w.store.of("up", "b:1"))
		require.Equal(t, "target_limit is exceeded: there are 2 targets, the limit is 1", w.Active()[1].LastError)
		w.apply(fmt.Sprintf(jobs, 0))
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@0 stale@1 1@2", w.store.of("x", "a:1"))
		w.stop()
	})
}

// Responses may be compressed, and the request has the right headers.
func TestRequest(t *testing.T) {
	for _, c := range []struct{ keys, wanted, encoding string }{
		{"enable_compression: true", "gzip", "gzip"},
		{"enable_compression: true", "gzip", ""},
		{"enable_compression: false", "identity", ""},
		{"params: {a: [b]}", "zstd,gzip", "zstd"},
	} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, withKeys(c.keys), func(o *Options) { o.Zstd = c.encoding == "zstd" })
			var asked http.Request
			w.target("a:1", func(w http.ResponseWriter, r *http.Request) {
				asked = *r
				var text bytes.Buffer
				var to io.WriteCloser
				switch c.encoding {
				case "gzip":
					to = gzip.NewWriter(&text)
				case "zstd":
					to, _ = zstd.NewWriter(&text, zstd.WithEncoderConcurrency(1))
				}
				if to != nil {
					_, _ = io.WriteString(to, "x 1\n")
					_ = to.Close()
					w.Header().Set("Content-Encoding", c.encoding)
				} else {
					text.WriteString("x 1\n")
				}
				w.Header().Set("Content-Type", "text/plain")
				_, _ = w.Write(text.Bytes())
			})
			time.Sleep(20 * time.Second)
			require.Equal(t, "1@0 1@1", w.store.of("x", "a:1"))
			require.Equal(t, c.wanted, asked.Header.Get("Accept-Encoding"))
			require.Equal(t, "10", asked.Header.Get("X-Prometheus-Scrape-Timeout-Seconds"))
			require.Equal(t, "Barograph", asked.Header.Get("User-Agent"))
			require.Contains(t, asked.Header.Get("Accept"), "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.7,")
			if strings.HasPrefix(c.keys, "params") {
				require.Equal(t, "/metrics?a=b", asked.URL.String())
			}
			w.stop()
		})
	}
}

// A response without a content type is read with the fallback protocol, and fails without one.
func TestFallbackProtocol(t *testing.T) {
	for keys, up := range map[string]string{
		"fallback_scrape_protocol: PrometheusText0.0.4":  "1@0",
		"fallback_scrape_protocol: OpenMetricsText1.0.0": "0@0", // The format must end with # EOF.
		"honor_labels: false":                            "0@0",
	} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, withKeys(keys))
			w.target("a:1", func(w http.ResponseWriter, _ *http.Request) {
				w.Header()["Content-Type"] = nil
				_, _ = io.WriteString(w, "x 1\n")
			})
			time.Sleep(10 * time.Second)
			require.Equal(t, up, w.store.of("up", "a:1"), keys)
			w.stop()
		})
	}
}

// Errors of scrapes are logged to a file, which each reload reopens.
func TestFailureLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "failures.json")
		w := newWorld(t, withKeys("scrape_failure_log_file: "+path))
		time.Sleep(10 * time.Second)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(text), `"msg":"Get \"http://a:1/metrics\": `)
		require.Contains(t, string(text), `"job_name":"j","target":"http://a:1/metrics"}`)
		require.Equal(t, 1, bytes.Count(text, []byte("\n")))
		require.NoError(t, os.Rename(path, path+".1"))
		w.apply(withKeys("scrape_failure_log_file: " + path))
		time.Sleep(10 * time.Second)
		text, err = os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, 1, bytes.Count(text, []byte("\n")))
		w.stop()
	})
}

func TestFailureLogHasNoControlCharacters(t *testing.T) {
	path := filepath.Join(t.TempDir(), "failures.json")
	logs, err := openFailureLogs(map[string]bool{path: true})
	require.NoError(t, err)
	logs[path].Error("a\u009b31m\u202eb")
	require.NoError(t, logs.close())
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), `"msg":"a\u009b31m\u202eb"`)
}

// A target scraped by another node is skipped, and its series do not end at a handover.
func TestMine(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		others := atomic.Bool{}
		w := newWorld(t, oneJob, func(o *Options) { o.Mine = func(*job.Target) bool { return !others.Load() } })
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		time.Sleep(10 * time.Second)
		others.Store(true)
		time.Sleep(10 * time.Second)
		require.Empty(t, w.Active())
		others.Store(false)
		time.Sleep(10 * time.Second)
		others.Store(true)
		time.Sleep(handoverTime + 10*time.Second)
		require.Zero(t, w.memory.kept.Load())
		w.apply("[]")
		time.Sleep(30 * time.Second)
		require.Equal(t, "1@0 1@2", w.store.of("x", "a:1"))
		w.stop()
	})
}

// A target that is removed soon after a handover gets stale markers from its old owner: the new one may never have scraped it.
func TestRemovedAfterHandover(t *testing.T) {
	for wait, want := range map[time.Duration]string{0: "1@0 stale@1", 20 * time.Second: "1@0 stale@3"} {
		bubble.Test(t, func(t *testing.T) {
			others := atomic.Bool{}
			w := newWorld(t, oneJob, func(o *Options) { o.Mine = func(*job.Target) bool { return !others.Load() } })
			w.target("a:1", exposes(func() string { return "x 1\n" }))
			time.Sleep(10 * time.Second)
			others.Store(true)
			time.Sleep(wait)
			w.apply("[]")
			time.Sleep(30 * time.Second)
			require.Equal(t, want, w.store.of("x", "a:1"))
			require.Equal(t, want, w.store.of("up", "a:1"))
			w.stop()
		})
	}
}

// Series beyond the node's label limits show in the target's error for as long as they are exposed, and the target stays up.
func TestNodeLabelLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var limits atomic.Pointer[ingest.LabelLimits]
		limits.Store(&ingest.LabelLimits{Labels: 4, NameBytes: 10, ValueBytes: 20})
		w := newWorld(t, oneJob, func(o *Options) { o.LabelLimits = func() ingest.LabelLimits { return *limits.Load() } })
		w.target("a:1", exposes(func() string {
			return `fine{a="1"} 1` + "\n" + `many{a="1",b="2"} 1` + "\n" + `value{a="123456789012345678901"} 1` + "\n" + `name{a2345678901="1"} 1` + "\n"
		}))
		for range 2 {
			time.Sleep(10 * time.Second)
			require.Equal(t, Up, w.Active()[0].Health)
			require.Regexp(t, `^dropped 3 series .*too-many-labels.* 5 labels, the limit is 4: metric "many"$`, w.Active()[0].LastError)
		}
		limits.Store(&ingest.LabelLimits{Labels: 5})
		time.Sleep(10 * time.Second)
		require.Empty(t, w.Active()[0].LastError)
		require.Equal(t, "1@0 1@1 1@2", w.store.of("up", "a:1"))
		w.stop()
	})
}

// A series beyond the label limits is also found if it appears later, or returns after an empty or a failed response.
func TestNodeLabelLimitsOfChangingSeries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const fine, other, over = "fine 1\n", "other 1\n", `many{a="1",b="2"} 1` + "\n"
		w := newWorld(t, oneJob, func(o *Options) { o.LabelLimits = func() ingest.LabelLimits { return ingest.LabelLimits{Labels: 4} } })
		var response atomic.Pointer[string]
		w.target("a:1", exposes(func() string { return *response.Load() }))

		for i, step := range []struct {
			response string
			dropped  bool
		}{
			{fine, false},
			{fine + over, true},
			{fine + over + other, true},
			{"", false},
			{fine + over + other, true},
			{fine, false},
			{fine + over + "{", false},
			{fine + over, true},
		} {
			response.Store(&step.response)
			time.Sleep(10 * time.Second)
			require.Equal(t, step.dropped, strings.HasPrefix(w.Active()[0].LastError, "dropped 1 series"), "step %d", i)
		}
		w.stop()
	})
}

// For this node's own push port only up and scrape_* are stored.
func TestOwn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob, func(o *Options) { o.Own = func(_ *job.Target, h http.Header) bool { return h.Get("Own") != "" } })
		methods, own := make(chan string, 10), atomic.Bool{}
		own.Store(true)
		w.target("a:1", func(w http.ResponseWriter, r *http.Request) {
			methods <- r.Method
			if own.Load() {
				w.Header().Set("Own", "1")
			}
			_, _ = io.WriteString(w, "x 1\n")
		})
		time.Sleep(10 * time.Second)
		require.Empty(t, w.store.of("x", "a:1"))
		require.Equal(t, "1@0", w.store.of("up", "a:1"))
		require.Equal(t, "0@0", w.store.of("scrape_samples_scraped", "a:1"))

		// It is not asked for its body again, until another process has taken its place.
		time.Sleep(10 * time.Second)
		own.Store(false)
		time.Sleep(10 * time.Second)
		require.Equal(t, "1@2", w.store.of("x", "a:1"))
		require.Equal(t, []string{"GET", "HEAD", "HEAD", "GET"}, []string{<-methods, <-methods, <-methods, <-methods})
		w.stop()
	})
}

// The push port counts as up although access control refuses the scrape. No other error does.
func TestOwnNeedsNoCredentials(t *testing.T) {
	for _, tc := range []struct {
		status  int
		own, up string
	}{
		{http.StatusUnauthorized, "1", "1@0"},
		{http.StatusForbidden, "1", "1@0"},
		{http.StatusServiceUnavailable, "1", "0@0"},
		{http.StatusUnauthorized, "", "0@0"},
	} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, oneJob, func(o *Options) { o.Own = func(_ *job.Target, h http.Header) bool { return h.Get("Own") != "" } })
			w.target("a:1", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Own", tc.own)
				w.WriteHeader(tc.status)
			})
			time.Sleep(10 * time.Second)
			require.Equal(t, tc.up, w.store.of("up", "a:1"), "%+v", tc)
			w.stop()
		})
	}
}

// Targets with the same labels, in one job or in two, have different times, so that up shows the dead one. The log says so
// once. When one is removed, the other has its usual times again, and no stale marker.
func TestDuplicateTargets(t *testing.T) {
	const alive = `{job_name: j, scrape_interval: 10s, static_configs: [{targets: ["a:1"%s], labels: {instance: i}}]}`
	for _, jobs := range []string{
		fmt.Sprintf(alive, `, "b:1"`),
		fmt.Sprintf(alive, "") + `, {job_name: k, scrape_interval: 10s, static_configs: [{targets: ["b:1"], labels: {instance: i, job: j}}]}`,
	} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, "["+jobs+"]")
			w.target("a:1", exposes(func() string { return "x 1\n" }))
			time.Sleep(20*time.Second + gatherTime)
			up := w.store.of("up", "i")
			require.Equal(t, []int{2, 2}, []int{strings.Count(up, "0@"), strings.Count(up, "1@")}, up)
			d := w.Duplicates()
			require.Equal(t, []any{2, "http://a:1/metrics", "http://b:1/metrics"}, []any{d.Targets, d.A.URL, d.B.URL})
			require.Equal(t, 1, strings.Count(w.logs.String(), "Several targets have the same labels"))

			w.apply("[" + fmt.Sprintf(alive, "") + "]")
			time.Sleep(40 * time.Second)
			require.Zero(t, w.Duplicates())
			require.Contains(t, w.store.of("up", "i"), "1@3 1@4")
			require.NotContains(t, w.store.of("up", "i"), "stale")
			w.stop()
		})
	}
}

// Only targets with the same labels are shifted, each by another time, and in the same way whatever their order.
func TestShifts(t *testing.T) {
	var targets []*job.Target
	for i := range 50 {
		targets = append(targets, &job.Target{Config: &job.Config{}, URL: fmt.Sprint(i), Interval: 50 * time.Millisecond})
	}
	targets = append(targets, &job.Target{Public: labels.FromStrings("a", "b"), Interval: time.Second})
	shifts, d := findDuplicates(targets)
	require.Equal(t, 50, d.Targets)
	require.Zero(t, shifts[50])
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(shifts[:50]))), 50)
	slices.Reverse(targets)
	reversed, _ := findDuplicates(targets)
	slices.Reverse(reversed)
	require.Equal(t, shifts, reversed)
}

// Permanently rejected samples are logged once, and temporarily rejected ones are retried.
func TestRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob)
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		refuse := func(why ingest.Reason) {
			w.store.mu.Lock()
			defer w.store.mu.Unlock()
			w.store.refuse = why
		}
		refuse(ingest.TooManySeries)
		time.Sleep(40 * time.Second)
		require.Equal(t, 1, strings.Count(w.logs.String(), "Some scraped samples were rejected"))
		require.Equal(t, 4, w.store.count())
		refuse(ingest.TooManyNewSeries)
		time.Sleep(12 * time.Second)
		refuse(0)
		time.Sleep(8 * time.Second)
		require.Greater(t, w.store.count(), 6, "two scrapes, and retries of the first")
		now := w.store.count()
		time.Sleep(10 * time.Second)
		require.Equal(t, now+1, w.store.count())
		w.stop()
	})
}

// After the clock was set back at most one scrape is missed.
func TestClockSetBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		back := atomic.Int64{}
		w := newWorld(t, oneJob, func(o *Options) { o.Now = func() time.Time { return time.Now().Add(-time.Duration(back.Load())) } })
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		time.Sleep(20 * time.Second)
		back.Store(int64(time.Hour))
		time.Sleep(20 * time.Second)
		require.Equal(t, "1@-357 1@0 1@1", w.store.of("x", "a:1"))
		w.stop()
	})
}

// A node that is told to stop does not parse all received responses first.
func TestStopIsSoon(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, oneJob)
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		for range cap(w.turns) {
			w.turns <- struct{}{} // As if other responses were being parsed.
		}
		time.Sleep(10 * time.Second)
		began := time.Now()
		w.stop()
		require.Equal(t, 3*time.Second, time.Since(began))
		require.Empty(t, w.store.of("x", "a:1"))
	})
}

// A job whose certificate is missing is down, logs that once, and is scraped when the file appears.
func TestMissingCertificate(t *testing.T) {
	authority := filepath.Join(t.TempDir(), "ca.pem")
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, withKeys("tls_config: {ca_file: "+authority+"}"))
		w.target("a:1", exposes(func() string { return "x 1\n" }))
		time.Sleep(20 * time.Second)
		require.Equal(t, "0@0 0@1", w.store.of("up", "a:1"))
		require.Contains(t, w.Active()[0].LastError, "no such file")
		require.Equal(t, 1, strings.Count(w.logs.String(), "Could not set up the HTTP client of a scrape job"))
		require.NoError(t, os.WriteFile(authority, []byte(certificate(t)), 0o600))
		time.Sleep(10 * time.Second)
		require.Equal(t, "0@0 0@1 1@2", w.store.of("up", "a:1"))
		w.stop()
	})
}

// certificate returns the certificate of a new authority.
func certificate(t *testing.T) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	about := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: start.AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, about, about, &key.PublicKey, key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestInvalidHistogramsAreShown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var maxBuckets atomic.Int64
		maxBuckets.Store(1)
		w := newWorld(t, withKeys("convert_classic_histograms_to_nhcb: true"), func(o *Options) {
			o.HistogramBuckets = func() int { return int(maxBuckets.Load()) }
		})
		w.target("a:1", exposes(func() string {
			return "# TYPE wait histogram\n" + `wait_bucket{le="1"} 1` + "\n" + `wait_bucket{le="+Inf"} 2` + "\nwait_count 2\n"
		}))
		time.Sleep(10 * time.Second)
		require.Equal(t, Up, w.Active()[0].Health)
		require.Regexp(t, `^dropped 1 native histograms.*histogram-too-large.* the limit is 1 .*"wait"`, w.Active()[0].LastError)

		maxBuckets.Store(2)
		time.Sleep(10 * time.Second)
		require.Empty(t, w.Active()[0].LastError)
		w.stop()
	})
}
