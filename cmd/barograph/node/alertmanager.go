package node

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/web/audit"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/assign"
)

// dial connects to receivers and Alertmanagers. It is nil on the machine's own network.
func (c *Config) dial() func(ctx context.Context, network, addr string) (net.Conn, error) {
	if c.network == nil {
		return nil
	}
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return c.network.Dial(ctx, addr) }
}

// newAlertmanager reads alertmanager.yml, if the node has one.
func (n *Node) newAlertmanager() {
	if n.cfg.AlertmanagerFile == "" {
		return
	}
	var startupAlarms func() []alertmanager.Alarm
	if n.duties.Alerts {
		startupAlarms = n.monitor.Alarms
	}
	n.alertmanager = alertmanager.New(alertmanager.Options{
		StartupAlarms: startupAlarms,
		File:          n.cfg.AlertmanagerFile, ExternalURL: n.external, Grace: time.Duration(n.cfg.Rules.Grace), Dial: n.cfg.dial(), Clock: n.clock,
		SavedFile: filepath.Join(n.cfg.Storage.Path, "alertmanager-config"), Memory: int64(n.memory), Logger: n.logger, Registerer: n.registry,
		FS: n.disk, AlarmFile: n.disk.PathJoin(n.cfg.Storage.Path, "alarms"),
	})
	n.sources.Alertmanager = n.alertmanager
}

// alertingState returns the state of the built-in Alertmanager, which nodes without one replicate and back up, too.
func (s *stack) alertingState() state.Client {
	return state.Client{State: s.states.alerting, Group: s.peers, Clock: s.clock}
}

// openAlertmanager adds API v2.
func (s *stack) openAlertmanager(c *scope) error {
	if s.alertmanager == nil { // A node that publishes nothing would vote for the file in force.
		return s.settings.Publish(map[string]uint64{alertmanager.FileSetting: 0})
	}
	var pair alertmanager.Pair
	if s.duties.Pairs {
		pair = activePair{s.Node}
	}
	s.alertmanager.Attach(alertmanager.Cluster{
		Peers: s.peers, State: s.states.alerting, Ledger: s.states.rules, NodeName: s.cfg.Name, Alerting: s.ruling.Load().Alerting,
		Fit: func() bool {
			return slices.ContainsFunc(ruleCluster{s}.Members(), func(m assign.Member) bool { return m.ID == s.peers.Self().String() && m.Alive && !m.Stalled })
		},
		Settings:     s.settings,
		Disconnected: s.fitness.Disconnected,
		RoleChanged:  func() bool { return errors.Is(context.Cause(c.shutdown), errRoleChanged) },
		Account: func(ctx context.Context, alerts bool) (func(int64) error, func()) {
			_, account := s.engine.Account(querier.AskedBy(ctx, querier.Asker{Rule: alerts}))
			return func(n int64) error { return requestLimitError(account.Take(n, "alerts and silences"), "the request") }, account.Close
		},
		Alarms: s.monitor.Alarms, Audit: audit.Describe, Pair: pair, Filling: func() bool { return s.site.Load().FillsGaps() },
	})
	for _, api := range s.alertmanager.Routes() {
		s.routes = append(s.routes, route{api.Pattern, api.Handler})
	}
	return nil
}

// runAlarms comes before the storage, so that a node that can't start still says so.
func (s *stack) runAlarms(c *scope) error {
	if s.alertmanager != nil {
		c.run(s.alertmanager.WatchAlarms)
	}
	return nil
}

func (s *stack) runAlertmanager(c *scope) error {
	if s.alertmanager != nil {
		c.run(s.alertmanager.Run)
	}
	return nil
}
