package problems

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// checker is the state of Monitor.Run.
type checker struct {
	*Monitor
	joiningSince time.Time // see withoutPremature
	since        map[cluster.HealthCondition]time.Time
	steady       Steady
	log          changeLog
	// alertmanagers that did not respond to the last check.
	alertmanagers []string
	starvation    starvation

	// The remaining fields are costly to compute, and are kept until the next tick.
	fresh              bool
	metrics            metricHistory
	failingRules       []Rule
	paused             []string
	ruleStateFull      bool
	differingRuleFiles []string
	targets            int // see nodeState
	failure            string
	overlaps           int
	overlap            string
	pushUsage          []push.Usage
	memory             []cluster.HealthCondition
	clientCertificates map[secretfile.ClientCertificate]clientChain
}

// check updates this node's conditions and the list.
func (c *checker) check(now time.Time) {
	if !c.fresh {
		c.fresh = true
		if err := c.metrics.read(now, c.opts.Registry.watched); err != nil {
			c.opts.Logger.Debug("Could not read all metrics of this node", "err", err)
		}
		c.failingRules, c.paused = c.rules.Load().failing(), c.rules.Load().paused()
		c.ruleStateFull = c.rules.Load().isFull()
		c.differingRuleFiles = c.rules.Load().differingFiles()
		c.targets, c.failure = c.failingTargets()
		c.memory = c.memoryConditions()
		c.readClientCertificates()
		if g := c.gateway.Load(); g != nil {
			c.overlaps, c.overlap = g.Overlaps()
			groups, bytes := g.Usage()
			c.pushUsage = []push.Usage{groups, bytes}
		}
	}
	conditions := slices.Concat(c.raftConditions(), c.accessConditions(), conditionsOf(now, c.nodeState()), c.relabelConditions(now), c.startConditions(), c.queryConditions())
	conditions = append(conditions, c.rules.Load().conditions()...)
	conditions = slices.Concat(conditions, c.networkConditions(), c.flagConditions(), c.collisionConditions(), c.rescueConditions(), c.memory, c.tlsConditions(), c.restartConditions())
	conditions = append(conditions, c.invalidTargetConditions()...)
	conditions = append(conditions, c.failingDiscoveries()...) // Last, since gossip drops what exceeds its limit.
	own, before := c.dated(now, conditions), c.ownConditions()
	c.conditions.Store(&own)
	if !slices.EqualFunc(own, before, func(a, b cluster.HealthCondition) bool { return a.ID == b.ID }) { // Texts may contain numbers that change all the time.
		signal(c.conditionsChanged)
	}
	list := c.steady.Look(now, c.withoutPremature(now, List(c.known(c.opts.Clock.Now(), own))))
	mute(list, c.opts.File().Barograph.Problems.Mute)
	c.list.Store(&list)
	c.log.update(c.opts.Logger, list)
	if c.Phase() == Serving { // The first self-scrape comes just before, and must not store what the node was waiting for.
		c.gauge.Set(list)
	}
}

// dated adds the time at which each condition first appeared. Its count may have changed since.
func (c *checker) dated(now time.Time, conditions []cluster.HealthCondition) []cluster.HealthCondition {
	before := c.since
	c.since = make(map[cluster.HealthCondition]time.Time, len(conditions))
	for i := range conditions {
		s := &conditions[i]
		key := cluster.HealthCondition{ID: s.ID, Text: s.Text}
		since, ok := before[key]
		if !ok {
			since = now.UTC().Truncate(time.Second)
		}
		c.since[key], s.Since = since, since
	}
	return conditions
}

// nodeState collects the inputs of conditionsOf.
func (c *checker) nodeState() *nodeState {
	o := &c.opts
	s := &nodeState{
		phase: c.Phase(), started: o.Started, dir: absolute(o.Flags.Storage.Path), metrics: &c.metrics,
		process: os.Getpid(), configFile: absolute(o.Flags.ConfigFile), targets: c.targets, failure: c.failure, alertmanagers: c.alertmanagers,
		sending: c.remoteWrite(), notBuilt: o.File().MissingDiscovery(), targetFiles: o.TargetFileErrors(), overlaps: c.overlaps, overlap: c.overlap,
		pushUsage: c.pushUsage,
	}
	s.unusableLimits = o.File().Users().UnusableLimits()
	s.settings, s.notificationsOff = c.settingsConditions(), o.File().Barograph.Notifications.Off()
	if status := c.alertmanager.Load(); status != nil {
		s.alertmanager, s.alertmanagerFile = (*status)(), absolute(o.Flags.AlertmanagerFile)
	}
	if o.Flags.Cluster.Name != "" {
		s.shards = shardsOfOperator(o.File().Jobs())
	}
	if scraper := c.scraper.Load(); scraper != nil {
		s.duplicates = scraper.Duplicates()
	}
	if usage, err := o.FS.GetDiskUsage(s.dir); err == nil {
		s.disk = usage
	}
	if missing := c.missing.Load(); missing != nil {
		s.missingShards = (*missing)()
	}
	if lastError := c.backupError.Load(); lastError != nil {
		s.backupError = (*lastError)()
	}
	s.oldPeers = c.oldPeers.recent()
	if cause := c.queryLogError.Load(); cause != nil {
		s.queryLogError = (*cause)()
	}
	if why := c.reloadError.Load(); why != nil {
		s.refused = *why
	}
	if m := c.member.Load(); m != nil {
		s.hintBytes, s.maxHintBytes = m.hintBytes()
		s.drift = m.Sharing.Drift()
		if s.phase == Starting {
			s.waits = m.Cluster.Waits()
		}
	}
	return s
}

