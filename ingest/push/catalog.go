package push

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/catalog"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// importLookups is the number of groups whose values an import reads concurrently.
	importLookups = 8
	// concurrentPuts is the number of lists that are saved concurrently, so that they share a sync or a proposal.
	concurrentPuts = 128
	// maxMarkers is how many times of stale markers an import skips in search of the values before them.
	maxMarkers = 8
	// stragglerWindow is how far back an import looks for further series once it has found some of a group. The series of a
	// group are stored together, so the others are lost, and a longer search would read the whole history of the group.
	stragglerWindow = 3 * time.Hour
)

// Export adds the pushed groups and the saved target to a catalog. It reads no samples.
func Export(lists groups.Lists, c *catalog.Catalog) {
	for key, list := range lists.All() {
		if key == targetKey {
			c.PushTarget = list
		} else {
			c.PushedGroups = append(c.PushedGroups, catalog.PushedGroup{Key: key, List: list})
		}
	}
}

// Mirror saves the pushed groups and the target of a catalog, and with prune removes all others. It is for a standby, which
// has the samples of the groups and runs no Gateway. A list that fails does not keep the others from being saved.
func Mirror(ctx context.Context, lists groups.Lists, c *catalog.Catalog, prune bool) error {
	wanted := make(map[groups.Group][]byte, len(c.PushedGroups)+1)
	for _, g := range c.PushedGroups {
		wanted[g.Key] = g.List
	}
	if len(c.PushTarget) > 0 {
		wanted[targetKey] = c.PushTarget
	}
	var puts errgroup.Group
	puts.SetLimit(concurrentPuts)
	put := func(key groups.Group, list []byte) {
		puts.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return lists.Put(ctx, key, list)
		})
	}
	for key := range lists.All() {
		if _, ok := wanted[key]; !ok && prune {
			put(key, nil)
		}
	}
	_ = puts.Wait() // Removals come first to make room. The next call returns their error again.
	for key, list := range wanted {
		if !bytes.Equal(lists.Get(key), list) {
			put(key, list)
		}
	}
	return puts.Wait()
}

// imported is a group of a catalog that is being imported.
type imported struct {
	catalog.PushedGroup
	*catalog.Outcome
}

func (i imported) pending() bool { return !i.Skipped && i.Rejected == nil }

// reject rejects the group if err is permanent, and otherwise returns it.
func (i imported) reject(err error) error {
	if e, ok := errors.AsType[*ingest.Error](err); ok && e.Reason.Class() == ingest.Permanent {
		i.Rejected = err
		return nil
	}
	return err
}

// Import adds the pushed groups of a catalog that do not exist, within the limits of pushes. Their last values are read from
// storage and stored again with the current time. Only then are their lists saved, so that their owners load them as after a
// restart. A user with a scope can import only groups that lie in it, and they get that scope. The Gateway must not run two
// imports at once.
func (g *Gateway) Import(ctx context.Context, c *catalog.Catalog) ([]catalog.Outcome, error) {
	outcomes := make([]catalog.Outcome, len(c.PushedGroups))
	all := make([]imported, len(outcomes))
	for i, one := range c.PushedGroups {
		all[i] = imported{one, &outcomes[i]}
	}
	ctx, release := g.accounted(ctx)
	defer release()
	g.admit(all, scope.Of(ctx))
	at, whole := g.now(), len(catalog.MissingShards(c.Snapshots...)) > 0
	if c.Time != 0 {
		at = min(at, c.Time)
	}
	err := forPending(ctx, all, importLookups, func(ctx context.Context, i *imported) error { return g.revive(ctx, i, at, whole) })
	if err != nil || !slices.ContainsFunc(all, imported.pending) {
		return outcomes, err
	}
	if g.opts.Mine != nil && !backoff.Sleep(ctx, visibleAfter*time.Millisecond) { // Other nodes must find the samples.
		return outcomes, ctx.Err()
	}
	return outcomes, forPending(ctx, all, concurrentPuts, g.enlist)
}

func forPending(ctx context.Context, all []imported, limit int, do func(context.Context, *imported) error) error {
	tasks, ctx := errgroup.WithContext(ctx)
	tasks.SetLimit(limit)
	for i := range all {
		if one := &all[i]; one.pending() {
			tasks.Go(func() error {
				if err := ctx.Err(); err != nil {
					return err
				}
				return one.reject(do(ctx, one))
			})
		}
	}
	return tasks.Wait()
}

