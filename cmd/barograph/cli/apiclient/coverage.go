package apiclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/api"

	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Recorder keeps the last response, of which Prometheus' library returns only a part. It is not safe for concurrent use.
type Recorder struct {
	api.Client
	status int
	header http.Header
	body   []byte
}

// Do sends a request.
func (r *Recorder) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	resp, body, err := r.Client.Do(ctx, req)
	r.status, r.header, r.body = 0, nil, body
	if resp != nil {
		r.status, r.header = resp.StatusCode, resp.Header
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

// CoverageOfStream returns the coverage of a successful response that has been read to its end. A trailer replaces the header.
func CoverageOfStream(resp *http.Response) (coverage.Coverage, error) {
	if resp.Trailer.Get(coverage.Header) != "" {
		return coverage.FromResponse(resp.Trailer, coverage.Coverage{}, nil)
	}
	return coverage.FromResponse(resp.Header, coverage.Coverage{}, nil)
}

// CommandPolicy returns the policy of a command with the flag --allow-missing.
func CommandPolicy(allowMissing bool) coverage.Policy {
	if allowMissing {
		return coverage.AllowMissing
	}
	return coverage.Command
}

// CheckCoverage returns an error if a command with the flag --allow-missing must not store a result.
func CheckCoverage(covered coverage.Coverage, allowMissing bool) error {
	return checkCoverage(CommandPolicy(allowMissing), covered)
}

func checkCoverage(policy coverage.Policy, covered coverage.Coverage) error {
	refusal := policy.Check(covered)
	if refusal == nil {
		return nil
	}
	return httpretry.Permanent(incompleteError{refusal: refusal, isAllowable: coverage.AllowMissing.Check(covered) == nil})
}

// incompleteError words a *coverage.Error for the user of a command.
type incompleteError struct {
	refusal     error
	isAllowable bool
}

func (e incompleteError) Unwrap() error { return e.refusal }

func (e incompleteError) Error() string {
	text := "the server lacks samples: " + strings.Join(strings.Fields(e.refusal.Error()), " ")
	if e.isAllowable {
		text += "; add --allow-missing to use the remaining ones"
	}
	return text
}
