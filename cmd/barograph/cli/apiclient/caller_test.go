package apiclient

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const lostHeader = `{"complete":false,"missing":[{"cause":"lost"}]}`

// busyOnce asks for a delay of seven seconds, and then responds with a coverage. It appends the body of each request to bodies.
func busyOnce(covered string, bodies *[]string) fakeServer {
	return func(req *http.Request) (*http.Response, error) {
		var body []byte
		if req.Body != nil {
			body, _ = io.ReadAll(req.Body)
		}
		*bodies = append(*bodies, string(body))

		if len(*bodies) == 1 {
			return &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{"Retry-After": {"7"}}, Body: http.NoBody}, nil
		}
		text := strings.NewReader(`{"status":"success","data":["a"]}`)
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{coverage.Header: {covered}}, Body: io.NopCloser(text)}, nil
	}
}

func TestOnlySafeRequestsAreRetried(t *testing.T) {
	for name, c := range map[string]struct {
		request Request
		bodies  []string
		status  int
	}{
		"read":             {Request{}, []string{"", ""}, http.StatusOK},
		"change":           {Request{Method: http.MethodPost, Body: strings.NewReader("x")}, []string{"x"}, http.StatusServiceUnavailable},
		"idempotent write": {Request{Method: http.MethodPost, Body: strings.NewReader("x"), Idempotent: true}, []string{"x", "x"}, http.StatusOK},
		"stream": {
			Request{Method: http.MethodPost, Body: io.MultiReader(strings.NewReader("x")), Idempotent: true}, []string{"x"}, http.StatusServiceUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var bodies []string
			bubble.Test(t, func(t *testing.T) {
				caller := busyOnce("", &bodies).client(t).Caller(coverage.Command, httpretry.Budget{Attempts: 3})
				resp, err := caller.Do(t.Context(), c.request, Limits{})
				require.NoError(t, err)
				require.Equal(t, c.status, resp.StatusCode)
			})
			require.Equal(t, c.bodies, bodies)
		})
	}
}

func TestCallerWaitsAndChecksTheCoverage(t *testing.T) {
	for name, read := range map[string]func(*testing.T, Caller) error{
		"request": func(t *testing.T, c Caller) error {
			_, err := c.Do(t.Context(), Request{}, Limits{})
			return err
		},
		"library": func(t *testing.T, c Caller) error {
			_, err := c.Query(t.Context(), func(queries v1.API) (v1.Warnings, error) {
				_, warnings, _, err := queries.LabelValues(t.Context(), "job", nil, time.Time{}, time.Time{})
				return warnings, err
			})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				with := func(policy coverage.Policy) Caller {
					return busyOnce(lostHeader, new([]string)).client(t).Caller(policy, httpretry.Budget{Attempts: 3})
				}

				start := time.Now()
				require.NoError(t, read(t, with(coverage.AllowMissing)))
				require.Equal(t, 7*time.Second, time.Since(start))

				err := read(t, with(coverage.Command))
				require.ErrorAs(t, err, new(*coverage.Error))
				require.ErrorContains(t, err, "add --allow-missing")
				require.False(t, httpretry.Temporary(err))
			})
		})
	}
}
