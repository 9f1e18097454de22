package apiclient

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"

	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

// NoSamples is the policy of a request that reads no samples, such as a write. It refuses nothing.
const NoSamples = coverage.PartialQuery

// Caller sends requests within a budget of retries, and refuses the responses that its policy does not accept.
type Caller struct {
	client  *Client
	policy  coverage.Policy
	retries httpretry.Budget
}

// Caller returns a Caller with a policy for incomplete responses, and a budget for each request.
func (c *Client) Caller(policy coverage.Policy, retries httpretry.Budget) Caller {
	return Caller{client: c, policy: policy, retries: retries}
}

// Read is for reads that decode or stream their responses themselves. attempt sends one request, and returns the coverage of its
// response. If the policy refuses that, the error wraps a *coverage.Error.
func (c Caller) Read(ctx context.Context, attempt func() (coverage.Coverage, error)) (covered coverage.Coverage, _ error) {
	err := c.retries.Do(ctx, func() (err error) {
		covered, err = attempt()
		return err
	})
	if err != nil {
		return coverage.Coverage{}, err
	}
	return covered, checkCoverage(c.policy, covered)
}

// Do builds a request, and sends it like Send.
func (c Caller) Do(ctx context.Context, r Request, limits Limits) (*Response, error) {
	req, err := r.Build(ctx, c.client.URL)
	if err != nil {
		return nil, err
	}
	return c.Send(req, limits)
}

// Send is like Client.Send, but retries a request that is safe to repeat, and checks the coverage in the header of a success. It
// returns the last response, and no status is an error.
func (c Caller) Send(req *http.Request, limits Limits) (*Response, error) {
	if !isRepeatable(req) {
		c.retries = httpretry.Once()
	}

	var resp *Response
	isRepeat := false
	_, err := c.Read(req.Context(), func() (_ coverage.Coverage, err error) {
		if isRepeat && req.GetBody != nil {
			req = req.Clone(req.Context())
			if req.Body, err = req.GetBody(); err != nil {
				return coverage.Coverage{}, httpretry.Permanent(err)
			}
		}
		isRepeat = true

		if resp, err = c.client.Send(req, limits); err != nil {
			return coverage.Coverage{}, err
		}
		if !resp.OK() {
			return coverage.Coverage{}, resp.Err()
		}
		return coverage.FromResponse(resp.Header, coverage.Coverage{}, nil)
	})
	if httpretry.Status(err) != 0 {
		return resp, nil
	}
	return resp, err
}

// Query reads through Prometheus' library. query makes one call, and returns the warnings of its response.
func (c Caller) Query(ctx context.Context, query func(v1.API) (v1.Warnings, error)) (coverage.Coverage, error) {
	client, err := api.NewClient(c.client.prometheusConfig())
	if err != nil {
		return coverage.Coverage{}, httpretry.Permanent(err)
	}

	return c.Read(ctx, func() (coverage.Coverage, error) {
		last := &Recorder{Client: client}
		warnings, err := query(v1.NewAPI(prometheusClient{last}))
		switch {
		case err != nil && last.status >= http.StatusMultipleChoices:
			return coverage.Coverage{}, httpretry.WithStatus(err, last.status, last.header)
		case err != nil:
			return coverage.Coverage{}, err
		}

		covered, err := last.Coverage(warnings)
		if err != nil {
			return covered, httpretry.Permanent(err)
		}
		return covered, nil
	})
}
