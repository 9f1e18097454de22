package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/api"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/querier/explain"
)

// explainedClient requests explanations or plans, which the client of Prometheus' API does not support, and keeps the
// last one.
type explainedClient struct {
	api.Client
	ask         string // the parameter explain
	explanation *explain.Explanation
	plan        *explain.Plan
}

// Do sends a request.
func (c *explainedClient) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	params := req.URL.Query()
	params.Set("explain", c.ask)
	req.URL.RawQuery = params.Encode()
	resp, body, err := c.Client.Do(ctx, req)
	if err != nil {
		return resp, body, err
	}
	var answer struct {
		Data struct {
			Explain *explain.Explanation
			Plan    *explain.Plan
		}
	}
	if err := json.Unmarshal(body, &answer); err == nil { // The caller reports errors in the rest of the answer.
		c.explanation, c.plan = answer.Data.Explain, answer.Data.Plan
	}
	return resp, body, nil
}

// printPlan prints how the query would run.
func (c *explainedClient) printPlan(s cli.Streams, format string) error {
	if c.plan == nil {
		return errors.New("query: the server does not plan queries without running them")
	}
	if format == "json" {
		return cli.PrintJSON(s.Out, c.plan)
	}
	_, err := fmt.Fprint(s.Out, c.plan)
	return err
}

// print prints an answer with its explanation. In JSON they are one document. Otherwise they are separate, so that the
// table or the CSV stays valid.
func (c *explainedClient) print(s cli.Streams, v model.Value, format string) error {
	if c.explanation == nil {
		return errors.New("query: the server does not explain its answers")
	}
	if format == "json" {
		return cli.PrintJSON(s.Out, queryResponse{ResultType: v.Type().String(), Result: v, Explain: c.explanation})
	}
	if err := printValue(s.Out, v, format); err != nil {
		return err
	}
	to := s.Out
	if format == cli.CSVFormat || format == cli.RawCSVFormat {
		to = s.Err
	}
	_, err := fmt.Fprintf(to, "\n%s", c.explanation)
	return err
}