// admit skips the groups that exist, and rejects those that are invalid or exceed a limit. The limit on groups applies to each
// owner; in a cluster, this node's share stands for those of the others.
func (g *Gateway) admit(all []imported, sc *scope.Scope) {
	s, size := g.settings.Load(), g.opts.Lists.Bytes()
	g.mu.RLock()
	own := len(g.mu.groups)
	g.mu.RUnlock()
	seen := make(map[groups.Group]bool, len(all))
	for _, one := range all {
		if one.Rejected = checkKey(one.Key, sc); one.Rejected != nil { // The user must not learn whether it exists.
			continue
		}
		grown := size + len(one.Key) + len(one.List) + len(groups.EncodeScope(sc)) + 16
		switch err := g.checkImported(one.PushedGroup); {
		case seen[one.Key] || g.opts.Lists.Get(one.Key) != nil:
			one.Skipped = true
		case err != nil:
			one.Rejected = err
		case own >= s.MaxGroups:
			g.metrics.refused[tooManyGroups].Inc()
			one.Rejected = ingest.Errorf(ingest.TooManyPushGroups, "barograph.push.max_groups is %d", s.MaxGroups)
		case grown > g.maxBytes():
			one.Rejected = g.refuseBytes(grown)
		default:
			growth := usage{bytes: grown - size}
			if mine, _ := g.mine(one.Key.Hash()); mine {
				growth.groups = 1
			}
			if one.Rejected = g.reserve(sc, growth, usage{own + growth.groups, grown}); one.Rejected == nil {
				seen[one.Key], size, own = true, grown, own+growth.groups
			}
		}
	}
}

// checkImported rejects a group that no push could have made.
func (g *Gateway) checkImported(one catalog.PushedGroup) error {
	s, limits := g.settings.Load(), g.opts.Intake.Limits().LabelLimits()
	if err := checkGroup(one.Key, limits); err != nil {
		return err
	}
	scheme := model.LegacyValidation
	if s.UTF8Names {
		scheme = model.UTF8Validation
	}
	values := map[string]string{}
	for name, value := range one.Key.Labels {
		if !scheme.IsValidLabelName(name) || strings.HasPrefix(name, model.ReservedLabelPrefix) {
			return ingest.Errorf(ingest.BadPushPath, "%.200q can't be the name of a label", name)
		}
		values[name] = value
	}
	if groups.Of(values) != one.Key || one.Key.Job() == "" {
		return ingest.Errorf(ingest.BadPushPath, "the labels are malformed, or name no job")
	}
	list, err := groups.DecodeList(one.List)
	if err != nil {
		return err
	}
	if n := len(list.Stay) - ownSeriesCount; n > s.MaxSeries {
		g.metrics.refused[tooManySeries].Inc()
		return tooLarge(n, s.MaxSeries)
	}
	return nil
}

// revive stores the last values of a group again, and replaces its list by that of the stored series. at is when the list was
// current. With whole, a group that lacks series is rejected.
func (g *Gateway) revive(ctx context.Context, one *imported, at int64, whole bool) error {
	list, err := groups.DecodeList(one.List)
	if err != nil {
		return err
	}
	held := newGroup(one.Key, g.hasher, newView(nil))
	if held.scope = scope.Of(ctx); held.scope == nil {
		var size int64
		if held.scope, size, one.Rejected = g.scopes.decodeNew(list.Scope); one.Rejected != nil {
			return nil
		}
		if err := take(ctx, size); err != nil { // Each group may have a scope of its own.
			if g.opts.Temporary == nil || g.opts.Temporary(err) {
				return err
			}
			one.Rejected = err
			return nil
		}
		if held.scope != nil {
			ctx = onBehalfOf(ctx, held.scope)
		}
	}
	found, err := g.lastValues(ctx, list, at)
	switch {
	case err != nil && (ctx.Err() != nil || g.opts.Temporary == nil || g.opts.Temporary(err)):
		return err
	case err != nil:
		one.Rejected = fmt.Errorf("read its values: %w", err)
		return nil
	case len(found) < len(list.Stay) && whole:
		one.Rejected = fmt.Errorf("%d of its %d series are missing; import the snapshots of the other nodes", len(list.Stay)-len(found), len(list.Stay))
		return nil
	case len(found) == 0 && len(list.Stay) > 0:
		one.Rejected = errors.New("none of its series has samples here; they were not imported, or are older than the retention")
		return nil
	}
	for _, s := range found {
		held.restore(s, 0, nil)
	}
	if held.pushed == 0 && held.failed == 0 { // Relabelling drops their series.
		held.pushed = held.newest
	}
	now, ttl := g.now(), g.settings.Load().ttl(one.Key.Job())
	t := held.time(now, int64(g.every()))
	former := held.relabel(g.view.Load())
	if len(held.members) == 0 || ttl > 0 && now-max(held.pushed, held.failed) >= ttl || g.opts.Lists.Get(one.Key) != nil {
		one.Skipped = true
		return nil
	}
	res, err := g.batcher.append(ctx, func(b *exposition.Batch) {
		held.again(b, t)
		for _, s := range former {
			if now-held.newest < catchUp { // Otherwise queries no longer see it.
				b.AddEnd(s, t)
			}
		}
	})
	if worst, ok := res.Rejections.Worst(); err == nil && ok && worst.Reason.Class() != ingest.Dropped {
		err = &ingest.Error{Reason: worst.Reason, Err: errors.New(worst.First)}
	}
	one.List = held.listed()
	return err
}