// absolute returns the absolute path, since users run commands in other directories than the node's.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// known collects the inputs of List.
func (c *checker) known(now time.Time, own []cluster.HealthCondition) Known {
	o, m := &c.opts, c.member.Load()
	k := Known{Status: c.status(), Standalone: o.Flags.Cluster.Name == "", Admin: o.Flags.Web.EnableAdminAPI, Rules: c.failingRules, Paused: c.paused, Now: now, Started: o.Started}
	k.RuleStateFull = c.ruleStateFull
	k.KeysDiffer = len(c.metrics.grew("gossip_key_mismatches_total", time.Now().Add(-2*recently))) > 0
	k.DifferingRuleFiles = c.differingRuleFiles
	k.RemoteWrite = c.remoteWrite()
	k.Replay = c.Replay()
	k.StorageLoss = c.storageLoss()
	if lost := c.lostParts.Load(); lost != nil {
		k.LostParts = (*lost)()
	}
	if status := c.retentionStatus.Load(); status != nil && c.Phase() == Serving {
		k.Retention = (*status)()
	}
	if follow := o.File().Follow(); follow != nil {
		k.FollowInterval = follow.Interval()
		k.Archive = follow.Archive
	}
	for i := range k.Status.Nodes {
		if s := &k.Status.Nodes[i]; s.ID == k.Status.Self {
			s.Conditions = own // Gossip is a little behind.
		}
	}
	c.addUnfit(&k.Status)
	switch {
	case m == nil:
		k.Status.Waits = "" // It replays its write-ahead log, as at every start.
	case c.Phase() == Serving:
		k.Unanswered, k.Silent = m.unanswered(now), m.Silent()
		k.DialErrors = m.dialErrors()
		k.Links = m.Cluster.Links().Links()
		k.Shortfall = m.Horizon.Shortfall()
		k.Differences = m.differences()
	}
	if votes := c.backupVotes.Load(); votes != nil && c.Phase() == Serving {
		k.addBackupVotes((*votes)())
	}
	if m != nil && m.View() != nil { // In any phase, or a node that stops would resolve the alarm.
		k.Lost = m.View().Lost()
	}
	return k
}

// failing returns the rules whose last evaluation failed, on any node. r may be nil.
func (r *ruleState) failing() (failing []Rule) {
	if r == nil {
		return nil
	}
	some := false
	view, _ := r.ledger.View()
	for _, g := range view.Groups {
		for i := range g.Rules {
			some = some || g.Rules[i].Err != ""
		}
	}
	if !some { // Status is slower: it reads all groups.
		return nil
	}
	for _, g := range r.ruler.Status() {
		for i := range g.Rules {
			if rule := &g.Rules[i]; rule.Err != "" {
				failing = append(failing, Rule{
					File: origin(g), Group: rules.Shorten(g.Name), Name: rules.Shorten(rule.Name), Err: rule.Err, MissingRegion: rule.MissingRegion,
				})
			}
		}
	}
	return failing
}

// failingTargets returns the number of targets and the first error if no target of this node can be scraped, else 0.
func (c *checker) failingTargets() (targets int, failure string) {
	down, up := c.metrics.lastIncrease("scrape_scrapes_total", "down"), c.metrics.lastIncrease("scrape_scrapes_total", "up")
	s := c.scraper.Load()
	if s == nil || !up.Before(down) {
		return 0, ""
	}
	for _, t := range s.Active() {
		if t.Health != scrape.Down {
			return 0, ""
		}
		if targets++; failure == "" {
			failure = t.Target.String() + ": " + t.LastError
		}
	}
	return targets, failure
}
