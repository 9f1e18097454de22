package api

import (
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/storage/scope"
)

// expensiveQuery is a querier.Expensive in a response.
type expensiveQuery struct {
	Query     string          `json:"query"`
	User      string          `json:"user,omitempty"`
	Person    string          `json:"person,omitempty"`
	Dashboard string          `json:"dashboard,omitempty"`
	Panel     string          `json:"panel,omitempty"`
	Client    string          `json:"client,omitempty"`
	Rule      bool            `json:"rule"`
	Runs      int             `json:"runs"`
	Failures  int             `json:"failures"`
	Evaluated explain.Seconds `json:"evaluated"`
	Samples   int64           `json:"samples"`
	Bytes     int64           `json:"bytes"`
	Last      explain.Time    `json:"last"`

	GrafanaRule string `json:"grafanaRule,omitempty"`
}

// expensiveQueries shows a user with a scope only its own queries, without addresses.
func (a *API) expensiveQueries(r request) (response, error) {
	if a.opts.Expensive == nil {
		return response{}, fail(notFound, errNotHere)
	}
	var users []string
	scoped := scope.Of(r.Context()) != nil
	if scoped {
		users = ownNames(r.Context())
	}

	all, err := a.opts.Expensive(r.Context(), users)
	if scoped {
		for i := range all {
			all[i].IP = ""
		}
		if err != nil {
			err = errNodesSilent
		}
	}

	shown := []expensiveQuery{}
	for _, x := range querier.MostExpensive(all) {
		shown = append(shown, expensiveQuery{
			Query: x.Query, User: x.User, Person: x.Person, Dashboard: x.Dashboard, Panel: x.Panel, Client: x.IP, Rule: x.Rule,
			Runs: x.Runs, Failures: x.Failures, Evaluated: explain.Seconds(x.Evaluated), Samples: x.Samples, Bytes: x.PeakBytes,
			Last: explain.Time(x.Last.UnixMilli()), GrafanaRule: x.GrafanaRule,
		})
	}
	ans := response{data: shown}
	if err != nil {
		ans.warnings.Add(err)
	}
	return ans, nil
}
