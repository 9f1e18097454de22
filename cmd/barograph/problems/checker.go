package problems

import (
	"cmp"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/integrity"
)

// checker is the state of Monitor.Run.
type checker struct {
	*Monitor
	state        nodeState
	since        map[Condition]time.Time // see dated
	joiningSince time.Time               // see withoutPremature
	steady       Steady
	log          changeLog

	// These inputs of List are read at each tick.
	rules         ruleSummary
	keyMismatches counterHistory
}

func newChecker(m *Monitor) *checker {
	return &checker{Monitor: m, state: nodeState{Options: &m.opts, monitor: m, isTick: true, conditions: map[string]conditionState{}}}
}

// check updates this node's conditions and the list.
func (c *checker) check(now time.Time) {
	// Detect what only this node can see. The others hear at once if a condition begins or ends, but not of a new text, since
	// texts may contain numbers that change all the time.
	s := &c.state
	own, before := c.dated(now, s.detect(now)), c.ownConditions()
	c.conditions.Store(&own)
	if !slices.EqualFunc(own, before, func(a, b Condition) bool { return a.ID == b.ID }) {
		signal(c.conditionsChanged)
	}

	// Make the list of the whole cluster.
	if s.isTick {
		c.rules = summarizeRules(s.Ruler, s.Ledger)
		c.keyMismatches.update(now, total(from(s.Cluster, Cluster.KeyMismatches)))
	}
	list := c.steady.Look(now, c.withoutPremature(now, List(c.known(c.opts.Clock.Now(), own))))
	mute(list, c.opts.File().Barograph.Problems.Mute)

	// Hand it out. The first self-scrape comes just before the node serves, and must not store what the node was waiting for.
	c.list.Store(&list)
	c.log.update(c.opts.Logger, list)
	if c.Phase() == Serving {
		c.gauge.Set(list)
	}
}

// dated adds the time at which each condition first appeared. Its count may have changed since.
func (c *checker) dated(now time.Time, conditions []Condition) []Condition {
	before := c.since
	c.since = make(map[Condition]time.Time, len(conditions))
	for i := range conditions {
		s := &conditions[i]
		key := Condition{ID: s.ID, Text: s.Text}
		since, ok := before[key]
		if !ok {
			since = now.UTC().Truncate(time.Second)
		}
		c.since[key], s.Since = since, since
	}
	return conditions
}

// known collects the inputs of List.
func (c *checker) known(now time.Time, own []Condition) Known {
	o, isServing, s := &c.opts, c.Phase() == Serving, c.sources.Load()
	k := Known{
		Status: c.status(), Standalone: o.Flags.Cluster.Name == "", Admin: o.Flags.Web.EnableAdminAPI, Now: now, Started: o.Started,
		Rules: c.rules.failing, Paused: c.rules.paused, RuleStateFull: c.rules.isFull, DifferingRuleFiles: c.rules.differingFiles,
		KeysDiffer:  len(c.keyMismatches.increasedSince(time.Now().Add(-2*recently))) > 0,
		RemoteWrite: from(s.RemoteWrite, RemoteWrite.Overview), Replay: c.Replay(),
	}
	if follow := o.File().Follow(); follow != nil {
		k.FollowInterval, k.Archive = follow.Interval(), follow.Archive
	}

	// In a cluster, repair takes care of what one data directory has lost.
	if k.Standalone {
		dir := o.Flags.Storage.Path
		k.StorageLoss = StorageLoss{Cause: storage.RecordedLoss(o.FS, dir), File: absolute(filepath.Join(dir, integrity.LossFile))}
		k.LostParts = from(s.Store, Store.LostParts)
	}

	// Gossip is a little behind with this node's own conditions, and has none for a node that is unfit.
	for i := range k.Status.Nodes {
		if n := &k.Status.Nodes[i]; n.ID == k.Status.Self {
			n.Conditions = own
		}
	}
	addUnfit(&k.Status, s.Fitness)

	switch {
	case s.Cluster == nil:
		k.Status.Waits = "" // It replays its write-ahead log, as at every start.
	case isServing:
		k.Unanswered, k.Silent, k.DialErrors = s.unanswered(now), s.Silent(), s.dialErrors()
		k.Links, k.Shortfall, k.Differences = s.Cluster.Links().Links(), s.Horizon.Shortfall(), s.differences()
	}
	if isServing {
		k.Retention = from(s.RetentionRules, RetentionRules.Status)
		k.addBackupVotes(from(s.Backup, Backup.Votes))
	}

	// Losses are listed in any phase, or a node that stops would resolve the alarm.
	if s.Cluster != nil && s.View() != nil {
		k.Lost = s.View().Lost()
	}
	return k
}

