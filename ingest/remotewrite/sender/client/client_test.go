package client

import (
	"context"
	"errors"
	"math"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const samplesWritten = "X-Prometheus-Remote-Write-Samples-Written"

var accept = respond(http.StatusNoContent, "", samplesWritten, "3")

// offsets returns the time from start to each request.
func offsets(r *receiver, start time.Time) (all []time.Duration) {
	for _, req := range r.all() {
		all = append(all, req.at.Sub(start))
	}
	return all
}

func TestRequestHeaders(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "token"), []byte("\uFEFFsecret\n"), 0o600))
	for protocol, want := range map[string][]string{
		"":    {"application/x-protobuf", "0.1.0"},
		useV2: {"application/x-protobuf;proto=io.prometheus.write.v2.Request", "2.0.0"},
	} {
		r := newReceiver(t, accept)
		config := configOf(t, protocol+"url: http://127.0.0.1/write?db=a\nheaders: {x-scope-orgid: team}\nauthorization: {credentials_file: token}", dir)
		c := r.client(t, config, Options{ClusterID: func() string { return "ours" }})
		_, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
		require.NoError(t, err)
		req := r.all()[0]
		require.Equal(t, "POST /write?db=a", req.Method+" "+req.RequestURI)
		for name, value := range map[string]string{
			"Content-Type": want[0], versionHeader: want[1], "Content-Encoding": "snappy", "X-Scope-OrgID": "team",
			"Authorization": "Bearer secret", remotewrite.ClusterHeader: "ours", "Retry-Attempt": "",
		} {
			require.Equal(t, value, req.Header.Get(name), name)
		}
		require.Contains(t, req.UserAgent(), "Barograph/")
	}
}

func TestResponses(t *testing.T) {
	retried := Result{Written: 3, Repeated: true}
	for name, c := range map[string]struct {
		keys      string
		response  http.HandlerFunc
		want      Result
		rejection string
	}{
		"200":                    {"", respond(200, "ok"), Result{Written: 3}, ""},
		"1.0 ignores counts":     {"", respond(204, "", samplesWritten, "0"), Result{Written: 3}, ""},
		"400":                    {"", respond(400, "out of order\n", samplesWritten, "0"), Result{Atomic: true, Conflict: true}, "400 Bad Request: out of order"},
		"400 with an ID":         {"", respond(400, "err-sample-duplicate-timestamp"), Result{Atomic: true, Conflict: true}, "400"},
		"409 for the age":        {"", respond(409, "add 2 samples: out of bounds"), Result{Atomic: true}, "409"},
		"409":                    {"", respond(409, ""), Result{Atomic: true, Conflict: true}, "409 Conflict"},
		"401":                    {"", respond(401, ""), Result{Written: 3}, ""},
		"404":                    {"", respond(404, ""), Result{Written: 3}, ""},
		"408":                    {"", respond(408, ""), retried, ""},
		"413":                    {"", respond(413, ""), Result{}, "413"},
		"429":                    {"", respond(429, ""), retried, ""},
		"429 not retried":        {"queue_config: {retry_on_http_429: false}", respond(429, ""), Result{}, "429"},
		"500":                    {"", respond(500, ""), retried, ""},
		"connection lost":        {"", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, retried, ""},
		"timeout":                {"", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, retried, ""},
		"302":                    {"", respond(302, "", "Location", "/login"), retried, ""},
		"307":                    {"", respond(307, "", "Location", "/other"), Result{Written: 3}, ""},
		"307 not followed":       {"follow_redirects: false", respond(307, "", "Location", "/other"), retried, ""},
		"2.0":                    {useV2, respond(204, "", samplesWritten, "2", "X-Prometheus-Remote-Write-Histograms-Written", "1"), Result{Written: 3}, ""},
		"2.0 without counts":     {useV2, respond(204, ""), Result{}, "does not understand remote write 2.0"},
		"2.0 with invalid count": {useV2, respond(204, "", samplesWritten, "-3"), Result{}, "does not understand remote write 2.0"},
		"2.0 in part":            {useV2, respond(204, "", samplesWritten, "1"), Result{Written: 1}, "only 1 of 3"},
		"2.0 and 400":            {useV2, respond(400, "", samplesWritten, "2"), Result{Written: 2}, "400"},
		"2.0 and plain 400":      {useV2, respond(400, ""), Result{Atomic: true}, "400"},
		"2.0 and 202":            {useV2, respond(202, ""), Result{Written: 3}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newReceiver(t, c.response, accept)
				client := r.client(t, configOf(t, c.keys, ""), Options{})
				got, err := client.Send(t.Context(), slices.Values(threeSamples(client)))
				require.NoError(t, err)
				if c.rejection != "" {
					require.ErrorContains(t, got.Rejection, c.rejection)
					require.Len(t, r.all(), 1)
					got.Rejection = nil
				}
				require.Equal(t, c.want, got)
				for _, req := range r.all() {
					require.Len(t, decode(t, client.config, req.body), 3)
				}
			})
		})
	}
}

