package apiclient

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// Response is a response whose body has been read.
type Response struct {
	// Status is the code with its text, such as "404 Not Found".
	Status     string
	StatusCode int
	Header     http.Header
	Body       []byte
	// Truncated is set if the body was longer than Limits.MaxBytes.
	Truncated bool
}

// OK reports whether the status is 2xx.
func (r *Response) OK() bool { return r.StatusCode/100 == 2 }

// Err returns nil for a success, and otherwise an error with the status and the server's text.
func (r *Response) Err() error {
	if r.OK() {
		return nil
	}
	return httpretry.WithStatus(fmt.Errorf("the server answered %s: %s", r.Status, r.Text()), r.StatusCode, r.Header)
}

// Text returns the body without the white space around it.
func (r *Response) Text() string { return strings.TrimSpace(string(r.Body)) }

// Decode reads a body as the envelope of the API, with data of the type T. An envelope that reports a failure is no error.
func Decode[T any](body []byte) (envelope.Of[T], error) {
	var e envelope.Of[T]
	err := json.Unmarshal(body, &e)
	return e, err
}

// ErrorText returns the reason for a failure as one line: the error in the envelope, or else the whole body.
func ErrorText(body []byte) string {
	// Only this field is decoded, since other servers and proxies give the others different types.
	var failure struct{ Error string }
	if json.Unmarshal(body, &failure) != nil || failure.Error == "" {
		failure.Error = string(body)
	}
	return strings.Join(strings.Fields(failure.Error), " ")
}
