package problems

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// checkInterval is the time between two reads of the node's metrics, each followed by a search for problems.
	checkInterval = 5 * time.Second
	// refreshTimeout is how long a reader waits for a new list before it gets the last one.
	refreshTimeout = 250 * time.Millisecond
	// Alertmanagers are checked every alertmanagerInterval, for readerTimeout after a client has read the list. Otherwise only
	// failed alerts show that one is unreachable.
	alertmanagerInterval = 10 * time.Second
	readerTimeout        = 20 * time.Second
)

// Monitor keeps the list of problems up to date. Readers get it even while the node starts or hangs. The node hands it each
// part once that is built.
type Monitor struct {
	opts  Options
	gauge *Gauge

	phase         atomic.Int32
	reloadError   atomic.Pointer[string] // nil if the last reload succeeded
	guard         atomic.Pointer[access.Guard]
	restartKeys   atomic.Pointer[string]
	scopesError   atomic.Pointer[error]  // of the last attempt to record the scopes
	member        atomic.Pointer[Member] // nil on a standalone node
	raft          atomic.Pointer[consensus.Group]
	fitness       atomic.Pointer[fitness.Monitor]
	scraper       atomic.Pointer[scrape.Scraper]
	discovery     atomic.Pointer[func() []discover.Failure]
	gateway       atomic.Pointer[push.Gateway]
	rules         atomic.Pointer[ruleState]
	missing       atomic.Pointer[func() string]
	backupError   atomic.Pointer[func() string]
	backupVotes   atomic.Pointer[func() backup.Votes]
	engine        atomic.Pointer[querier.Engine]
	lostParts     atomic.Pointer[func() []integrity.LostPart]
	formerCluster atomic.Pointer[string]
	colliding     atomic.Pointer[func() (series.Labels, bool)]
	queryLogError atomic.Pointer[func() error]
	certificates  atomic.Pointer[Certificates]
	oldPeers      oldPeers

	alertmanager      atomic.Pointer[func() alertmanager.Status]
	remoteWriteStatus atomic.Pointer[func() sender.Overview]
	retentionStatus   atomic.Pointer[func() retentionrules.Status]
	relabel           atomic.Pointer[relabelState]

	replay       atomic.Pointer[storage.ReplayProgress]
	replayLogged time.Time
	startTook    atomic.Int64 // in nanoseconds; 0 until the replay has ended

	conditions atomic.Pointer[[]cluster.HealthCondition] // detected by this node, and published to the others
	list       atomic.Pointer[[]Problem]

	conditionsChanged chan struct{}
	phaseChanged      chan struct{}
	readers           chan chan struct{} // a reader sends a channel, which is closed when the list is up to date
}

type ruleState struct {
	ruler  *ruler.Ruler
	ledger *ledger.State
}

// NewMonitor returns the Monitor of a node that is starting.
func NewMonitor(opts Options) *Monitor {
	return &Monitor{
		opts: opts, gauge: NewGauge(opts.Registry),
		conditionsChanged: make(chan struct{}, 1), phaseChanged: make(chan struct{}, 1), readers: make(chan chan struct{}),
	}
}

// Phase returns the phase of the node.
func (m *Monitor) Phase() Phase { return Phase(m.phase.Load()) }

// SetPhase records that the node has entered a phase.
func (m *Monitor) SetPhase(p Phase) {
	m.phase.Store(int32(p))
	signal(m.phaseChanged)
}

// SetReloadError records the outcome of a reload of the configuration.
func (m *Monitor) SetReloadError(err error) {
	if err == nil {
		m.reloadError.Store(nil)
		return
	}
	m.reloadError.Store(new(err.Error()))
}

// WatchAccess adds the problems of a node that refuses clients because it has no users.
func (m *Monitor) WatchAccess(g *access.Guard) { m.guard.Store(g) }

// SetScopesError records the outcome of an attempt to write the users' scopes to the data directory.
func (m *Monitor) SetScopesError(err error) { m.scopesError.Store(&err) }

// ReloadFailed reports whether the last reload of the configuration failed.
func (m *Monitor) ReloadFailed() bool { return m.reloadError.Load() != nil }

// WatchCluster adds the problems of the node's cluster.
func (m *Monitor) WatchCluster(member *Member) { m.member.Store(member) }

// WatchScrapes adds the problems of scrape targets.
func (m *Monitor) WatchScrapes(s *scrape.Scraper) { m.scraper.Store(s) }

// WatchPushes adds the problems of pushed groups.
func (m *Monitor) WatchPushes(g *push.Gateway) { m.gateway.Store(g) }

// WatchRules adds the problems of rules.
func (m *Monitor) WatchRules(r *ruler.Ruler, l *ledger.State) { m.rules.Store(&ruleState{r, l}) }

// WatchSnapshot adds the problem of a node that was started on an incomplete snapshot. The function names the shards that it
// lacks, and returns "" if there are none.
func (m *Monitor) WatchSnapshot(missing func() string) { m.missing.Store(&missing) }

// WatchBackups lets the problem backup-late name its cause. The function returns the error of the last backup round, or ""
// if it succeeded. It must not block.
func (m *Monitor) WatchBackups(lastError func() string) { m.backupError.Store(&lastError) }

// WatchBackupVotes adds the problems of the backup's settings. The function must not block.
func (m *Monitor) WatchBackupVotes(votes func() backup.Votes) { m.backupVotes.Store(&votes) }

// WatchQueryLog adds the problem of a query log that loses lines. The function returns the cause, or nil. It must not block.
func (m *Monitor) WatchQueryLog(cause func() error) { m.queryLogError.Store(&cause) }

// Gauge returns the metric that exports the list.
func (m *Monitor) Gauge() *Gauge { return m.gauge }

// Run searches for problems until ctx ends: at an interval, when the node's phase changes, and when a client reads the list.
func (m *Monitor) Run(ctx context.Context) {
	c := checker{Monitor: m}
	var checks sync.WaitGroup
	defer checks.Wait()
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	unreachable := make(chan []string, 1)
	var lastRead, lastChecked time.Time
	var reader chan struct{}
	for {
		now := time.Now()
		if now.Sub(lastRead).Abs() >= readerTimeout {
			c.alertmanagers = nil
		} else if now.Sub(lastChecked).Abs() >= alertmanagerInterval {
			lastChecked = now
			checks.Go(func() {
				select {
				case unreachable <- m.opts.CheckAlertmanagers(ctx):
				case <-ctx.Done():
				}
			})
		}
		c.check(now)
		if reader != nil {
			close(reader)
			reader = nil
		}
		select {
		case <-ctx.Done():
			return
		case c.alertmanagers = <-unreachable:
		case reader = <-m.readers:
			lastRead = time.Now()
		case <-m.phaseChanged:
		case <-tick.C:
			c.fresh = false
		}
	}
}

// refresh has the list brought up to date. It gives up after refreshTimeout, since the search may hang with the node's disk.
func (m *Monitor) refresh() {
	timeout := time.NewTimer(refreshTimeout)
	defer timeout.Stop()
	done := make(chan struct{})
	select {
	case m.readers <- done:
		select {
		case <-done:
		case <-timeout.C:
		}
	case <-timeout.C:
	}
}

func (m *Monitor) ownConditions() []cluster.HealthCondition {
	if list := m.conditions.Load(); list != nil {
		return *list
	}
	return nil
}

// signal sends on a channel with a buffer of one, unless a value is waiting there already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