// lastValues returns the newest sample of each series that continues, looking back from at. It skips stale markers: the group
// may have been deleted since then.
func (g *Gateway) lastValues(ctx context.Context, l groups.List, at int64) (map[series.Fingerprint]Last, error) {
	found := make(map[series.Fingerprint]Last, len(l.Stay))
	for _, window := range windows {
		maxt := g.now() + int64(g.every())
		for i := 0; i <= maxMarkers && maxt != math.MinInt64 && len(found) < len(l.Stay); i++ {
			next := int64(math.MinInt64)
			err := g.opts.Select(ctx, at-window.Milliseconds(), maxt, l.Common, func(s Last) {
				fp := series.FromLabels(nil, s.Labels).Fingerprint()
				_, wanted := slices.BinarySearch(l.Stay, fp)
				switch _, known := found[fp]; {
				case known || !wanted || !scope.Of(ctx).Contains(s.Labels.Get):
				case s.H == nil && s.FH == nil && value.IsStaleNaN(s.V):
					next = max(next, s.T-1)
				default:
					found[fp] = s
				}
			})
			if err != nil {
				return nil, err
			}
			maxt = next
		}
		if len(found) > 0 && window >= stragglerWindow {
			break
		}
	}
	return found, nil
}

// relabel gives the members of a group from another cluster the labels of a view, and returns the series that they had before.
//
// The other cluster's view is unknown. But push_time_seconds is pushed with just the labels of the group, so any other labels
// that it is stored with are those of that cluster's target.
func (g *group) relabel(v *view) (former []*exposition.Series) {
	i := slices.IndexFunc(g.members, func(m *member) bool { return m.family == successes })
	keeps := func(v *view) bool {
		return v.keeps(g.hasher, named(g.hasher, pushTime, g.key), g.members[i].series, g.scope)
	}
	if i < 0 || keeps(v) || keeps(v.with(nil)) {
		return nil
	}
	v = v.with(nil) // A restore is not relabeled.
	target, before := g.members[i].series.Labels, g.members
	g.members = nil
	kept := make(map[ingest.Key]bool, len(before))
	for _, m := range before {
		former = append(former, m.series)
		s, err := exposition.NewSeries(g.hasher, asPushed(m.series.Labels, target, g.key))
		if err == nil {
			s, err = v.stored(g.hasher, s, g.scope)
		}
		if err == nil && s != nil && !kept[s.Key] {
			m.series, kept[s.Key], g.members = s, true, append(g.members, m)
		}
	}
	return slices.DeleteFunc(former, func(s *exposition.Series) bool { return kept[s.Key] })
}

// asPushed removes the labels of a target from a stored series, and restores those that the target had displaced.
func asPushed(stored, target series.Labels, key groups.Group) labels.Labels {
	scratch := labels.NewScratchBuilder(16)
	own := stored.Labels(&scratch)
	b := labels.NewBuilder(own)
	for n, v := range target.All() {
		name, value := string(n), string(v)
		if name != model.MetricNameLabel && own.Get(name) == value && string(series.Labels(key).Get(name)) != value {
			b.Set(name, own.Get(model.ExportedLabelPrefix+name)).Del(model.ExportedLabelPrefix + name)
		}
	}
	for name, value := range key.Labels {
		b.Set(name, value)
	}
	return b.Labels()
}

// enlist saves the list of an imported group, unless the group has been pushed meanwhile.
func (g *Gateway) enlist(ctx context.Context, one *imported) error {
	if g.opts.Lists.Get(one.Key) != nil {
		one.Skipped = true
		return nil
	}
	if err := g.put(ctx, one.Key, one.List); err != nil {
		return err
	}
	if mine, agreed := g.mine(one.Key.Hash()); mine && agreed {
		g.adoptGroup(one.Key, one.List)
	}
	return nil
}
