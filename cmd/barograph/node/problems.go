package node

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/plan"
)

// troubles holds the latest list of problems and its inputs. Readers get it even while the node starts or hangs.
type troubles struct {
	metrics prometheus.Gatherer          // the metrics that figures reads
	gateway atomic.Pointer[push.Gateway] // nil before the node takes pushes
	member  atomic.Pointer[member]       // nil on a single node, and while the storage opens
	refused atomic.Pointer[string]       // the error of the last reload of the configuration; nil if it succeeded
	signs   atomic.Pointer[[]cluster.HealthCondition]
	news    chan struct{} // receives a value when the set of signs changes
	list    atomic.Pointer[[]problems.Problem]
	gauge   *problems.Gauge
	readers chan chan struct{} // a reader of the list sends a channel, which is closed when the list is up to date
	phased  chan struct{}      // receives a value when the node's phase changes
}

func (t *troubles) init(reg prometheus.Registerer, metrics prometheus.Gatherer) {
	t.metrics, t.gauge = metrics, problems.NewGauge(reg)
	t.news, t.phased, t.readers = make(chan struct{}, 1), make(chan struct{}, 1), make(chan chan struct{})
}

const (
	// figuresEvery is the interval at which the node reads its metrics and searches for problems.
	figuresEvery = 5 * time.Second
	// refreshTimeout is how long a reader waits for a new list before it gets the last one.
	refreshTimeout = 250 * time.Millisecond
	// alertmanagersEvery is the interval between checks of Alertmanagers, for readingFor after a client has read the list.
	// Otherwise only failed alerts show that one is unreachable.
	alertmanagersEvery = 10 * time.Second
	readingFor         = 20 * time.Second
)

// signs are the problems that only this node can detect, for other nodes.
func (n *Node) signs(time.Time) []cluster.HealthCondition {
	if list := n.troubles.signs.Load(); list != nil {
		return *list
	}
	return nil
}

// watch is the state of the loop that searches for problems.
type watch struct {
	node     *Node
	figures  figures
	fresh    bool // the figures have been read since the last tick
	since    map[cluster.HealthCondition]time.Time
	steady   problems.Steady
	rules    []problems.Rule
	targets  int
	failure  string
	overlaps int // see condition
	overlap  string
	// alertmanagers that do not answer. A finished check sends them to checks.
	alertmanagers []string
	checks        chan []string
	checked       time.Time
}

// watchProblems searches for problems until ctx ends: at an interval, when the node's phase changes, and when a client reads the list.
func (n *Node) watchProblems(ctx context.Context) {
	w := watch{node: n, since: map[cluster.HealthCondition]time.Time{}, checks: make(chan []string, 1)}
	var checks sync.WaitGroup
	defer checks.Wait()
	tick := time.NewTicker(figuresEvery)
	defer tick.Stop()
	var asked time.Time
	var reader chan struct{}
	for {
		now := time.Now()
		if now.Sub(asked).Abs() >= readingFor {
			w.alertmanagers = nil
		} else if now.Sub(w.checked).Abs() >= alertmanagersEvery {
			w.checked = now
			checks.Go(func() {
				failing := n.notifier.Check(ctx)
				select {
				case w.checks <- failing:
				case <-ctx.Done():
				}
			})
		}
		w.look(now)
		if reader != nil {
			close(reader)
			reader = nil
		}
		select {
		case <-ctx.Done():
			return
		case w.alertmanagers = <-w.checks:
		case reader = <-n.troubles.readers:
			asked = time.Now()
		case <-n.troubles.phased:
		case <-tick.C:
			w.fresh = false
		}
	}
}

// refresh has the list brought up to date. It gives up after refreshTimeout, since the search may hang with the node's disk.
func (t *troubles) refresh() {
	timeout := time.NewTimer(refreshTimeout)
	defer timeout.Stop()
	done := make(chan struct{})
	select {
	case t.readers <- done:
		select {
		case <-done:
		case <-timeout.C:
		}
	case <-timeout.C:
	}
}

