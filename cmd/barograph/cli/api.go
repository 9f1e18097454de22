package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	apiPrefix = "/api/v1/"
	// maxResponseBytes is how much of a response with a status or a report is read.
	maxResponseBytes = 16 << 20
)

// API calls the endpoints of a node that take a form, and respond with a status or a report. It does not retry.
type API struct {
	*Target
	// NoTimeout is set for requests that take as long as the work that they start.
	NoTimeout bool

	warnings []string // of the last successful response
}

// Do sends a request, and decodes the response's data unless data is nil. The path may omit /api/v1/.
func (a *API) Do(ctx context.Context, method, path string, form url.Values, data any) error {
	client, err := a.Client()
	if err != nil {
		return err
	}
	limits := apiclient.Limits{MaxBytes: maxResponseBytes}
	if a.NoTimeout {
		limits.Timeout = apiclient.NoTimeout
	}

	// The commands print the warnings of a partial report.
	request := apiclient.Form(method, apiPrefix+strings.TrimPrefix(path, apiPrefix), form)
	resp, err := client.Caller(coverage.PartialQuery, httpretry.Once()).Do(ctx, request, limits)
	if err != nil {
		return err
	}

	answer, err := apiclient.Decode[json.RawMessage](resp.Body)
	switch {
	case err != nil && resp.StatusCode == http.StatusNotFound && isBarograph(ctx, client):
		return &StandaloneError{client.URL.String()}
	case err != nil && apiclient.Denied(resp.StatusCode):
		return httpretry.WithStatus(fmt.Errorf("%s answered %s: %s", client.URL, resp.Status, resp.Body), resp.StatusCode, resp.Header)
	case err != nil:
		return fmt.Errorf("%s answered %s: %.200q", client.URL, resp.Status, resp.Body)
	case answer.Status != envelope.StatusSuccess:
		return errors.New(answer.Error)
	}

	a.warnings = answer.Warnings
	if data == nil {
		return nil
	}
	return json.Unmarshal(answer.Data, data)
}

// PrintWarnings prints the warnings of the last successful response.
func (a *API) PrintWarnings(s Streams) {
	for _, w := range a.warnings {
		fmt.Fprintf(s.Err, "warning: %s\n", Escape(w))
	}
}

// StandaloneError means that a node has no cluster.
type StandaloneError struct{ url string }

// Error names the node, and the reason.
func (e *StandaloneError) Error() string {
	return fmt.Sprintf("the node at %s is not in a cluster: it was started without --cluster.name", e.url)
}

// isBarograph reports whether a Barograph node responds to a client.
func isBarograph(ctx context.Context, client *apiclient.Client) bool {
	resp, err := client.Caller(apiclient.NoSamples, httpretry.Once()).Do(ctx, apiclient.Request{Path: "/-/healthy"}, apiclient.Limits{MaxBytes: 100})
	return err == nil && resp.StatusCode == http.StatusOK && strings.HasPrefix(string(resp.Body), "Barograph")
}

// emptyReport is the data of a response of /api/v1/status/empty.
type emptyReport struct {
	Selectors []struct {
		Text            string
		Nearest, Values []string
	}
}

// EmptyReasons asks the server why a query returns nothing.
func EmptyReasons(ctx context.Context, client *apiclient.Client, expr string, when v1.Range) (texts []string) {
	form := url.Values{"query": {expr}, "start": {when.Start.UTC().Format(time.RFC3339Nano)}, "end": {when.End.UTC().Format(time.RFC3339Nano)}}
	if when.Step > 0 {
		form.Set("step", fmt.Sprint(when.Step.Seconds()))
	}
	request := apiclient.Form(http.MethodPost, "/api/v1/status/empty", form)
	caller := client.Caller(coverage.PartialQuery, httpretry.Once())
	resp, err := caller.Do(ctx, request, apiclient.Limits{Timeout: apiclient.NoTimeout, MaxBytes: maxResponseBytes})
	if err != nil {
		return nil
	}
	answer, err := apiclient.Decode[emptyReport](resp.Body)
	if err != nil {
		return nil
	}

	for _, r := range answer.Data.Selectors {
		text := r.Text
		if len(r.Nearest) > 0 {
			text += " Similar names: " + strings.Join(r.Nearest, ", ") + "."
		}
		if len(r.Values) > 0 {
			text += " Its values: " + strings.Join(r.Values, ", ") + "."
		}
		texts = append(texts, text)
	}
	return texts
}
