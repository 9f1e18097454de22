package push

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// windows are how far back the newest samples of a group are looked for, one after the other: mostly a restart took moments.
var windows = []time.Duration{10 * time.Minute, 3 * time.Hour, 3 * 24 * time.Hour, 100 * 365 * 24 * time.Hour}

// needsLoad reports whether a held group must be loaded before its values are used.
func (g *Gateway) needsLoad(e *entry) bool {
	if epoch := g.epoch.Load(); e.epoch != epoch {
		e.epoch = epoch
		e.Outdate()
	}
	return e.NeedsLoad(g.now())
}

// maxBusy is how long pushes may keep an outdated group from being loaded, in milliseconds.
const maxBusy = 2000

// pauseForLoad holds up the pushes of a held group until it can be loaded, if they leave no such pause by themselves.
func (g *Gateway) pauseForLoad(ctx context.Context, e *entry) {
	now := g.now()
	if g.needsLoad(e) || e.LoadDelay(now) == 0 {
		e.busySince = 0
		return
	}
	e.busySince = cmp.Or(e.busySince, now)
	if now-e.busySince >= maxBusy {
		e.busySince = 0
		backoff.Sleep(ctx, time.Duration(e.LoadDelay(now))*time.Millisecond)
	}
}

// refresh brings a held group up to what storage and the configuration have.
func (g *Gateway) refresh(ctx context.Context, e *entry) error {
	if g.needsLoad(e) {
		list := g.opts.Lists.Get(e.Key)
		saved, err := g.readSaved(ctx, e, list)
		if err != nil {
			return fmt.Errorf("find the series of %s: %w", e.Key, err)
		}
		e.Load(saved, g.timing(e.Key, g.now()))
		e.listSum = lists.Checksum(list)
	}

	if err := e.SetView(g.view.Load(), e.Timestamp(g.now(), g.every()), g.noJob); err != nil {
		g.opts.Logger.Warn("Pushed series can't be stored as the job that scrapes them has it", "group", e.Key, "err", err)
	}
	return nil
}

// noJob reports whether a view without a target means that no job scrapes the push port. A node of a cluster may have no target only
// because it has yet to learn it from another.
func (g *Gateway) noJob() bool {
	return !g.clustered() || g.opts.JobIsGone != nil && g.opts.JobIsGone()
}

// readSaved decodes the list of a held group, and reads the newest samples of its series.
func (g *Gateway) readSaved(ctx context.Context, e *entry, encoded []byte) (saved group.Saved, err error) {
	if encoded == nil {
		return saved, nil
	}
	if saved.List, err = grouping.DecodeList(encoded); err == nil {
		saved.Scope, err = g.scopes.decode(saved.List.Scope)
	}
	if err != nil {
		g.opts.Logger.Error("A pushed group is not stored again until it is pushed", "group", e.Key, "err", err)
		return group.Saved{Damaged: true}, nil
	}

	ctx = scope.WithUser(ctx, nil) // Whoever has asked for the group, all of its series are loaded.
	if saved.Samples, err = g.readValues(ctx, e, saved.List); err != nil {
		return saved, err
	}
	if saved.Scope == nil { // Otherwise the stored metadata is that of other users.
		saved.Kinds = g.kinds.get(ctx, g.opts)
	}
	return saved, nil
}

// partialReadDelay is how long a group waits for a complete read. That outlasts a restart, but not the lookback of queries.
const partialReadDelay = time.Minute

// readValues is look, but settles for an incomplete read if a complete one stays impossible, as while one replica is down and
// another has lost samples. Otherwise the group would vanish from current queries without a warning, and its alerts would resolve.
func (g *Gateway) readValues(ctx context.Context, e *entry, l grouping.List) (map[series.Fingerprint]group.Sample, error) {
	found, err := g.look(ctx, l)
	if err == nil {
		e.unreadableSince = time.Time{}
		return found, nil
	}
	if e.unreadableSince.IsZero() {
		e.unreadableSince = time.Now()
	}
	if g.opts.AllowPartial == nil || time.Since(e.unreadableSince) < partialReadDelay {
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
	g.retryLogger().Warn("Repeating a pushed group from incomplete replicas, which may lack its last push", "group", e.Key, "err", err)
	e.unreadableSince = time.Time{}
	return found, nil
}

// look finds the newest samples of a list's series.
func (g *Gateway) look(ctx context.Context, l grouping.List) (map[series.Fingerprint]group.Sample, error) {
	all := len(l.Stay) + len(l.Ends)
	wanted := make(map[series.Fingerprint]bool, all)
	for _, some := range [][]series.Fingerprint{l.Stay, l.Ends} {
		for _, fp := range some {
			wanted[fp] = true
		}
	}
	found := make(map[series.Fingerprint]group.Sample, all)
	now := g.now()
	for _, w := range windows {
		err := g.opts.Select(ctx, now-w.Milliseconds(), now+int64(g.every()), l.Common, func(s Last) {
			fp := series.FromLabels(nil, s.Labels).Fingerprint()
			if _, known := found[fp]; wanted[fp] && !known {
				found[fp] = group.Sample(s)
			}
		})
		if err != nil || len(found) == all {
			return found, err
		}
	}
	return found, nil
}

// kinds are the types and descriptions of metrics that storage knows. They are read when groups are loaded.
type kinds struct {
	mu    sync.Mutex
	known map[string]check.Kind
	read  time.Time
}

// kindsTTL is how long kinds are cached. An import may add metadata along with its groups.
const kindsTTL = time.Minute

func (k *kinds) get(ctx context.Context, o Options) map[string]check.Kind {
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
	known = make(map[string]check.Kind, len(all))
	for _, m := range all {
		known[m.Metric] = check.Kind{Type: typeOf(m.Type), Help: m.Help}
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
