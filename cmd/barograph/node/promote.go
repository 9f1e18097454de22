package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// ErrRestart is returned by Run if the node must be started again, with the same Config.
var ErrRestart = errors.New("the node has to be started again")

// errRoleChanged is ErrRestart for a cluster that was a standby and has been promoted, or the other way round.
var errRoleChanged = fmt.Errorf("%w in another role", ErrRestart)

// Inherit prepares c for the successor of a node that has ended with ErrRestart. If the configuration files have become invalid,
// the successor keeps the configuration of that node, as after a failed reload.
func (c *Config) Inherit(ended *Node) { c.inherited, c.inheritedWeb = ended.file.Load(), ended.web }

const (
	roleFile = "role.json"
	// roleInterval is how often a node checks whether the role of its cluster has changed.
	roleInterval = 500 * time.Millisecond
)

func (n *Node) rolePath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, roleFile) }

// readRole reads the role with which a node with barograph.follow starts.
func (n *Node) readRole(follow *config.Follow) (err error) {
	n.role, err = standby.ReadRole(n.cfg.disk, n.rolePath())
	if n.role.Number == 0 && follow.StartsAsPrimary() { // This is confirmed before the node accepts writes.
		n.role.First = n.started.UnixMilli()
	}
	n.duties = site.DutiesOf(follow.IsActive(), n.role.IsPrimary())
	return err
}

// takeover returns when this cluster took over the data of another one as its standby. It is zero if it has not.
func (n *Node) takeover() ruler.Takeover {
	if n.duties.Pairs {
		return ruler.Takeover{}
	}
	return ruler.Takeover{At: n.role.Promoted, Until: n.role.Until}
}

// watchRole keeps the role file up to date, and ends with errRoleChanged when the node has to run in another role.
func (n *Node) watchRole(ctx context.Context) error {
	saved, failing := n.role, false
	for backoff.Sleep(ctx, roleInterval) {
		next, differs := saved.Next(n.standby.Load().Cursor())
		if !differs {
			continue
		}
		if err := next.Save(n.cfg.disk, n.rolePath()); err != nil {
			if !failing {
				n.logger.Error("Could not save the new role of this cluster; retrying", "standby", !next.IsPrimary(), "err", err)
			}
			failing = true
			continue
		}

		saved, failing = next, false
		changed := next.IsPrimary() != n.role.IsPrimary() || next.IsPrimary() && next.Promoted != n.role.Promoted
		if changed && !n.duties.Pairs {
			n.logger.Info("The role of this cluster has changed; starting this node again", "region", n.cfg.RegionName(), "standby", !next.IsPrimary())
			return errRoleChanged
		}
	}
	return nil
}

// checkRestart returns an error if a standby would not come back from its promotion as intended. It restarts with the files on its
// disk if they are valid, while the loaded ones decide whether the promotion is a drill.
func (n *Node) checkRestart(force bool) error {
	if !n.duties.Mirrors {
		return nil
	}
	n.reload.Lock()
	defer n.reload.Unlock()

	file, err := n.loadFile()
	if err != nil && !force { // The invalid edit may have been meant to make this a drill.
		return fmt.Errorf("this node would ignore the changes in its files, because its configuration is invalid; correct it, or add --force: %w", err)
	}
	if err == nil && file.Barograph.Notifications.Off() != n.file.Load().Barograph.Notifications.Off() {
		return errors.New("barograph.notifications.enabled, which decides between a drill and a switch, has changed in the file; reload this site first")
	}
	return nil
}

var errNotFollowing = errors.New("this cluster does not follow a region: barograph.follow is not in its configuration, or was not at the start")

// roleRoutes change the role of a cluster with barograph.follow.
func (s *stack) roleRoutes(shutdown context.Context) []route {
	own := s.site.Load()
	change := func(do func(context.Context, *http.Request) error) http.Handler {
		return cluster.Change(s.cfg.Web.EnableAdminAPI, func(ctx context.Context, r *http.Request) error {
			if !s.follows {
				return cluster.Refusal(errNotFollowing)
			}
			err := do(ctx, r)
			if errors.As(err, new(site.RefusedError)) {
				return cluster.Refusal(err)
			}
			return err
		})
	}

	promote := change(func(ctx context.Context, r *http.Request) error {
		force := r.Form.Get("force") == "true"
		if err := s.checkRestart(force); err != nil {
			return cluster.Refusal(err)
		}
		err := own.Promote(ctx, site.PromoteOptions{Force: force, Now: r.Form.Get("now") == "true"})
		if err != nil || r.Form.Get("wait") == "false" {
			return err
		}
		ctx, cancel := context.WithCancel(r.Context()) // Catching up has no time limit.
		defer cancel()
		defer context.AfterFunc(shutdown, cancel)()
		return own.AwaitPromotion(ctx)
	})
	demote := change(func(ctx context.Context, _ *http.Request) error { return own.Demote(ctx) })
	check := cluster.Task(true, func(ctx context.Context) (any, error) {
		if !s.follows {
			return nil, cluster.Refusal(errNotFollowing)
		}
		return own.Check(ctx), nil
	})
	return []route{
		{"POST /api/v1/cluster/promote", promote},
		{"POST /api/v1/cluster/demote", demote},
		{"POST /api/v1/cluster/check-promotion", check},
	}
}
