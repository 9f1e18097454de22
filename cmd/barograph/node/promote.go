package node

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest/feed/standby"
)

// ErrRestart is returned by Run if the node must be started again, with the same Config: its cluster was a standby
// and has been promoted, or the other way round. Nearly all parts of a node depend on that. It is also returned by a node that
// was waiting for its configuration file, or has learned that it needs another retention.
var ErrRestart = errors.New("the node has to be started again")

const (
	roleFile = "role.json"
	// roleInterval is how often a node checks whether the role of its cluster has changed.
	roleInterval = time.Second
)

func (n *Node) rolePath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, roleFile) }

// watchRole ends with ErrRestart when the nodes have agreed on another role.
func (n *Node) watchRole(ctx context.Context) error {
	tick := time.NewTicker(roleInterval)
	defer tick.Stop()
	for logged := false; ; {
		m := n.standby.Load().Cursor()
		if next, differs := n.role.Next(m); differs {
			err := next.Save(n.cfg.disk, n.rolePath())
			if err == nil {
				n.logger.Info("The role of this cluster has changed; starting this node again", "region", n.cfg.RegionName(), "standby", m.Promoted == 0)
				return ErrRestart
			}
			if !logged {
				n.logger.Error("Could not save the new role of this cluster; retrying", "standby", m.Promoted == 0, "err", err)
				logged = true
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

var errNotFollowing = errors.New("this cluster does not follow a region: barograph.follow is not in its configuration, or was not at the start")

// roleRoutes change the role of a cluster with barograph.follow.
func (s *stack) roleRoutes() []route {
	handler := func(change func(context.Context) error) http.Handler {
		return cluster.Change(s.cfg.Web.EnableAdminAPI, func(ctx context.Context, _ *http.Request) error {
			if !s.follows {
				return cluster.Refusal(errNotFollowing)
			}
			err := change(ctx)
			if errors.Is(err, standby.ErrEmpty) {
				return cluster.Refusal(err)
			}
			return err
		})
	}
	return []route{
		{"POST /api/v1/cluster/promote", handler(s.replication.Promote)},
		{"POST /api/v1/cluster/demote", handler(s.replication.Demote)},
	}
}
