package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

func isEmpty(v model.Value) bool {
	switch v := v.(type) {
	case model.Vector:
		return len(v) == 0
	case model.Matrix:
		return len(v) == 0
	}
	return false
}

// explainEmpty prints why the result is empty. It prints nothing for other servers than Barograph, which can't tell.
func (q *queryParams) explainEmpty(ctx context.Context, s streams, client *apiclient.Client, when v1.Range) {
	for _, text := range emptyReasons(ctx, client, q.expr, when) {
		fmt.Fprintf(s.err, "barograph: note: %s\n", escape(text))
	}
}

// emptyReport is the data of a response of /api/v1/status/empty.
type emptyReport struct {
	Selectors []struct {
		Text            string
		Nearest, Values []string
	}
}

// emptyReasons asks the server why a query returns nothing.
func emptyReasons(ctx context.Context, client *apiclient.Client, expr string, when v1.Range) (texts []string) {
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
