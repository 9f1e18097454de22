package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

// queryParams has the parameters that all query commands share.
type queryParams struct {
	target  cli.Target
	expr    string
	format  string
	explain bool
	plan    bool
	partial bool
	timeout time.Duration
}

func (q *queryParams) register(clause *kingpin.CmdClause) {
	q.target.Register(clause)
	clause.Flag("format", "Output format: table, json, csv for spreadsheets, or csv-raw with the exact texts for scripts.").
		Default("table").EnumVar(&q.format, "table", "json", cli.CSVFormat, cli.RawCSVFormat)
	clause.Flag("explain", "Also show how the query was executed: the engine, the data that each node read, and the time taken.").BoolVar(&q.explain)
	clause.Flag("plan", "Show the query plan instead of running the query: what would evaluate each part, on which nodes, and the fallbacks.").BoolVar(&q.plan)
	clause.Flag("partial-response", "Accept an incomplete result while shards or regions are unavailable. A warning says what it lacks.").BoolVar(&q.partial)
	clause.Flag("timeout", "Query timeout.").Default("2m").DurationVar(&q.timeout)
	clause.Arg("expr", "PromQL expression.").Required().StringVar(&q.expr)
}

func queryCommands(app *kingpin.Application) []command {
	group := app.Command("query", "Run PromQL queries against a node.")
	return []command{queryInstantCommand(group), queryRangeCommand(group)}
}

func queryInstantCommand(group *kingpin.CmdClause) command {
	clause := group.Command("instant", "Run an instant query.")
	q, at := &queryParams{}, ""
	clause.Flag("time", "Evaluation time, in RFC 3339, as a Unix timestamp, or like -1h. Default: now.").PlaceHolder("TIME").StringVar(&at)
	q.register(clause)
	return command{clause: clause, run: func(s cli.Streams) error {
		t, err := cli.ParseTime("time", at, time.Now())
		if err != nil {
			return err
		}
		return q.ask(s, v1.Range{Start: t, End: t}, func(ctx context.Context, c v1.API) (model.Value, v1.Warnings, v1.Infos, error) {
			return c.Query(ctx, q.expr, t, v1.WithTimeout(q.timeout))
		})
	}}
}

func queryRangeCommand(group *kingpin.CmdClause) command {
	clause := group.Command("range", "Run a range query.")
	q := &queryParams{}
	var start, end, step string
	clause.Flag("start", "Start time, in RFC 3339, as a Unix timestamp, or like -1h. Default: one hour before the end.").PlaceHolder("TIME").StringVar(&start)
	clause.Flag("end", "End time. Default: now.").PlaceHolder("TIME").StringVar(&end)
	clause.Flag("step", "Query resolution step, such as 15s. Default: 1/250 of the range.").PlaceHolder("DURATION").StringVar(&step)
	q.register(clause)
	return command{clause: clause, run: func(s cli.Streams) error {
		r, err := parseRange(start, end, step, time.Now())
		if err != nil {
			return err
		}
		return q.ask(s, r, func(ctx context.Context, c v1.API) (model.Value, v1.Warnings, v1.Infos, error) {
			return c.QueryRange(ctx, q.expr, r, v1.WithTimeout(q.timeout))
		})
	}}
}

