package alertmanager

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/scope"
)

// Alertmanager is one node's part in sending notifications. Call New, then Attach, and then Run. WatchAlarms (once), Reload,
// Apply, Watched and Status may be called at any time.
type Alertmanager struct {
	opts     Options
	metrics  *metrics
	started  time.Time
	shared   *shared
	patterns patterns
	relays   *semaphore.Weighted

	// Set by Attach.
	cluster  Cluster
	client   state.Client
	attached atomic.Bool

	// inForce is the last digest that this node has seen a dispatcher record.
	inForce atomic.Uint64

	watchesAlarms atomic.Bool
	alarmRequests chan chan struct{} // from SendAlarms to WatchAlarms, which closes each when it is done
	announcedLoss bool               // as WatchAlarms has last published it

	changing sync.Mutex // held to replace setup
	setup    atomic.Pointer[setup]
	applied  chan struct{} // capacity 1: setup has changed
	troubles atomic.Pointer[troubles]
	// refusedAlerts is about the budget of posted alerts, and otherOverflow about all others.
	refusedAlerts, otherOverflow overflow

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
	// previous is an earlier configuration of this node, which another dispatcher may still use. It may be nil.
	previous *Config
	// errChanged is when the files have last become invalid, or valid again.
	errChanged time.Time
}

// New reads the configuration file. If that has an error, which is logged and reported by Status, it reads the saved one.
func New(opts Options) *Alertmanager {
	opts.EnsureDefaults()
	a := &Alertmanager{opts: opts, metrics: newMetrics(opts.Registerer), shared: newShared(&opts), started: time.Now(), applied: make(chan struct{}, 1)}
	a.relays = semaphore.NewWeighted(maxRelays)
	a.alarmRequests = make(chan chan struct{})
	a.setup.Store(&setup{})
	a.Apply(Settings{})
	a.shown.board = newBoard(a.setup.Load(), &a.patterns)

	saved, savedErr := loadSaved(&a.opts, a.shared)
	c, err := load(&a.opts, a.shared, nil)
	if err == nil {
		err = saved.checkSuccessor(c)
	}
	if a.adopt(c, err) == nil {
		if savedErr == nil && saved.digest != c.digest {
			a.change(func(s *setup) { s.previous = saved })
		}
		return a
	}
	if savedErr != nil {
		opts.Logger.Error("The configuration of Alertmanager is invalid; this node sends no notifications until it is corrected and reloaded",
			"err", err, "last_valid_one", savedErr)
		return a
	}
	opts.Logger.Error("The configuration of Alertmanager is invalid; using the last valid one until it is corrected and reloaded", "err", err)
	a.change(func(s *setup) { s.config = saved })
	a.metrics.prepare(saved)
	return a
}

// Attach connects the Alertmanager with its node, which must have locked its data directory. It starts nothing.
func (a *Alertmanager) Attach(c Cluster) {
	if c.Settings == nil {
		c.Settings = vote.NewBoard(c.Peers)
	}
	a.cluster, a.client = c, state.Client{State: c.State, Group: c.Peers, Clock: a.opts.Clock}
	a.handleRelays()
	a.attached.Store(true)
	a.publishDigest()
	a.save()
}

// save keeps the configuration in force for a start with an invalid one.
func (a *Alertmanager) save() {
	a.changing.Lock()
	defer a.changing.Unlock()
	c := a.setup.Load().config
	if c == nil || a.opts.SavedFile == "" || !a.attached.Load() {
		return
	}
	if err := c.sources.save(a.opts.SavedFile); err != nil {
		a.opts.Logger.Warn("Could not save the configuration of Alertmanager; the next reload tries again", "err", err)
	}
}

// Reload reads the configuration file again. After an error, the previous configuration stays in force.
func (a *Alertmanager) Reload() error { return a.adopt(load(&a.opts, a.shared, nil)) }

// ReloadUnattended is Reload for a change that nobody has announced. It refuses a template file that has been lost.
func (a *Alertmanager) ReloadUnattended() error {
	c, err := load(&a.opts, a.shared, nil)
	if old := a.setup.Load().config; err == nil && old != nil {
		err = old.checkSuccessor(c)
		if path := old.sources.emptied(c.sources); path != "" {
			err = fmt.Errorf("an automatic reload does not apply %s, which has become empty; %s", path, ifIntended)
		}
	}
	return a.adopt(c, err)
}

// adopt records the result of a load, and returns its error.
func (a *Alertmanager) adopt(c *Config, err error) error {
	a.change(func(s *setup) {
		if s.config != nil && (err == nil) != (s.err == nil) {
			s.errChanged = time.Now()
		}
		if s.err = err; err == nil {
			if s.config != nil && s.config.digest != c.digest && ballotOf(s.config.digest) == a.inForce.Load() {
				s.previous = s.config
			}
			s.config = c
		}
	})
	if err != nil {
		a.metrics.configOK.Set(0)
		return err
	}
	a.metrics.configOK.Set(1)
	a.metrics.prepare(c)
	a.publishDigest()
	a.save()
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

// ClientCertificates returns the certificates that the integrations present to their servers.
func (a *Alertmanager) ClientCertificates() []secretfile.ClientCertificate {
	if c := a.setup.Load().config; c != nil {
		return c.clientCertificates
	}
	return nil
}

// Status has what may be wrong with this node's Alertmanager.
type Status struct {
	// ConfigErr is the error of the last attempt to load the file. HasConfig is set if an earlier one is in force.
	ConfigErr error
	HasConfig bool
	// Differs is set if another configuration has won the vote.
	Differs bool
	// Failing has the integrations that keep failing, if this node is the dispatcher.
	Failing []Failure
	// Backlogs has those whose notifications wait for long, if this node is the dispatcher.
	Backlogs []Backlog
	// RefusedAlerts says why posted alerts have recently been refused for lack of room, and Overflow what else did not fit.
	RefusedAlerts, Overflow string
}

// Backlog describes an integration that does not keep up.
type Backlog struct {
	Receiver, Integration string
	Groups                int
}

// Failure describes an integration that keeps failing.
type Failure struct {
	Receiver, Integration string
	Since                 time.Time
	Err                   string
}

// ConfigDigest identifies the configuration of this node. It is empty if there is none.
func (a *Alertmanager) ConfigDigest() string {
	if c := a.setup.Load().config; c != nil {
		return c.digest
	}
	return ""
}

// Status returns the current status.
func (a *Alertmanager) Status() Status {
	s := a.setup.Load()
	status := Status{ConfigErr: s.err, HasConfig: s.config != nil, RefusedAlerts: a.refusedAlerts.recent(), Overflow: a.otherOverflow.recent()}
	if t := a.troubles.Load(); t != nil {
		status.Failing, status.Backlogs = t.failing, t.backlogs
	}
	if a.attached.Load() && a.cluster.Peers.Placement() != nil {
		// Nodes whose votes are unknown may have no file at all, unless one of them is the dispatcher.
		m, dispatcher := a.countVotes(s), a.client.Dispatcher().Node
		otherDispatches := dispatcher != "" && dispatcher != a.cluster.Peers.Self().String()
		status.Differs = m.outvoted() && (otherDispatches || !m.isUnanimous())
	}
	return status
}
