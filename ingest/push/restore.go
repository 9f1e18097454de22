package push

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// windows are how far back the newest samples of a group are looked for, one after the other: mostly a restart took moments.
var windows = []time.Duration{10 * time.Minute, 3 * time.Hour, 3 * 24 * time.Hour, 100 * 365 * 24 * time.Hour}

// load finds the series of a group of which only the list is known, with their values. The group is held.
func (g *Gateway) load(ctx context.Context, one *group) error {
	if one.list == nil {
		return nil
	}
	ctx = scope.WithUser(ctx, nil) // Whoever has asked for the group, all of its series are loaded.
	list, err := groups.DecodeList(one.list)
	before := one.scope
	if err == nil {
		one.scope, err = g.scopes.decode(list.Scope)
	}
	if one.scope.Key() != before.Key() { // Another user has pushed to the group.
		one.unloaded = nil
	}
	if err != nil {
		g.opts.Logger.Error("A pushed group is not stored again until it is pushed", "group", one.key, "err", err)
		one.list, one.unlisted = nil, true
		return nil
	}
	found, err := g.readValues(ctx, one, list)
	if err != nil {
		return fmt.Errorf("find the series of %s: %w", one.key, err)
	}
	kinds := one.unloaded
	if one.scope == nil { // Otherwise the stored metadata is that of other users.
		kinds = g.kinds.get(ctx, g.opts)
	}
	now := g.now()
	one.list, one.unloaded = nil, nil
	for _, some := range []struct {
		series []series.Fingerprint
		ends   int64
	}{{list.Stay, 0}, {list.Ends, now + int64(g.every())}} {
		for _, fp := range some.series {
			s, ok := found[fp]
			if !ok || s.H == nil && s.FH == nil && value.IsStaleNaN(s.V) {
				one.unlisted = true // It has ended, or is older than what is kept.
				continue
			}
			one.restore(s, some.ends, kinds)
		}
	}
	if one.pushed == 0 && one.failed == 0 { // Relabelling drops their series.
		one.pushed = one.newest
	}
	return nil
}

// partialReadDelay is how long a group waits for a complete read. That outlasts a restart, but not the lookback of queries.
const partialReadDelay = time.Minute

// readValues is look, but settles for an incomplete read if a complete one stays impossible, as while one replica is down and
// another has lost samples. Otherwise the group would vanish from current queries without a warning, and its alerts would resolve.
func (g *Gateway) readValues(ctx context.Context, one *group, l groups.List) (map[series.Fingerprint]Last, error) {
	found, err := g.look(ctx, l)
	if err == nil {
		one.unreadableSince = time.Time{}
		return found, nil
	}
	if one.unreadableSince.IsZero() {
		one.unreadableSince = time.Now()
	}
	if g.opts.AllowPartial == nil || time.Since(one.unreadableSince) < partialReadDelay {
		return nil, err
	}

	// A node that can't even read the present may be cut off, while others accept newer pushes.
	now := g.now()
	if g.opts.Select(ctx, now, now, l.Common, func(Last) {}) != nil {
		return nil, err
	}

	// A series that is not found would be taken for ended.
	found, partialErr := g.look(g.opts.AllowPartial(ctx), l)
	if partialErr != nil || len(found) < len(l.Stay)+len(l.Ends) {
		return nil, err
	}
	g.retryLogger().Warn("Repeating a pushed group from incomplete replicas, which may lack its last push", "group", one.key, "err", err)
	one.unreadableSince = time.Time{}
	return found, nil
}

// look finds the newest samples of a list's series.
func (g *Gateway) look(ctx context.Context, l groups.List) (map[series.Fingerprint]Last, error) {
	all := len(l.Stay) + len(l.Ends)
	wanted := make(map[series.Fingerprint]bool, all)
	for _, some := range [][]series.Fingerprint{l.Stay, l.Ends} {
		for _, fp := range some {
			wanted[fp] = true
		}
	}
	found := make(map[series.Fingerprint]Last, all)
	now := g.now()
	for _, w := range windows {
		err := g.opts.Select(ctx, now-w.Milliseconds(), now+int64(g.every()), l.Common, func(s Last) {
			fp := series.FromLabels(nil, s.Labels).Fingerprint()
			if _, known := found[fp]; wanted[fp] && !known {
				found[fp] = s
			}
		})
		if err != nil || len(found) == all {
			return found, err
		}
	}
	return found, nil
}

// restore adds a member as storage has it.
func (g *group) restore(s Last, ends int64, kinds map[string]kind) {
	stored, err := exposition.NewSeries(g.hasher, s.Labels)
	if err != nil || !contains(g.scope, stored.Labels) {
		return
	}
	m := &member{series: stored, pushed: g.view.pushed(g.hasher, stored, g.scope), value: s.V, stored: s.T, ends: ends, found: true}
	if s.H != nil || s.FH != nil {
		m.native = &native{s.H, s.FH}
	}
	name := familyOf(string(m.pushed.Labels.Get(model.MetricNameLabel)), func(name string) (dto.MetricType, bool) {
		k, ok := kinds[name]
		return k.typ, ok
	})
	if k, ok := kinds[name]; ok && g.families[name] == nil {
		g.families[name] = newFamily(name, k)
	}
	switch m.family = g.familyOf(m.pushed); m.family {
	case successes:
		g.pushed = int64(math.Round(s.V * 1000))
	case failures:
		g.failed = int64(math.Round(s.V * 1000))
	}
	g.members, g.closing = append(g.members, m), g.closing || ends != 0
	g.newest = max(g.newest, s.T)
}

// kinds are the types and descriptions of metrics that storage knows. They are read when groups are loaded.
type kinds struct {
	mu    sync.Mutex
	known map[string]kind
	read  time.Time
}

// kindsTTL is how long kinds are cached. An import may add metadata along with its groups.
const kindsTTL = time.Minute

func (k *kinds) get(ctx context.Context, o Options) map[string]kind {
	k.mu.Lock()
	known, fresh := k.known, time.Since(k.read) < kindsTTL
	k.mu.Unlock()
	if fresh || o.Metadata == nil {
		return known
	}
	all, err := o.Metadata(ctx)
	if err != nil {
		o.Logger.Debug("Pushed series are shown without their types until they are pushed again", "err", err)
		return known
	}
	known = make(map[string]kind, len(all))
	for _, m := range all {
		known[m.Metric] = kind{typ: typeOf(m.Type), help: m.Help}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known, k.read = known, time.Now()
	return known
}

func typeOf(text string) dto.MetricType {
	switch model.MetricType(text) {
	case model.MetricTypeCounter:
		return dto.MetricType_COUNTER
	case model.MetricTypeGauge:
		return dto.MetricType_GAUGE
	case model.MetricTypeSummary:
		return dto.MetricType_SUMMARY
	case model.MetricTypeHistogram:
		return dto.MetricType_HISTOGRAM
	case model.MetricTypeGaugeHistogram:
		return dto.MetricType_GAUGE_HISTOGRAM
	}
	return dto.MetricType_UNTYPED
}