// signal sends on a channel with a buffer of one, unless a value is waiting there already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (w *watch) look(now time.Time) {
	n := w.node
	if !w.fresh {
		w.fresh = true
		if err := w.figures.read(now, n.troubles.metrics); err != nil {
			n.logger.Debug("Could not read all metrics of this node", "err", err)
		}
		w.rules = n.failingRules()
		w.targets, w.failure = n.failingTargets(&w.figures)
		if g := n.troubles.gateway.Load(); g != nil {
			w.overlaps, w.overlap = g.Overlaps()
		}
	}
	signs, before := w.dated(now, signsOf(now, w.condition())), n.signs(now)
	n.troubles.signs.Store(&signs)
	if !slices.EqualFunc(signs, before, func(a, b cluster.HealthCondition) bool { return a.ID == b.ID }) { // Texts may contain numbers that change all the time.
		signal(n.troubles.news)
	}
	list := w.steady.Look(now, problems.List(w.known(now, signs)))
	n.troubles.list.Store(&list)
	if n.Ready() { // The first self-scrape comes just before, and must not store what the node was waiting for.
		n.troubles.gauge.Set(list)
	}
}

// dated adds the time at which each sign first appeared. Its count may have changed since.
func (w *watch) dated(now time.Time, signs []cluster.HealthCondition) []cluster.HealthCondition {
	before := w.since
	w.since = make(map[cluster.HealthCondition]time.Time, len(signs))
	for i := range signs {
		s := &signs[i]
		key := cluster.HealthCondition{ID: s.ID, Text: s.Text}
		since, ok := before[key]
		if !ok {
			since = now.UTC().Truncate(time.Second)
		}
		w.since[key], s.Since = since, since
	}
	return signs
}

// condition collects the inputs of signsOf.
func (w *watch) condition() *condition {
	n := w.node
	c := &condition{
		phase: phase(n.phase.Load()), started: n.started, dir: whole(n.cfg.Storage.Path), figures: &w.figures,
		process: os.Getpid(), configFile: whole(n.cfg.ConfigFile), targets: w.targets, failure: w.failure, alertmanagers: w.alertmanagers,
		notBuilt: n.file.Load().MissingDiscovery(), targetFiles: n.discovery.FileErrors(), overlaps: w.overlaps, overlap: w.overlap,
	}
	if s := n.scraper.Load(); s != nil {
		c.duplicates = s.Duplicates()
	}
	if c.phase == starting {
		c.waits = strings.TrimPrefix(n.waits(), ": ")
	}
	if usage, err := n.cfg.disk.GetDiskUsage(c.dir); err == nil {
		c.disk = usage
	}
	if why := n.troubles.refused.Load(); why != nil {
		c.refused = *why
	}
	if r := n.troubles.member.Load(); r != nil {
		c.kept, c.room = r.kept()
		if d := r.sharing.Drift(); d != nil {
			c.differs = d.Node + "\n" + d.Difference
		}
	}
	return c
}

