package api

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/storage/frame"
)

// Targets has the scrape targets of all nodes. A nil function returns nothing.
type Targets struct {
	// Active returns the targets of all nodes. Leaving out their discovered labels halves the time. An error names the
	// nodes that did not respond.
	Active func(_ context.Context, discovered bool) ([]Target, error)
	// Metadata returns the metadata of the metrics that targets expose.
	Metadata func(context.Context, MetadataQuery) ([]TargetMetadata, error)
	// Inactive returns the invalid targets of all nodes and, if dropped is set, the dropped ones. An error names the nodes that
	// did not respond.
	Inactive func(_ context.Context, dropped bool) ([]InactiveTarget, error)
	Pools    func() []string
	// Config returns the scrape configuration of a pool as YAML and its relabelling rules, both without secrets.
	Config func(pool string) (text string, rules []*relabel.Config, err error)
}

// Target is one endpoint that is scraped.
type Target struct {
	DiscoveredLabels labels.Labels `json:"discoveredLabels"`
	Labels           labels.Labels `json:"labels"`

	ScrapePool string `json:"scrapePool"`
	ScrapeURL  string `json:"scrapeUrl"`
	// GlobalURL is the URL for other hosts.
	GlobalURL string `json:"globalUrl"`

	LastError  string    `json:"lastError"`
	LastScrape time.Time `json:"lastScrape"`
	// LastScrapeDuration in seconds.
	LastScrapeDuration float64 `json:"lastScrapeDuration"`
	// LastScrapeSamples is how many samples the target exposed.
	LastScrapeSamples int `json:"lastScrapeSamples"`
	// Health is "up", "down" or "unknown".
	Health         string `json:"health"`
	ScrapeInterval string `json:"scrapeInterval"`
	ScrapeTimeout  string `json:"scrapeTimeout"`
	// Node scrapes the target; empty without a cluster.
	Node string `json:"node,omitempty"`
}

// MetadataQuery selects metadata of targets.
type MetadataQuery struct {
	Targets []*labels.Matcher // all must match
	Metric  string            // empty: all
	// Limit is the most results; less than 0 is no limit.
	Limit int
	// Distinct leaves out results that equal those of another target.
	Distinct bool
}

// TargetMetadata is a target's metadata of a metric.
type TargetMetadata struct {
	Target labels.Labels `json:"target"`
	frame.Metadata
}

// Select returns the selected metadata of the targets with these labels.
func (q *MetadataQuery) Select(targets iter.Seq2[labels.Labels, []frame.Metadata]) (found []TargetMetadata) {
	known := map[frame.Metadata]bool{}
	for ls, all := range targets {
		if q.Limit >= 0 && len(found) >= q.Limit {
			break
		}
		if !matches(ls, q.Targets) {
			continue
		}
		for _, m := range all {
			if q.Metric != "" && q.Metric != m.Metric || q.Distinct && known[m] {
				continue
			}
			known[m] = q.Distinct
			found = append(found, TargetMetadata{ls, m})
		}
	}
	return found
}

// InactiveTarget is a discovered target that is not scraped: it is invalid, or relabelling dropped it.
type InactiveTarget struct {
	DiscoveredLabels labels.Labels `json:"discoveredLabels"`
	ScrapePool       string        `json:"scrapePool"`
	// Error says why it is invalid. It is empty for a dropped target.
	Error string `json:"error,omitempty"`
	// DroppedInPool is set for a dropped target. It counts those of its pool, including the ones beyond keep_dropped_targets.
	DroppedInPool int `json:"droppedInPool,omitempty"`
}

// droppedTarget is a target that relabelling dropped.
type droppedTarget struct {
	DiscoveredLabels labels.Labels `json:"discoveredLabels"`
	ScrapePool       string        `json:"scrapePool"`
	// DroppedBy describes the rule that dropped it.
	DroppedBy string `json:"droppedBy,omitempty"`
}

// targetList is Prometheus' response, and the invalid targets.
type targetList struct {
	ActiveTargets       []Target         `json:"activeTargets"`
	DroppedTargets      []droppedTarget  `json:"droppedTargets"`
	DroppedTargetCounts map[string]int   `json:"droppedTargetCounts"`
	InvalidTargets      []InactiveTarget `json:"invalidTargets,omitempty"`
}