// A receiver that does not understand the protocol gets a request each minute, and loses nothing.
func TestUnsupportedProtocol(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, start := newReceiver(t, respond(415, "")), time.Now()
		c := r.client(t, configOf(t, useV2, ""), Options{})
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()

		res, err := c.Send(ctx, slices.Values(threeSamples(c)))
		require.Zero(t, res)
		require.ErrorContains(t, err, "set protobuf_message to prometheus.WriteRequest")
		require.Equal(t, []time.Duration{0, time.Minute, 2 * time.Minute}, offsets(r, start))
	})
}

func TestBackoff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newReceiver(t, respond(503, "busy \x1b[2J\xff\n"+strings.Repeat("x", 1<<20)))
		var attempts []Attempt
		c := r.client(t, configOf(t, "queue_config: {min_backoff: 1s, max_backoff: 3s}", ""), Options{
			OnAttempt: func(a Attempt) { attempts = append(attempts, a) },
		})
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		res, err := c.Send(ctx, slices.Values(threeSamples(c)))
		require.Equal(t, Result{Repeated: true}, res)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "503 Service Unavailable: busy  [2J\uFFFD xxx")
		require.Less(t, len(err.Error()), 2*maxErrorBytes)
		require.Equal(t, []time.Duration{0, time.Second, 3 * time.Second, 6 * time.Second, 9 * time.Second}, offsets(r, start))
		for i, req := range r.all() {
			require.Equal(t, []string{"", "1", "2", "3", "4"}[i], req.Header.Get("Retry-Attempt"))
			require.Error(t, attempts[i].Err)
			require.Equal(t, Attempt{Samples: 3, Bytes: len(req.body), Retry: i > 0, Err: attempts[i].Err}, attempts[i])
		}
	})
}

func TestBackoffContinuesInLaterCalls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fail := respond(503, "")
		r := newReceiver(t, fail, fail, fail, accept, fail, accept)
		c := r.client(t, configOf(t, "queue_config: {min_backoff: 1s, max_backoff: 1m}", ""), Options{})
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := c.Send(ctx, slices.Values(threeSamples(c)))
		require.Error(t, err)
		for range 2 {
			_, err = c.Send(t.Context(), slices.Values(threeSamples(c)))
			require.NoError(t, err)
		}
		const s = time.Second
		require.Equal(t, []time.Duration{0, s, 3 * s, 7 * s, 7 * s, 8 * s}, offsets(r, start), "a success resets the backoff")
	})
}

func TestUnreachableReceiver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, err := New(configOf(t, "url: http://user:hunter2@127.0.0.1/write?token=hunter2", ""), Options{
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("connection refused") },
		})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		res, err := c.Send(ctx, slices.Values(threeSamples(c)))
		require.Equal(t, Result{}, res, "nothing can have been applied")
		require.EqualError(t, err, "connection refused (context deadline exceeded)")
	})
}

func TestRetryAfterDelaysLaterCalls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newReceiver(t, respond(503, "overloaded", "Retry-After", "60"), accept)
		c := r.client(t, configOf(t, "", ""), Options{})
		start := time.Now()
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			_, err := c.Send(ctx, slices.Values(threeSamples(c)))
			cancel()
			require.ErrorContains(t, err, "overloaded")
		}
		var wg sync.WaitGroup
		errs := make([]error, 2)
		wg.Go(func() { _, errs[0] = c.Send(t.Context(), slices.Values(threeSamples(c))) })
		wg.Go(func() { errs[1] = c.SendMetadata(t.Context(), []frame.Metadata{{Metric: "up"}}) })
		wg.Wait()
		require.NoError(t, errors.Join(errs...))
		require.Equal(t, []time.Duration{0, time.Minute, time.Minute}, offsets(r, start))
	})
}

func TestRetryAfterHeader(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"": 0, "soon": 0, "-5": 0, "7": 7 * time.Second, "86400": maxRetryAfter, "99999999999999999999999": maxRetryAfter,
		now.Add(time.Minute).Format(http.TimeFormat):   time.Minute,
		now.Add(-time.Minute).Format(http.TimeFormat):  0,
		now.Add(math.MaxInt64).Format(http.TimeFormat): maxRetryAfter,
	} {
		require.Equal(t, want, retryAfter(header, now), header)
	}
}

