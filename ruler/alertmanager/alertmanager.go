package alertmanager

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/scope"
)

// Alertmanager is one node's part in sending notifications. Call New, then Attach, and then Run and WatchLeader once each. Reload,
// Apply, Watched and Status may be called at any time.
type Alertmanager struct {
	opts    Options
	metrics *metrics
	started time.Time
	limiter robot.Limiter

	// Set by Attach.
	cluster  Cluster
	client   state.Client
	attached atomic.Bool

	changing sync.Mutex // held to replace setup
	setup    atomic.Pointer[setup]
	applied  chan struct{} // capacity 1: setup has changed
	failing  atomic.Pointer[[]Failure]

	// shown is the board of the API.
	shown struct {
		sync.Mutex
		*board
	}
}

// setup is the configuration in force. It is immutable, and identified by its pointer.
type setup struct {
	Settings
	// config is nil until the file has been valid. err is the error of the last attempt to load it.
	config *Config
	err    error
}

// New reads the configuration file. An error in it is logged, and reported by Status.
func New(opts Options) *Alertmanager {
	opts.EnsureDefaults()
	a := &Alertmanager{opts: opts, metrics: newMetrics(opts.Registerer), started: time.Now(), applied: make(chan struct{}, 1)}
	a.setup.Store(&setup{})
	a.Apply(Settings{})
	if err := a.Reload(); err != nil {
		opts.Logger.Error("The configuration of Alertmanager is invalid; this node sends no notifications until it is corrected and reloaded", "err", err)
	}
	return a
}

// Attach connects the Alertmanager with its node. It starts nothing.
func (a *Alertmanager) Attach(c Cluster) {
	a.cluster, a.client = c, state.Client{State: c.State, Group: c.Peers}
	a.attached.Store(true)
}

// Reload reads the configuration file again. After an error, the previous configuration stays in force.
func (a *Alertmanager) Reload() error {
	c, err := load(&a.opts, &a.limiter)
	a.change(func(s *setup) {
		if s.err = err; err == nil {
			s.config = c
		}
	})
	if err != nil {
		a.metrics.configOK.Set(0)
		return err
	}
	a.metrics.configOK.Set(1)
	a.metrics.prepare(c)
	for _, w := range c.Warnings {
		a.opts.Logger.Warn("A setting of Alertmanager is probably a mistake", "file", a.opts.File, "warning", w)
	}
	return nil
}

// Apply changes the settings.
func (a *Alertmanager) Apply(next Settings) {
	if next.Relabel == nil {
		next.Relabel = func(ls labels.Labels) labels.Labels { return ls }
	}
	if next.User == nil {
		next.User = func(string) (*scope.User, bool) { return nil, false }
	}
	a.change(func(s *setup) { s.Settings = next })
}

func (a *Alertmanager) change(edit func(*setup)) {
	a.changing.Lock()
	defer a.changing.Unlock()
	next := *a.setup.Load()
	edit(&next)
	a.setup.Store(&next)
	select {
	case a.applied <- struct{}{}:
	default:
	}
}

// Watched returns the names and patterns of the files that the configuration is read from.
func (a *Alertmanager) Watched() []string {
	if c := a.setup.Load().config; c != nil {
		return append([]string{a.opts.File}, c.file.Templates...)
	}
	return []string{a.opts.File}
}

// Status has what may be wrong with this node's Alertmanager.
type Status struct {
	// ConfigErr is the error of the last attempt to load the file. HasConfig is set if an earlier one is in force.
	ConfigErr error
	HasConfig bool
	// Upgrading is set while some nodes do not support it.
	Upgrading bool
	// Differs is set if the dispatcher has another configuration.
	Differs bool
	// Failing has the integrations that keep failing, if this node is the dispatcher.
	Failing []Failure
}

// Failure describes an integration that keeps failing.
type Failure struct {
	Receiver, Integration string
	Since                 time.Time
	Err                   string
}

// Status returns the current status.
func (a *Alertmanager) Status() Status {
	s := a.setup.Load()
	status := Status{ConfigErr: s.err, HasConfig: s.config != nil}
	if f := a.failing.Load(); f != nil {
		status.Failing = *f
	}
	if a.attached.Load() && a.cluster.Peers.Placement() != nil {
		d := a.client.Dispatcher()
		status.Upgrading = !a.cluster.Peers.AllSupport(protocol.Alertmanager)
		status.Differs = s.config != nil && d.Config != "" && d.Config != s.config.digest && d.Node != a.cluster.Peers.Self().String()
	}
	return status
}