func (a *API) targets(r request) (response, error) {
	pool, state := r.value("scrapePool"), strings.ToLower(r.value("state"))
	all, src := state == "" || state == "any", a.opts.Targets
	wantsActive, wantsDropped := all || state == "active", all || state == "dropped"
	discovered := true
	if s := r.value("exclude_discovered_labels"); s != "" {
		exclude, err := strconv.ParseBool(s)
		if err != nil {
			return response{}, badParam("exclude_discovered_labels", err)
		}
		discovered = !exclude
	}

	// Both lists may have to wait for a node that does not respond.
	var (
		active                 []Target
		inactive               []InactiveTarget
		activeErr, inactiveErr error
		gathering              sync.WaitGroup
	)
	if src.Inactive != nil {
		gathering.Go(func() { inactive, inactiveErr = src.Inactive(r.Context(), wantsDropped) })
	}
	if wantsActive && src.Active != nil {
		active, activeErr = src.Active(r.Context(), discovered)
	}
	gathering.Wait()

	data := targetList{ActiveTargets: []Target{}, DroppedTargets: []droppedTarget{}}
	if wantsDropped {
		data.DroppedTargetCounts = src.countDropped(inactive)
	}
	for _, t := range active {
		if pool == "" || t.ScrapePool == pool {
			data.ActiveTargets = append(data.ActiveTargets, t)
		}
	}
	slices.SortStableFunc(data.ActiveTargets, func(x, y Target) int {
		return cmp.Or(strings.Compare(x.ScrapePool, y.ScrapePool), strings.Compare(x.ScrapeURL, y.ScrapeURL), labels.Compare(x.Labels, y.Labels))
	})
	slices.SortStableFunc(inactive, func(x, y InactiveTarget) int { return strings.Compare(x.ScrapePool, y.ScrapePool) })
	for _, t := range inactive {
		switch {
		case pool != "" && t.ScrapePool != pool:
		case t.Error != "":
			data.InvalidTargets = append(data.InvalidTargets, t)
		case wantsDropped:
			data.DroppedTargets = append(data.DroppedTargets, droppedTarget{DiscoveredLabels: t.DiscoveredLabels, ScrapePool: t.ScrapePool})
		}
	}
	src.explain(data.DroppedTargets)

	ans := response{data: data}
	if err := cmp.Or(activeErr, inactiveErr); err != nil {
		ans.warnings.Add(err)
	}
	return ans, nil
}

// countDropped returns the number of dropped targets of each pool. Nodes may have discovered different ones, so there can be more
// than any of them has counted.
func (s *Targets) countDropped(inactive []InactiveTarget) map[string]int {
	counts, listed := map[string]int{}, map[string]int{}
	if s.Pools != nil {
		for _, pool := range s.Pools() {
			counts[pool] = 0
		}
	}
	for _, t := range inactive {
		if t.Error == "" {
			listed[t.ScrapePool]++
			counts[t.ScrapePool] = max(counts[t.ScrapePool], listed[t.ScrapePool], t.DroppedInPool)
		}
	}
	return counts
}

// targetMetadata is the metadata of a metric, with its target.
type targetMetadata struct {
	Target labels.Labels `json:"target"`
	Metric string        `json:"metric,omitempty"`
	description
}

func (a *API) targetsMetadata(r request) (response, error) {
	limit, err := r.number("limit", -1)
	if err != nil {
		return response{}, err
	}
	var wanted []*labels.Matcher
	if s := r.value("match_target"); s != "" {
		if wanted, err = a.opts.Engine.ParseSelector(r.Context(), s); err != nil {
			return response{}, badParam("match_target", err)
		}
	}
	found := []targetMetadata{}
	if a.opts.Targets.Metadata == nil {
		return response{data: found}, nil
	}
	var ans response
	metric := r.value("metric")
	all, err := a.opts.Targets.Metadata(r.Context(), MetadataQuery{Targets: wanted, Metric: metric, Limit: limit})
	if err != nil {
		ans.warnings.Add(err)
	}
	for _, m := range all {
		name := m.Metric
		if metric != "" { // The caller knows it.
			name = ""
		}
		found = append(found, targetMetadata{m.Target, name, describe(m.Metadata)})
	}
	ans.data = found
	return ans, nil
}

func matches(ls labels.Labels, ms []*labels.Matcher) bool {
	for _, m := range ms {
		if !m.Matches(ls.Get(m.Name)) {
			return false
		}
	}
	return true
}

func (a *API) scrapePools(request) (response, error) {
	pools := []string{}
	if a.opts.Targets.Pools != nil {
		pools = append(pools, a.opts.Targets.Pools()...)
	}
	slices.Sort(pools)
	return response{data: map[string][]string{"scrapePools": pools}}, nil
}

// poolConfig returns the configuration of the request's scrape pool.
func (a *API) poolConfig(r request) (string, []*relabel.Config, error) {
	pool := r.value("scrapePool")
	if pool == "" {
		return "", nil, fail(badData, errors.New("no scrapePool parameter provided"))
	}
	if a.opts.Targets.Config == nil {
		return "", nil, failf(badData, "error retrieving scrape config: scrape pool %q not found", pool)
	}
	text, rules, err := a.opts.Targets.Config(pool)
	if err != nil {
		return "", nil, failf(badData, "error retrieving scrape config: %w", err)
	}
	return text, rules, nil
}

func (a *API) scrapePoolConfig(r request) (response, error) {
	text, _, err := a.poolConfig(r)
	if err != nil {
		return response{}, err
	}
	return response{data: configYAML{text}}, nil
}
