package apiclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/api"

	"github.com/barograph-db/barograph/storage/coverage"
)

// Recorder keeps the last response, of which Prometheus' library returns only a part. It is not safe for concurrent use.
type Recorder struct {
	api.Client
	header http.Header
	body   []byte
}

// Do sends a request.
func (r *Recorder) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	resp, body, err := r.Client.Do(ctx, req)
	r.header, r.body = nil, body
	if resp != nil {
		r.header = resp.Header
	}
	return resp, body, err
}

// Body returns the body of the last response.
func (r *Recorder) Body() []byte { return r.body }

// Coverage returns the coverage of the last response, given its warnings.
func (r *Recorder) Coverage(warnings []string) (coverage.Coverage, error) {
	// Most responses are complete, and need not be parsed again.
	covered, err := coverage.FromResponse(r.header, coverage.Coverage{}, nil)
	if err != nil || covered.Complete() && len(warnings) == 0 {
		return covered, err
	}
	return CoverageOf(r.header, r.body)
}

// CoverageOf returns the coverage of a successful response whose body is the envelope of the API.
func CoverageOf(header http.Header, body []byte) (coverage.Coverage, error) {
	var fields struct {
		Coverage coverage.Coverage
		Warnings []string
	}
	if err := json.Unmarshal(body, &fields); err != nil {
		return coverage.Coverage{}, fmt.Errorf("read the coverage of the response: %w", err)
	}
	return coverage.FromResponse(header, fields.Coverage, fields.Warnings)
}

// CheckCoverage returns an error if a command with the flag --allow-missing must not store a result.
func CheckCoverage(covered coverage.Coverage, allowMissing bool) error {
	policy := coverage.Command
	if allowMissing {
		policy = coverage.AllowMissing
	}
	refusal := policy.Check(covered)
	if refusal == nil {
		return nil
	}

	text := strings.Join(strings.Fields(refusal.Error()), " ")
	if coverage.AllowMissing.Check(covered) == nil {
		text += "; add --allow-missing to use the remaining ones"
	}
	return fmt.Errorf("the server lacks samples: %s", text)
}
