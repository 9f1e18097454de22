package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
)

const (
	runningMethod   = "query.Running"
	expensiveMethod = "query.Expensive"
	endQueryMethod  = "query.End"
	// runningTimeout is short, since the client should see the queries of healthy nodes at once.
	runningTimeout  = time.Second
	endQueryTimeout = 5 * time.Second
)

type endRequest struct {
	ID string `json:"id"`
}

// ClusterQueries lists and cancels the running queries of all nodes.
type ClusterQueries struct {
	peers  peers.Peers
	engine *querier.Engine
}

// NewClusterQueries registers the methods for other nodes.
func NewClusterQueries(p peers.Peers, engine *querier.Engine) *ClusterQueries {
	c := &ClusterQueries{p, engine}
	peers.HandleList(p, runningMethod, func(struct{}) ([]RunningQuery, error) { return c.local(), nil })
	peers.HandleList(p, endQueryMethod, func(r endRequest) ([]bool, error) { return []bool{engine.End(r.ID)}, nil })
	peers.HandleList(p, expensiveMethod, func(users []string) ([]querier.Expensive, error) { return engine.Expensive(users...), nil })
	return c
}

func (c *ClusterQueries) local() []RunningQuery {
	all, name, now := c.engine.Running(), peers.Name(c.peers, c.peers.Self()), time.Now()
	shown := make([]RunningQuery, len(all))
	for i := range all {
		shown[i] = NewRunningQuery(all[i], name, now)
		if id := all[i].Node; id != (placement.NodeID{}) {
			shown[i].For = peers.Name(c.peers, id)
		}
	}
	return shown
}

// Running is Options.Running.
func (c *ClusterQueries) Running(ctx context.Context) ([]RunningQuery, error) {
	ctx, cancel := context.WithTimeout(ctx, runningTimeout)
	defer cancel()
	all := c.local()
	remote, err := peers.GatherList[RunningQuery](ctx, c.peers, runningMethod, struct{}{})
	all = append(all, remote...)
	slices.SortStableFunc(all, func(a, b RunningQuery) int { return cmp.Compare(b.Duration, a.Duration) })
	return all, err
}

// Expensive is Options.Expensive.
func (c *ClusterQueries) Expensive(ctx context.Context, users []string) ([]querier.Expensive, error) {
	ctx, cancel := context.WithTimeout(ctx, runningTimeout)
	defer cancel()
	remote, err := peers.GatherList[querier.Expensive](ctx, c.peers, expensiveMethod, users)
	return append(remote, c.engine.Expensive(users...)...), err
}

// End is Admin.EndQuery.
func (c *ClusterQueries) End(ctx context.Context, id string) (bool, error) {
	if c.engine.End(id) {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, endQueryTimeout)
	defer cancel()
	ended, err := peers.GatherList[bool](ctx, c.peers, endQueryMethod, endRequest{id})
	if slices.Contains(ended, true) {
		return true, nil
	}
	return false, err
}
