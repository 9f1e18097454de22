package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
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
func (q *queryParams) explainEmpty(ctx context.Context, s streams, client api.Client, when v1.Range) {
	for _, text := range emptyReasons(ctx, client, q.expr, when) {
		fmt.Fprintf(s.err, "barograph: note: %s\n", escape(text))
	}
}

// emptyReasons asks the server why a query returns nothing.
func emptyReasons(ctx context.Context, client api.Client, expr string, when v1.Range) (texts []string) {
	form := url.Values{"query": {expr}, "start": {when.Start.UTC().Format(time.RFC3339Nano)}, "end": {when.End.UTC().Format(time.RFC3339Nano)}}
	if when.Step > 0 {
		form.Set("step", fmt.Sprint(when.Step.Seconds()))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, client.URL("/api/v1/status/empty", nil).String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	_, body, err := client.Do(ctx, req)
	var answer struct {
		Data struct {
			Selectors []struct {
				Text            string
				Nearest, Values []string
			}
		}
	}
	if err != nil || json.Unmarshal(body, &answer) != nil {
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
