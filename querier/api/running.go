package api

import (
	"errors"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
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
}

// NewRunningQuery converts a running query of a node.
func NewRunningQuery(r querier.Running, node string, now time.Time) RunningQuery {
	q := RunningQuery{
		ID: r.ID, Node: node, Query: r.Query, Step: explain.Seconds(r.Step),
		Began: explain.Time(r.Began.UnixMilli()), Duration: explain.Seconds(now.Sub(r.Began)),
		Waiting: r.Waiting, Samples: r.Samples, Bytes: r.Bytes, Client: r.Client, Rule: r.Rule,
	}
	if !r.Start.IsZero() { // The times of another node's request are unknown until it runs.
		q.Start, q.End = explain.Time(r.Start.UnixMilli()), explain.Time(r.End.UnixMilli())
	}
	return q
}

// client returns the client's address, and the one that a proxy names.
func client(r *http.Request) string {
	const longest = 256
	if by := r.Header.Get("X-Forwarded-For"); by != "" {
		return r.RemoteAddr + " for " + by[:min(len(by), longest)]
	}
	return r.RemoteAddr
}

func (a *API) activeQueries(r request) (response, error) {
	if a.opts.Running == nil {
		return response{}, fail(notFound, errNotHere)
	}
	all, err := a.opts.Running(r.Context())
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
	found, err := a.opts.Admin.EndQuery(r.Context(), id)
	if !found && err == nil {
		err = failf(notFound, "no running query has the id %q; it may have ended", id)
	}
	return response{}, err
}
