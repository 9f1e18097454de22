package node

import (
	"context"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/cluster/durable"
	"github.com/barograph-db/barograph/cmd/barograph/access"
	"github.com/barograph-db/barograph/cmd/barograph/audit"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/server"
	"github.com/barograph-db/barograph/storage/backoff"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// usersFile is an empty file in the data directory. It exists if the node has had users since it was last opened on purpose.
const usersFile = "had-users"

func (n *Node) usersPath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, usersFile) }

// openAccess creates the guard of all routes, and has reloads renew its users.
func (n *Node) openAccess(file *config.File) {
	n.guard = access.NewGuard(file.Users(), access.Options{
		Identified: audit.Identify, Describe: n.installation, LacksCertificate: n.web.LacksCertificate,
		Logger: n.logger, Registerer: n.registry,
	})
	_, err := n.cfg.disk.Stat(n.usersPath())
	n.hadUsers = err == nil // If the directory can't be read, the storage will not open.
	n.locked = n.hadUsers && file.Empty()
	n.onReload = append(n.onReload, func(f *config.File) {
		n.setUsers(f.Users())
		n.scopes.Set(f.Barograph.Access)
		for _, name := range f.Barograph.Access.Restored() {
			n.logger.Warn("The scope of a user is missing or cut off; keeping the recorded one", "user", name)
		}
		switch {
		case n.locked:
			return
		case !f.LacksAccess():
			if n.hadUsers && f.Users() == nil {
				n.logger.Warn("barograph.access.enabled is false, so requests no longer need credentials")
			}
			n.hadUsers = f.Users() != nil
		case n.hadUsers:
			n.logger.Error("This node has had users, but its configuration has no barograph.access, so requests need no credentials",
				"advice", "restore the section, or "+config.OpenOnPurpose)
		}
		n.monitor.SetUsersLost(n.hadUsers && f.LacksAccess())
	})
}

// setUsers puts the users of barograph.access in force. If they replace those of the web configuration, or the other way round,
// the node is never open in between.
func (n *Node) setUsers(users *access.Users) {
	if users == nil {
		n.web.SetGuarded(false)
	}
	n.guard.Set(users)
	n.web.SetGuarded(users != nil)
}

// recordUsers keeps usersFile up to date, now that the data directory belongs to this process.
func (s *stack) recordUsers(*scope) error {
	s.watchConfig(func(*config.File) {
		var err error
		switch _, missing := s.cfg.disk.Stat(s.usersPath()); {
		case s.hadUsers && missing != nil:
			err = durable.Replace(s.cfg.disk, s.usersPath(), nil)
		case !s.hadUsers && missing == nil:
			err = s.cfg.disk.Remove(s.usersPath())
		}
		if err != nil { // A full disk must not keep the node from starting.
			s.logger.Error("Could not record whether this node has users; the next reload or start tries again", "err", err)
		}
	})
	return nil
}

// scopesRetryInterval is the time between two attempts to record the scopes.
const scopesRetryInterval = time.Minute

// recordScopes writes the users' scopes to the data directory whenever they change. A full disk must not keep the node from
// starting, so a failed write is a problem, and is retried.
func (s *stack) recordScopes(c *scope) error {
	save := func(*config.File) { s.monitor.SetScopesError(s.scopes.Save()) }
	s.watchConfig(save)
	c.run(func(ctx context.Context) error {
		for backoff.Sleep(ctx, scopesRetryInterval) {
			s.reload.Lock()
			save(nil)
			s.reload.Unlock()
		}
		return nil
	})
	return nil
}

// lockedInterval is how often a locked node reads its configuration file.
const lockedInterval = time.Second

// awaitUsers is the only component of a locked node. It starts the node again once its file says who may use it.
func (n *Node) awaitUsers(c *scope) error {
	n.logger.Error(lockedText, "file", n.cfg.ConfigFile)
	c.run(func(ctx context.Context) error {
		for backoff.Sleep(ctx, lockedInterval) {
			n.reload.Lock()
			f, err := n.loadFile()
			n.reload.Unlock()
			if err == nil && !f.LacksAccess() {
				n.logger.Info("The configuration file has barograph.access again; starting this node again")
				return ErrRestart
			}
		}
		return nil
	})
	return nil
}

const lockedText = "This node has had users, but its configuration file is empty, so it serves only health checks. Restore the file, or " + config.OpenOnPurpose

// lockedRoutes are the routes of a locked node. It is healthy, but not ready.
func lockedRoutes() []route {
	return []route{
		{"GET /-/healthy", http.HandlerFunc(healthy)},
		{"GET /health", http.HandlerFunc(healthy)},
		{access.Fallback, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { server.Unavailable(w, "starting", lockedText+".") })},
	}
}

// users returns the users of the current configuration. It is never nil.
func (n *Node) users() userscope.Directory { return n.file.Load().Users() }