// whole returns the absolute path, since users run commands in other directories than the node's.
func whole(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// kept returns the number of bytes buffered for each unavailable node, by name, and the limit for each.
func (r *member) kept() (bytes map[string]int64, room int64) {
	bytes = map[string]int64{}
	if p := r.cluster.Placement(); p != nil {
		for _, id := range r.outbox.Waiting() {
			if n, ok := p.Node(id); ok {
				bytes[n.Name] = r.outbox.Bytes(id)
			}
		}
	}
	return bytes, r.room
}

// known collects the inputs of problems.List.
func (w *watch) known(now time.Time, own []cluster.HealthCondition) problems.Known {
	n := w.node
	k := problems.Known{Status: n.nodesStatus(), Alone: n.cfg.Cluster.Name == "", Admin: n.cfg.Web.EnableAdminAPI, Rules: w.rules, Now: now, Started: n.started}
	if c := n.file.Load().Follow(); c != nil {
		k.FollowInterval = c.Interval()
	}
	if n.cluster.Load() == nil {
		k.Status.Waits = "" // It replays its write-ahead log, as at every start.
	}
	for i := range k.Status.Nodes {
		if s := &k.Status.Nodes[i]; s.ID == k.Status.Self {
			s.Conditions = own // Gossip is a little behind.
		}
	}
	if r := n.troubles.member.Load(); r != nil && phase(n.phase.Load()) == serving {
		k.Unanswered, k.Silent = r.unanswered(now), r.silent()
	}
	return k
}

// silent returns the nodes that are alive in gossip, but do not answer this node.
func (r *member) silent() (ids []string) {
	if p := r.cluster.Placement(); p != nil {
		for i := range p.Nodes {
			if id := p.Nodes[i].ID; r.cluster.Alive(id) && r.lacking.Silent(id) {
				ids = append(ids, id.String())
			}
		}
	}
	return ids
}

// unanswered returns the time range for which queries currently fail; nil if none do.
func (r *member) unanswered(now time.Time) *problems.Span {
	view := r.view.Load()
	if view == nil {
		return nil
	}
	mint, maxt := r.db.KeptFrom(now), now.UnixMilli()
	missing := plan.Make(plan.Query{Mint: mint, Maxt: maxt}, *view).Missing
	if len(missing) == 0 {
		return nil
	}
	first, last := missing[0].Mint, missing[0].Maxt
	for _, m := range missing {
		first, last = min(first, m.Mint), max(last, m.Maxt)
	}
	var s problems.Span
	if first > mint {
		s.From = time.UnixMilli(first).UTC()
	}
	if last < maxt {
		s.To = time.UnixMilli(last).UTC()
	}
	return &s
}

// failingRules returns the rules whose last evaluation failed, on any node.
func (n *Node) failingRules() (failing []problems.Rule) {
	r := n.ruling.Load()
	if r == nil {
		return nil
	}
	any := false
	view, _ := r.ledger.View()
	for _, g := range view.Groups {
		for i := range g.Rules {
			any = any || g.Rules[i].Err != ""
		}
	}
	if !any { // Status is slower: it reads all groups.
		return nil
	}
	for _, g := range r.Status() {
		for i := range g.Rules {
			if rule := &g.Rules[i]; rule.Err != "" {
				failing = append(failing, problems.Rule{File: g.Namespace, Group: g.Name, Name: rule.Name, Err: rule.Err})
			}
		}
	}
	return failing
}

// failingTargets returns the number of targets and the first error if no target of this node can be scraped, else 0.
func (n *Node) failingTargets(f *figures) (targets int, failure string) {
	down, up := f.rose[figure{"scrape_scrapes_total", "down"}], f.rose[figure{"scrape_scrapes_total", "up"}]
	s := n.scraper.Load()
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

// problems returns the list with commands for the URL of this node.
func (n *Node) problems(url string) []problems.Problem {
	n.troubles.refresh()
	list := []problems.Problem{}
	if found := n.troubles.list.Load(); found != nil {
		for _, p := range *found {
			list = append(list, p.At(url))
		}
	}
	return list
}

// askedAt is the URL of this node for the client of a request: --web.external-url, or the address that the client has used.
func (n *Node) askedAt(r *http.Request) string {
	switch {
	case n.cfg.Web.ExternalURL != "":
		return n.external.String()
	case r.TLS != nil:
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// serveProblems also answers while the node starts.
func (n *Node) serveProblems(w http.ResponseWriter, r *http.Request) {
	cluster.Respond(w, struct {
		Problems []problems.Problem `json:"problems"`
	}{n.problems(n.askedAt(r))})
}

// notifications returns the list of problems in Prometheus' format.
func (n *Node) notifications() []api.Notification {
	list := []api.Notification{}
	for _, p := range n.problems(n.external.String()) {
		list = append(list, api.Notification{Text: strings.TrimSpace(p.Text + " " + p.Mend + " " + p.Command), Date: p.Since, Active: true})
	}
	return list
}

// serveNotifications answers while the node starts and the API is not there yet.
func (n *Node) serveNotifications(w http.ResponseWriter, _ *http.Request) {
	cluster.Respond(w, n.notifications())
}
