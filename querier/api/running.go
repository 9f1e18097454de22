package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/storage/scope"
)

// RunningQuery is a query that runs or waits on a node, or a request of another node for its query.
type RunningQuery struct {
	ID    string       `json:"id"`
	Node  string       `json:"node"`
	Query string       `json:"query"`
	Start explain.Time `json:"start"`
	End   explain.Time `json:"end"`
	// Step is 0 for an instant query.
	Step     explain.Seconds `json:"step"`
	Began    explain.Time    `json:"began"`
	Duration explain.Seconds `json:"duration"`
	Waiting  bool            `json:"waiting"`
	// Samples is how many samples it has read so far, Bytes how much memory it holds.
	Samples int64 `json:"samples"`
	Bytes   int64 `json:"bytes"`
	// Client is the address of the client. For is the node that received the query, if this is a part of it.
	Client string `json:"client,omitempty"`
	For    string `json:"for,omitempty"`
	Rule   bool   `json:"rule"`
	// User has sent the query, or owns the rule.
	User string `json:"user,omitempty"`
	// Person, Dashboard, Panel and GrafanaRule are from Grafana's headers.
	Person      string `json:"person,omitempty"`
	Dashboard   string `json:"dashboard,omitempty"`
	Panel       string `json:"panel,omitempty"`
	GrafanaRule string `json:"grafanaRule,omitempty"`
	// Evaluated is the part of Duration in which it has held a slot. Sending is set while its client reads the result.
	Evaluated explain.Seconds `json:"evaluated"`
	Sending   bool            `json:"sending"`
}

// NewRunningQuery converts a running query of a node.
func NewRunningQuery(r querier.Running, node string, now time.Time) RunningQuery {
	q := RunningQuery{
		ID: r.ID, Node: node, Query: r.Query, Step: explain.Seconds(r.Step),
		Began: explain.Time(r.Began.UnixMilli()), Duration: explain.Seconds(now.Sub(r.Began)),
		Waiting: r.Waiting, Samples: r.Samples, Bytes: r.Bytes, Client: r.Client, Rule: r.Rule, User: r.User,
		Person: r.Person, Dashboard: r.Dashboard, Panel: r.Panel, GrafanaRule: r.GrafanaRule,
		Evaluated: explain.Seconds(r.Evaluated), Sending: r.Sending,
	}
	if !r.Start.IsZero() { // The times of another node's request are unknown until it runs.
		q.Start, q.End = explain.Time(r.Start.UnixMilli()), explain.Time(r.End.UnixMilli())
	}
	return q
}

// ownNames returns the names under which the queries of a user with a scope are listed.
func ownNames(ctx context.Context) []string {
	user := scope.UserOf(ctx)
	return append(user.Owners(), querier.UserName(user))
}

var errNodesSilent = errors.New("some nodes did not answer, so their queries are not listed")

// running returns the queries that the context's user may see. With a scope, these are its own, without nodes and addresses.
func (a *API) running(ctx context.Context) ([]RunningQuery, error) {
	all, err := a.opts.Running(ctx)
	if scope.Of(ctx) == nil {
		return all, err
	}
	names := ownNames(ctx)
	var own []RunningQuery
	for _, q := range all {
		if q.User != "" && slices.Contains(names, q.User) {
			q.Node, q.Client, q.For = "", "", ""
			own = append(own, q)
		}
	}
	if err != nil {
		err = errNodesSilent
	}
	return own, err
}

// mayEnd reports whether the context's user may end a query. With a scope, it must be its own.
func (a *API) mayEnd(ctx context.Context, id string) bool {
	if scope.Of(ctx) == nil {
		return true
	}
	if a.opts.Running == nil {
		return false
	}
	own, _ := a.running(ctx) // A node that does not answer could not end it either.
	return slices.ContainsFunc(own, func(q RunningQuery) bool { return q.ID == id })
}

func (a *API) activeQueries(r request) (response, error) {
	if a.opts.Running == nil {
		return response{}, fail(notFound, errNotHere)
	}
	all, err := a.running(r.Context())
	if all == nil {
		all = []RunningQuery{}
	}
	ans := response{data: all}
	if err != nil {
		ans.warnings.Add(err)
	}
	return ans, nil
}

func (a *API) endQuery(r request) (response, error) {
	id := r.value("id")
	switch {
	case a.opts.Admin.EndQuery == nil:
		return response{}, fail(notFound, errNotHere)
	case id == "":
		return response{}, fail(badData, errors.New("no id parameter provided; /api/v1/status/active_queries lists the queries with their ids"))
	}
	var found bool
	var err error
	if a.mayEnd(r.Context(), id) {
		found, err = a.opts.Admin.EndQuery(r.Context(), id)
	}
	if !found && err == nil {
		err = failf(notFound, "no running query has the id %q; it may have ended", id)
	}
	return response{}, err
}