// withoutPremature leaves out that other nodes are missing while a starting node has had no time to find them.
func (c *checker) withoutPremature(now time.Time, list []Problem) []Problem {
	if c.Phase() != Starting || c.sources.Load().Cluster == nil {
		return list
	}
	if c.joiningSince.IsZero() {
		c.joiningSince = now
	}
	if now.Sub(c.joiningSince) >= checkInterval {
		return list
	}
	return slices.DeleteFunc(list, func(p Problem) bool { return p.ID == nodeDead.id || p.ID == writesFail.id || p.ID == queriesFail.id })
}

// nodeState is what conditions are detected from: the components of the node, and the values that several kinds must see alike.
type nodeState struct {
	*Options
	*Sources
	monitor *Monitor
	// isTick is set for the first check, and for one in each checkInterval.
	isTick bool
	// unreachable are the Alertmanagers that did not respond to the last probe.
	unreachable []string

	// These are read for each check.
	now          time.Time
	phase        Phase
	file         *config.File
	dataDir      string
	disk         vfs.DiskUsage // zero if the file system does not report it
	retention    retention.Status
	alertmanager alertmanager.Status
	web          webconfig.Status

	// These are read at each tick.
	storage    storage.Health
	outbox     outbox.Health
	raftPaused bool
	backup     backupProgress

	// These last from check to check. history is that of the kind that is being detected.
	conditions         map[string]conditionState
	history            counterHistory
	droppedMetrics     droppedMetrics
	clientCertificates map[secretfile.ClientCertificate]clientChain
}

// detect returns the conditions of this node in the order of gossip, without their times.
func (s *nodeState) detect(now time.Time) (all []Condition) {
	// The phase is read first, so that a node that serves has all of its sources.
	s.now, s.phase, s.Sources, s.file = now, s.monitor.Phase(), s.monitor.sources.Load(), s.File()
	if s.isTick {
		s.storage, s.outbox, s.raftPaused = s.Storage.Health(), from(s.Outbox, Outbox.Health), s.RaftPaused.Load()
		s.backup.update(now, from(s.Backup, Backup.Health))
	}
	s.retention, s.alertmanager, s.web = s.Retention.Status(), from(s.Alertmanager, Alertmanager.Status), s.Web.Status()
	s.dataDir, s.disk = absolute(s.Flags.Storage.Path), vfs.DiskUsage{}
	if usage, err := s.FS.GetDiskUsage(s.dataDir); err == nil {
		s.disk = usage
	}

	var found []detection
	for _, c := range conditions() {
		found = append(found, c.check(s)...)
	}
	slices.SortStableFunc(found, func(a, b detection) int { return cmp.Compare(a.position, b.position) })
	for _, d := range found {
		all = append(all, d.Condition)
	}
	return all
}

// How long a condition stays after an event.
const (
	// recently is for events that would repeat soon if the problem remained.
	recently = time.Minute
	// lately is for rare events.
	lately = 15 * time.Minute
	// corruptionWindow is for corrupt files, and for samples that were given up.
	corruptionWindow = time.Hour
)

// counts are the values of some counters, by what they count.
type counts = map[string]float64

// total returns the counts of a single counter.
func total(value float64) counts { return counts{"": value} }

// counterHistory has the times at which some counters last increased. The zero value is ready for use.
type counterHistory struct {
	values    counts
	increased map[string]time.Time
}

// update records the current values. A new counter has increased unless it is 0, and one that is gone is forgotten.
func (h *counterHistory) update(now time.Time, values counts) {
	increased := make(map[string]time.Time, len(values))
	for key, value := range values {
		increased[key] = h.increased[key]
		if value > h.values[key] {
			increased[key] = now
		}
	}
	h.values, h.increased = values, increased
}

// increasedSince returns the sorted keys of the counters that have increased after a time.
func (h *counterHistory) increasedSince(since time.Time) (keys []string) {
	for key, at := range h.increased {
		if at.After(since) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// eachIncrease detects a condition for each counter that has increased within a window. Its key is the payload.
func eachIncrease(window time.Duration) func(*nodeState) []string {
	return func(s *nodeState) []string { return s.history.increasedSince(s.now.Add(-window)) }
}

// anyIncrease detects a condition if any counter has increased within a window.
func anyIncrease(window time.Duration) func(*nodeState) []none {
	return func(s *nodeState) []none { return when(len(s.history.increasedSince(s.now.Add(-window))) > 0, none{}) }
}
