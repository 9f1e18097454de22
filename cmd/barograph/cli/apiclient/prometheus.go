package apiclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// maxDetailBytes is how much is shown of a response that is not JSON, such as a proxy's error page.
const maxDetailBytes = 500

// Prometheus returns a client for Prometheus' library of the query API, which decodes results itself. Only the context limits its
// requests.
func (c *Client) Prometheus() (api.Client, error) {
	client, err := api.NewClient(c.prometheusConfig())
	if err != nil {
		return nil, err
	}
	return prometheusClient{client}, nil
}

func (c *Client) prometheusConfig() api.Config {
	return api.Config{Address: c.URL.String(), RoundTripper: c.HTTP.Transport}
}

// prometheusClient stops Prometheus' library from repeating a POST as a GET after a 403, which it does because some proxies forbid
// POST. That is pointless if the node has refused the user.
type prometheusClient struct{ api.Client }

// Do sends a request.
func (c prometheusClient) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	resp, body, err := c.Client.Do(ctx, req)
	if err == nil && resp.StatusCode == http.StatusForbidden && bytes.HasSuffix(body, []byte(otherUserRemedy)) {
		return nil, nil, &v1.Error{Type: v1.ErrClient, Msg: "client error: 403", Detail: string(body)}
	}
	return resp, body, err
}

// WithDetail adds the server's own text to an error of Prometheus' library, which omits it for most statuses.
func WithDetail(err error) error {
	refused, ok := errors.AsType[*v1.Error](err)
	if !ok {
		return err
	}
	text := strings.TrimSpace(refused.Detail)
	if text == "" {
		return fmt.Errorf("%s: %s", refused.Type, refused.Msg)
	}

	var failure struct{ ErrorType, Error string }
	if json.Unmarshal([]byte(text), &failure) == nil && failure.Error != "" {
		return fmt.Errorf("%s: %s", failure.ErrorType, failure.Error)
	}
	return fmt.Errorf("%s: %s", refused.Msg, excerpt.Head(text, maxDetailBytes, "..."))
}