// ask sends the query and prints the result. Warnings, infos and the reasons for an empty result are written to the
// standard error stream.
func (q *queryParams) ask(s cli.Streams, when v1.Range, send func(context.Context, v1.API) (model.Value, v1.Warnings, v1.Infos, error)) error {
	node, err := q.target.Client()
	if err != nil {
		return err
	}
	client, err := node.Prometheus()
	if err != nil {
		return fmt.Errorf("--url: %w", err)
	}
	if q.partial {
		client = partialClient{client}
	}
	kept := &apiclient.Recorder{Client: client}
	client = kept
	explained := &explainedClient{Client: client, ask: "1"}
	if q.plan {
		explained.ask = "plan"
	}
	if q.explain || q.plan {
		client = explained
	}
	ctx, cancel := context.WithTimeout(context.Background(), q.timeout)
	defer cancel()
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()

	var value model.Value
	covered, err := node.Caller(coverage.PartialQuery, httpretry.Once()).Read(ctx, func() (coverage.Coverage, error) {
		result, warnings, infos, err := send(ctx, v1.NewAPI(client))
		printAnnotations(s.Err, warnings, infos)
		value = result
		if err != nil {
			text, ok := stringResult(kept.Body())
			if !ok {
				return coverage.Coverage{}, apiclient.WithDetail(err)
			}
			value = text
		}
		return kept.Coverage(warnings)
	})
	if err != nil {
		if reason, ok := strings.CutSuffix(err.Error(), coverage.PartialRemedy); ok {
			return fmt.Errorf("query: %sadd --partial-response to accept an incomplete result", reason)
		}
		return fmt.Errorf("query: %w", err)
	}
	if !covered.Complete() { // The warnings have the details.
		fmt.Fprintf(s.Err, "barograph: warning: the result may be incomplete (%s)\n", cli.CausesText(covered))
	}

	if q.plan {
		return explained.printPlan(s, q.format)
	}
	if isEmpty(value) {
		defer q.explainEmpty(ctx, s, node, when)
	}
	if q.explain {
		return explained.print(s, value, q.format)
	}
	return printValue(s.Out, value, q.format)
}

// partialClient asks for partial responses, which the client of Prometheus' API does not support.
type partialClient struct{ api.Client }

// Do sends a request.
func (c partialClient) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	params := req.URL.Query()
	params.Set("partial_response", "true")
	req.URL.RawQuery = params.Encode()
	return c.Client.Do(ctx, req)
}

func printAnnotations(w io.Writer, warnings, infos []string) {
	for _, text := range warnings {
		fmt.Fprintf(w, "barograph: warning: %s\n", cli.Escape(text))
	}
	for _, text := range infos {
		fmt.Fprintf(w, "barograph: note: %s\n", cli.Escape(text))
	}
}

// stringResult returns the result if it is a string, which Prometheus' client does not support.
func stringResult(body []byte) (*model.String, bool) {
	answer, err := apiclient.Decode[struct {
		ResultType string
		Result     json.RawMessage
	}](body)
	text := &model.String{}
	ok := err == nil && answer.Data.ResultType == model.ValString.String() &&
		json.Unmarshal(answer.Data.Result, text) == nil
	return text, ok
}

func parseRange(start, end, step string, now time.Time) (v1.Range, error) {
	var r v1.Range
	var err error
	if r.End, err = cli.ParseTime("end", end, now); err != nil {
		return r, err
	}
	if r.Start, err = cli.ParseTime("start", start, r.End.Add(-time.Hour)); err != nil {
		return r, err
	}
	if r.End.Before(r.Start) {
		return r, errors.New("--end is before --start")
	}
	if step == "" {
		r.Step = max(time.Second, r.End.Sub(r.Start)/250).Truncate(time.Second)
		return r, nil
	}
	r.Step, err = cli.ParseStep(step)
	return r, err
}

// queryResponse is the data of a query's response.
type queryResponse struct {
	ResultType string               `json:"resultType"`
	Result     model.Value          `json:"result"`
	Explain    *explain.Explanation `json:"explain,omitempty"`
}

// printValue prints a result as an aligned table, as CSV, or as the JSON that the server sent.
func printValue(w io.Writer, v model.Value, format string) error {
	if format == "json" {
		return cli.PrintJSON(w, queryResponse{ResultType: v.Type().String(), Result: v})
	}
	return cli.PrintResult(w, v, format)
}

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
func (q *queryParams) explainEmpty(ctx context.Context, s cli.Streams, client *apiclient.Client, when v1.Range) {
	for _, text := range cli.EmptyReasons(ctx, client, q.expr, when) {
		fmt.Fprintf(s.Err, "barograph: note: %s\n", cli.Escape(text))
	}
}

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
