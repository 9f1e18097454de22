package otlp

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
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