func TestSendMetadata(t *testing.T) {
	families := []frame.Metadata{{Metric: "a", Type: "counter", Help: strings.Repeat("h", 200), Unit: "bytes"}, {Metric: "b", Type: "new"}, {Metric: "c"}}
	const two = "metadata_config: {max_samples_per_send: 2}"
	r := newReceiver(t, respond(400, ""), accept)
	require.ErrorContains(t, r.client(t, configOf(t, two, ""), Options{}).SendMetadata(t.Context(), families), "400")
	require.Len(t, r.all(), 2)
	require.Equal(t, []prompb.MetricMetadata{
		{Type: prompb.MetricMetadata_COUNTER, MetricFamilyName: "a", Help: families[0].Help, Unit: "bytes"}, {MetricFamilyName: "b"},
	}, decodeV1(t, r.all()[0].body).Metadata)

	r = newReceiver(t, respond(503, ""))
	require.ErrorContains(t, r.client(t, configOf(t, two, ""), Options{}).SendMetadata(t.Context(), families), "503")
	for _, keys := range []string{useV2, "metadata_config: {send: false}"} {
		require.NoError(t, r.client(t, configOf(t, keys, ""), Options{}).SendMetadata(t.Context(), families))
	}
	require.Len(t, r.all(), 1)
}

func TestOwnCluster(t *testing.T) {
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(t, err)
	id := func() string { return "ours" }
	h := remotewrite.New(nil, intake.New(limits, nil))
	h.ClusterID = id
	for _, keys := range []string{"", useV2} {
		r := newReceiver(t, h.ServeHTTP)
		c := r.client(t, configOf(t, keys, ""), Options{ClusterID: id})
		_, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
		require.ErrorIs(t, err, ErrOwnCluster)
		require.Len(t, r.all(), 1)
	}

	// Other responses may quote the ID of the error, for example in a label.
	r := newReceiver(t, respond(400, `bad series {id="err-barograph-own-cluster"}`))
	c := r.client(t, configOf(t, "", ""), Options{ClusterID: id})
	res, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
	require.NoError(t, err)
	require.True(t, res.Atomic)
}

func TestSamplesWaitForCredentials(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		config, setups := configOf(t, "", ""), 0
		config.signer = func(_ context.Context, next http.RoundTripper) (http.RoundTripper, error) {
			if setups++; setups < 3 {
				return nil, errors.New("the token service is down")
			}
			return next, nil
		}
		r := newReceiver(t, accept)
		c := r.client(t, config, Options{})
		require.Zero(t, setups)
		for range 2 {
			res, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
			require.NoError(t, err)
			require.Equal(t, Result{Written: 3}, res)
		}
		require.Equal(t, 3, setups)
	})
}

func TestDialRandomAddress(t *testing.T) {
	dialed := map[string]bool{}
	dial := dialRandomAddress(func(_ context.Context, host string) ([]string, error) {
		if host != "central" {
			return nil, errors.New("no such host")
		}
		return []string{"127.0.0.2", "::1"}, nil
	}, func(_ context.Context, _, address string) (net.Conn, error) {
		dialed[address] = true
		return nil, net.ErrClosed
	})
	for range 100 {
		_, _ = dial(t.Context(), "tcp", "central:80")
	}
	_, _ = dial(t.Context(), "tcp", "other:80")
	require.Equal(t, map[string]bool{"127.0.0.2:80": true, "[::1]:80": true, "other:80": true}, dialed)
}

func TestHeadersStayWithTheirHost(t *testing.T) {
	const keys = "url: http://first/write\nheaders: {X-Plain: a}\nhttp_headers: {X-Secret: {secrets: [b]}}\nauthorization: {credentials: c}"
	redirectTo := func(url string) http.HandlerFunc { return respond(http.StatusTemporaryRedirect, "", "Location", url) }
	r := newReceiver(t, redirectTo("http://first:81/moved"), redirectTo("http://other/write"), redirectTo("http://first/admin"), accept)
	c := r.client(t, configOf(t, keys, ""), Options{})
	_, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
	require.NoError(t, err)

	var sent []string
	for _, req := range r.all() {
		require.Equal(t, "snappy", req.Header.Get("Content-Encoding"))
		sent = append(sent, req.Header.Get("X-Plain")+req.Header.Get("X-Secret")+req.Header.Get("Authorization"))
	}
	require.Equal(t, []string{"abBearer c", "abBearer c", "", ""}, sent)
}

func TestErrorsHaveNoSecrets(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "token"), []byte("from-a-file"), 0o600))
	const keys = "url: http://first/write?db=a&key=0123abcd\nheaders: {X-Key: sesame, X-Scope-OrgID: payments}\nauthorization: {credentials_file: token}"
	for body, want := range map[string]string{
		"Cannot POST /write?key=1":                                         "Cannot POST /write?key=<secret>",
		"unknown key 0123abcd":                                             "unknown key <secret>",
		"payments has neither sesame nor from-a-file":                      "payments has neither <secret> nor <secret>",
		strings.Repeat(".", maxErrorBytes-len("<secret>")) + "from-a-file": ".<secret>",
	} {
		c := newReceiver(t, respond(http.StatusBadRequest, body)).client(t, configOf(t, keys, dir), Options{})
		result, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
		require.NoError(t, err)
		require.ErrorContains(t, result.Rejection, want)
	}
}
