package otlp

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestGRPC(t *testing.T) {
	call := func(path, body string, next http.HandlerFunc) *http.Response {
		r, w := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)), httptest.NewRecorder()
		r.ProtoMajor, r.Header = 2, http.Header{"Content-Type": {"application/grpc"}, "Grpc-Encoding": {"gzip"}}
		GRPC(next).ServeHTTP(w, r)
		return w.Result()
	}
	echo := func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		_, _ = io.WriteString(w, r.Header.Get("Content-Encoding")+string(body))
	}
	for body, want := range map[string]string{"\x00\x00\x00\x00\x02hi": "\x00\x00\x00\x00\x02hi", "\x01\x00\x00\x00\x02hi": "\x00\x00\x00\x00\x06gziphi"} {
		resp := call(exportMethod, body, echo)
		got, _ := io.ReadAll(resp.Body)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, []string{want, "0"}, []string{string(got), resp.Trailer.Get("Grpc-Status")})
	}
	failed := func(path, body string, next http.HandlerFunc) http.Header {
		resp := call(path, body, next)
		require.NoError(t, resp.Body.Close())
		return resp.Header
	}
	for _, body := range []string{"", "\x02\x00\x00\x00\x00", "\x00\x00\x00\x00\x09short"} {
		require.Equal(t, "3", failed(exportMethod, body, echo).Get("Grpc-Status"))
	}
	require.Equal(t, "12", failed("/opentelemetry.proto.collector.trace.v1.TraceService/Export", "", echo).Get("Grpc-Status"))

	for status, code := range map[int]int{400: 3, 401: 16, 403: 7, 409: 9, 413: 8, 415: 12, 429: 14, 500: 14, 503: 14} {
		h := failed(exportMethod, "\x00\x00\x00\x00\x00", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", string(protobufFormat))
			w.Header().Set("Retry-After", "3")
			w.WriteHeader(status)
			_, _ = w.Write(appendStatus(nil, 0, "100% ä\n"+strings.Repeat("ä", 5000)))
		})
		require.Equal(t, strconv.Itoa(code), h.Get("Grpc-Status"))
		require.True(t, strings.HasPrefix(h.Get("Grpc-Message"), "100%25 %C3%A4%0A"))
		require.Less(t, len(h.Get("Grpc-Message"))+len(h.Get("Grpc-Status-Details-Bin")), 8<<10)
		details, err := base64.RawStdEncoding.DecodeString(h.Get("Grpc-Status-Details-Bin"))
		require.NoError(t, err)
		require.Equal(t, code == codeUnavailable, strings.HasSuffix(string(details), "RetryInfo\x12\x04\x0a\x02\x08\x03"))
	}
}

// emptyCall returns a call with an empty message.
func emptyCall(t *testing.T, url string) *http.Request {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+exportMethod, strings.NewReader("\x00\x00\x00\x00\x00"))
	require.NoError(t, err)
	r.ProtoMajor = 2
	r.Header.Set("Content-Type", "application/grpc")
	return r
}

// A client that finds a Content-Length may stop reading before the trailer.
func TestGRPCSuccessHasNoContentLength(t *testing.T) {
	server := httptest.NewUnstartedServer(GRPC(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	resp, err := server.Client().Do(emptyCall(t, server.URL))
	require.NoError(t, err)
	_, err = io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())

	require.NotContains(t, resp.Header, "Content-Length")
	require.Equal(t, "0", resp.Trailer.Get("Grpc-Status"))
}

func TestGRPCTimeoutBecomesTheDeadline(t *testing.T) {
	const none = time.Duration(-1)
	bubble.Test(t, func(t *testing.T) {
		for header, want := range map[string]time.Duration{
			"2H": 2 * time.Hour, "3M": 3 * time.Minute, "5S": 5 * time.Second, "4950m": 4950 * time.Millisecond,
			"4999871u": 4999871 * time.Microsecond, "7n": 7 * time.Nanosecond,
			"": none, "S": none, "5": none, "5s": none, "-5S": none, "99999999H": none,
		} {
			var got time.Duration
			next := func(_ http.ResponseWriter, r *http.Request) {
				got = none
				if deadline, ok := r.Context().Deadline(); ok {
					got = time.Until(deadline)
				}
			}

			r := emptyCall(t, "")
			r.Header.Set("Grpc-Timeout", header)
			GRPC(http.HandlerFunc(next)).ServeHTTP(httptest.NewRecorder(), r)
			require.Equal(t, want, got, header)
		}
	})
}
