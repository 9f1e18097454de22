package node

import (
	"context"
	"net"
	"os"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/audit"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// usersFile is an empty file in the data directory. It exists if the node has had users since it was last opened on purpose.
const usersFile = "had-users"

func (n *Node) usersPath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, usersFile) }

// openAccess creates the guard of all routes, and has reloads renew its users.
func (n *Node) openAccess(file *config.File) {
	n.guard = access.NewGuard(file.Users(), access.Options{
		Identified: audit.Identify, Describe: n.installation, LacksCertificate: n.web.LacksCertificate,
		Audience: n.audience, Names: n.ownNames(), Visitors: n.cfg.Web.Visitors,
		Logger: n.logger, Registerer: n.registry,
	})
	_, err := n.cfg.disk.Stat(n.usersPath())
	n.hadUsers.Store(err == nil) // If the directory can't be read, the storage will not open.

	n.onReload = append(n.onReload, func(f *config.File) {
		if f.Users() == nil { // Otherwise requests need it until the users are in force.
			n.accessDisabled.Store(f.Barograph.Access.Disabled())
		}
		n.setUsers(f.Users())
		n.scopes.Set(f.Barograph.Access)
		for _, name := range f.Barograph.Access.Restored() {
			n.logger.Warn("The scope of a user is missing or cut off; keeping the recorded one", "user", name)
		}
		if f.LacksAccess() {
			return
		}
		if hadUsers := n.hadUsers.Swap(f.Users() != nil); hadUsers && f.Users() == nil {
			n.logger.Warn("barograph.access.enabled is false, so requests no longer need credentials")
		}
	})
}

// audience says whom the node serves while its guard has no users.
func (n *Node) audience() access.Audience {
	switch {
	case n.accessDisabled.Load():
		return access.Everybody
	case n.hadUsers.Load(), n.peersHaveUsers():
		return access.Nobody
	case n.cfg.Web.OpenAccess, n.web.ChecksClients():
		return access.Everybody
	}
	return access.OwnMachine
}

func (n *Node) peersHaveUsers() bool {
	c := n.cluster()
	return c != nil && slices.ContainsFunc(c.Guarded().With, func(id placement.NodeID) bool { return id != c.Self() })
}

// ownNames returns the host names that the operator has given the node or its machine.
func (n *Node) ownNames() []string {
	machine, _ := os.Hostname() // Without one, the other names remain.
	names := []string{n.cfg.Name, machine, n.external.Hostname()}
	for _, address := range slices.Concat(n.cfg.Web.ListenAddresses, n.cfg.Push.ListenAddresses, n.cfg.OTLPAddresses) {
		host, _, _ := net.SplitHostPort(address)
		names = append(names, host)
	}
	return names
}

// logAudience says whom a node without users serves.
func (n *Node) logAudience() {
	if !n.file.Load().LacksAccess() {
		return
	}
	switch audience := n.audience(); {
	case audience == access.Nobody:
		n.logger.Error("This node refuses all requests", "err", access.UsersMissing, "file", n.cfg.ConfigFile)
	case audience == access.OwnMachine && n.cfg.Web.Visitors.Read:
		n.logger.Info("This node has no users, so other machines may only read, and use the receivers that its flags enable")
	case audience == access.OwnMachine:
		n.logger.Info("This node has no users, so it serves only its own machine", "advice", access.AdmitClients)
	}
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
		case s.hadUsers.Load() && missing != nil:
			err = durable.Replace(s.cfg.disk, s.usersPath(), nil)
		case !s.hadUsers.Load() && missing == nil:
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

// awaitUsersInterval is how often a node that has lost its users reads its configuration file.
const awaitUsersInterval = time.Second

// awaitUsers restarts a node that has lost its users, once its file says who may use it. A reload would not be enough, since a
// file that was empty or cut off may also have lacked keys that apply only at a start.
func (n *Node) awaitUsers(c *scope) error {
	if !n.hadUsers.Load() || !n.file.Load().LacksAccess() {
		return nil
	}
	c.run(func(ctx context.Context) error {
		for backoff.Sleep(ctx, awaitUsersInterval) {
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

// users returns the users of the current configuration. It is never nil.
func (n *Node) users() userscope.Directory { return n.file.Load().Users() }
