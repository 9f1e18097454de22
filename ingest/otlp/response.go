package otlp

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest"
)

// response is the result of a request: an ExportMetricsServiceResponse with status 200, otherwise a google.rpc.Status.
type response struct {
	status   int
	rejected int    // number of data points
	text     string // reasons and warnings
}

// response returns the response for a batch. If something was rejected temporarily, the whole request gets an error, so that
// the sender retries all of it, which does no harm.
func (d *decoder) response(res *ingest.Result) response {
	a := response{status: res.Rejections.Status()}
	if a.status != 0 {
		a.rejected, a.text = d.rejectedPoints(), res.Rejections.String()
	}
	// In the protocol it is a partial success only if something was accepted.
	if a.status == 0 || a.status == http.StatusBadRequest && (a.rejected < d.points || d.points == 0) {
		a.status = http.StatusOK
	}
	for _, w := range []string{d.collisionWarning(), d.warnings.String()} {
		if w != "" {
			a.text = strings.TrimPrefix(a.text+"\n"+w, "\n")
		}
	}
	return a
}

// codes maps HTTP statuses to gRPC codes.
var codes = map[int]int{
	http.StatusTooManyRequests: codeResourceExhausted, http.StatusServiceUnavailable: codeUnavailable,
}

func (a *response) code() int {
	if c, ok := codes[a.status]; ok {
		return c
	}
	return codeInvalidArgument
}

// appendStatus appends a google.rpc.Status.
func appendStatus(b []byte, code int, text string) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, 1, protowire.VarintType), uint64(code))
	return protowire.AppendString(protowire.AppendTag(b, 2, protowire.BytesType), text)
}

// encode encodes the response. Without a text there is no partial success, and the message is empty.
func (f format) encode(a response) []byte {
	if f == jsonFormat {
		return a.json()
	}
	if a.status != http.StatusOK {
		return appendStatus(nil, a.code(), a.text)
	}
	if a.text == "" {
		return nil
	}
	var partial []byte // rejected_data_points, error_message
	if a.rejected > 0 {
		partial = protowire.AppendVarint(protowire.AppendTag(partial, 1, protowire.VarintType), uint64(a.rejected))
	}
	partial = protowire.AppendString(protowire.AppendTag(partial, 2, protowire.BytesType), a.text)
	return protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), partial)
}

func (a *response) json() []byte {
	var v any = struct{}{}
	type partial struct {
		Rejected string `json:"rejectedDataPoints,omitempty"` // Protobuf's JSON format writes 64-bit numbers as strings.
		Text     string `json:"errorMessage"`
	}
	switch {
	case a.status != http.StatusOK:
		v = struct {
			Code    int    `json:"code"`
			Message string `json:"message"`
		}{a.code(), a.text}
	case a.text != "":
		p := partial{Text: a.text}
		if a.rejected > 0 {
			p.Rejected = strconv.Itoa(a.rejected)
		}
		v = struct {
			Partial partial `json:"partialSuccess"`
		}{p}
	}
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // Numbers and strings always marshal.
	}
	return b
}
