package otlp

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// Path is where OTLP over HTTP is served.
	Path = "/otlp/v1/metrics"
	// exportMethod is the only method of the gRPC service.
	exportMethod = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
	// prefixBytes is the size of a message's prefix: the compression flag and the length.
	prefixBytes = 5
	// maxStatusBytes limits the text of an error. It is sent twice, escaped, and clients accept 8 KiB of metadata.
	maxStatusBytes = 1 << 10
)

// The status codes of gRPC.
const (
	codeOK                 = 0
	codeInvalidArgument    = 3
	codePermissionDenied   = 7
	codeResourceExhausted  = 8
	codeFailedPrecondition = 9
	codeUnimplemented      = 12
	codeUnavailable        = 14
	codeUnauthenticated    = 16
)

// grpcCode returns the code for a status of HTTP. Clients always retry codeUnavailable, but codeResourceExhausted only if they
// understand its details, so that is used for what is too large.
func grpcCode(status int) int {
	switch status {
	case http.StatusOK:
		return codeOK
	case http.StatusUnauthorized:
		return codeUnauthenticated
	case http.StatusForbidden:
		return codePermissionDenied
	case http.StatusNotFound, http.StatusUnsupportedMediaType:
		return codeUnimplemented
	case http.StatusConflict:
		return codeFailedPrecondition
	case http.StatusRequestEntityTooLarge:
		return codeResourceExhausted
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return codeUnavailable
	}
	if status >= http.StatusInternalServerError {
		return codeUnavailable
	}
	return codeInvalidArgument
}

// GRPC serves OTLP over gRPC. It turns each call into a request for Path on next, so users, limits and errors are those of HTTP.
func GRPC(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		media, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
		if r.ProtoMajor != 2 || r.Method != http.MethodPost || media != "application/grpc" && media != "application/grpc+proto" {
			http.Error(w, "this port serves OTLP over gRPC; send OTLP over HTTP to "+Path+" on the node's main port", http.StatusUnsupportedMediaType)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Accept-Encoding", "gzip,zstd,snappy")
		// Some clients expect only gRPC's own headers, and others stop reading at this length, before the status in the trailer.
		w.Header()["Content-Length"] = nil
		if r.URL.Path != exportMethod {
			failCall(w, codeUnimplemented, fmt.Sprintf("Barograph receives only metrics, not %q", ingest.Clip(r.URL.Path)), 0)
			return
		}
		var prefix [prefixBytes]byte
		if _, err := io.ReadFull(r.Body, prefix[:]); err != nil || prefix[0] > 1 {
			failCall(w, codeInvalidArgument, "the call has no gRPC message", 0)
			return
		}

		// With the client's deadline, later stages can answer while it is still waiting.
		ctx := r.Context()
		if timeout, ok := parseTimeout(r.Header.Get("Grpc-Timeout")); ok {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, began.Add(timeout))
			defer cancel()
		}

		inner := r.Clone(ctx)
		inner.URL.Path, inner.URL.RawPath = Path, ""
		inner.ContentLength = int64(binary.BigEndian.Uint32(prefix[1:]))
		inner.Body = &callBody{r.Body, inner.ContentLength}
		inner.Header.Set("Content-Type", string(protobufFormat))
		if inner.Header.Del("Content-Encoding"); prefix[0] == 1 {
			inner.Header.Set("Content-Encoding", r.Header.Get("Grpc-Encoding"))
		}
		res := &recorded{ResponseWriter: w, header: http.Header{}, status: http.StatusOK}
		next.ServeHTTP(res, inner)
		res.send(w)
	})
}

// timeoutUnits are the units of the header grpc-timeout.
var timeoutUnits = map[byte]time.Duration{
	'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
}

// parseTimeout parses the header grpc-timeout, which has a number and a unit. It returns false if the header is missing or invalid,
// or too long for a Duration.
func parseTimeout(header string) (time.Duration, bool) {
	if header == "" {
		return 0, false
	}
	unit, known := timeoutUnits[header[len(header)-1]]
	n, err := strconv.ParseUint(header[:len(header)-1], 10, 32)
	if !known || err != nil || time.Duration(n) > math.MaxInt64/unit {
		return 0, false
	}
	return time.Duration(n) * unit, true
}

// callBody is the message of a call, as the body of a request.
type callBody struct {
	io.ReadCloser
	left int64
}

// Read reads.
func (m *callBody) Read(p []byte) (int, error) {
	if m.left == 0 {
		return 0, io.EOF
	}
	n, err := m.ReadCloser.Read(p[:min(int64(len(p)), m.left)])
	if m.left -= int64(n); err == io.EOF && m.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Close waits for the end of the call's stream. Responding before it would reset the stream, which some clients take for an error.
func (m *callBody) Close() error {
	_, _ = m.ReadCloser.Read(make([]byte, 1)) // The message is complete even if that fails.
	return nil
}

// recorded keeps the response to a request over HTTP.
type recorded struct {
	http.ResponseWriter
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *recorded) Header() http.Header         { return r.header }
func (r *recorded) WriteHeader(status int)      { r.status = status }
func (r *recorded) Write(p []byte) (int, error) { return r.body.Write(p) }

// Unwrap lets handlers set the deadlines of the call.
func (r *recorded) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// send sends the response as that of a call.
func (r *recorded) send(w http.ResponseWriter) {
	code, body := grpcCode(r.status), r.body.Bytes()
	if code == codeOK {
		w.Header().Set("Trailer", "Grpc-Status")
		_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)) // The sender may be gone.
		w.Header().Set("Grpc-Status", "0")
		return
	}
	text := strings.TrimSpace(string(body))
	if r.header.Get("Content-Type") == string(protobufFormat) { // A google.rpc.Status.
		for i := 0; i < len(body); {
			f, end, err := protobuf.Next(body, i)
			if i = end; err != nil {
				break
			}
			if f.Num == 2 {
				text = string(f.B)
			}
		}
	}
	seconds, _ := strconv.Atoi(r.header.Get("Retry-After")) // Without it, the client chooses the delay.
	failCall(w, code, text, time.Duration(seconds)*time.Second)
}

// failCall ends a call with an error, in a response that has only headers.
func failCall(w http.ResponseWriter, code int, text string, retryAfter time.Duration) {
	text = strings.ToValidUTF8(excerpt.Head(text, maxStatusBytes, ""), "")
	var escaped strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '%' {
			fmt.Fprintf(&escaped, "%%%02X", c)
		} else {
			escaped.WriteByte(c)
		}
	}
	h := w.Header()
	h.Set("Grpc-Status", strconv.Itoa(code))
	h.Set("Grpc-Message", escaped.String())
	if code == codeUnavailable && retryAfter > 0 {
		nested := func(b []byte, field protowire.Number, value []byte) []byte {
			return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
		}
		delay := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(retryAfter.Seconds()))
		detail := nested(nested(nil, 1, []byte("type.googleapis.com/google.rpc.RetryInfo")), 2, nested(nil, 1, delay))
		h.Set("Grpc-Status-Details-Bin", base64.RawStdEncoding.EncodeToString(nested(appendStatus(nil, code, text), 3, detail)))
	}
	w.WriteHeader(http.StatusOK)
}
