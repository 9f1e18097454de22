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
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/base/backoff"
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
func Export(lists grouping.Lists, c *catalog.Catalog) {
	for key, list := range lists.All() {
		if key == targetKey {
			c.PushTarget = list
		} else {
			c.PushedGroups = append(c.PushedGroups, catalog.PushedGroup{Key: string(key), List: list})
		}
	}
}

// Mirror saves the pushed groups and the target of a catalog, and with prune removes all others. It is for a standby, which
// has the samples of the groups and runs no Gateway. A list that fails does not keep the others from being saved.
func Mirror(ctx context.Context, lists grouping.Lists, c *catalog.Catalog, prune bool) error {
	wanted := make(map[grouping.Group][]byte, len(c.PushedGroups)+1)
	for _, g := range c.PushedGroups {
		wanted[grouping.Group(g.Key)] = g.List
	}
	if len(c.PushTarget) > 0 {
		wanted[targetKey] = c.PushTarget
	}
	var puts errgroup.Group
	puts.SetLimit(concurrentPuts)
	put := func(key grouping.Group, list []byte) {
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
	Key  grouping.Group
	List []byte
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
		all[i] = imported{grouping.Group(one.Key), one.List, &outcomes[i]}
	}
	ctx, release := g.accounted(ctx)
	defer release()
	g.admitImported(all, scope.Of(ctx))
	at, whole := g.now(), len(catalog.MissingShards(c.Snapshots...)) > 0
	if c.Time != 0 {
		at = min(at, c.Time)
	}
	err := forPending(ctx, all, importLookups, func(ctx context.Context, i *imported) error { return g.revive(ctx, i, at, whole) })
	if err != nil || !slices.ContainsFunc(all, imported.pending) {
		return outcomes, err
	}
	if g.opts.Mine != nil && !backoff.Sleep(ctx, group.VisibleAfter*time.Millisecond) { // Other nodes must find the samples.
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

// admitImported skips the groups that exist, and rejects those that are invalid or exceed a limit. The limit on groups applies to each
// owner; in a cluster, this node's share stands for those of the others.
func (g *Gateway) admitImported(all []imported, sc *scope.Scope) {
	s, size := g.settings.Load(), g.opts.Lists.Bytes()
	own := g.count()
	seen := make(map[grouping.Group]bool, len(all))
	for _, one := range all {
		if one.Rejected = checkKey(one.Key, sc); one.Rejected != nil { // The user must not learn whether it exists.
			continue
		}
		grown := size + len(one.Key) + len(one.List) + len(grouping.EncodeScope(sc)) + 16
		switch err := g.checkImported(one); {
		case seen[one.Key] || g.opts.Lists.Get(one.Key) != nil:
			one.Skipped = true
		case err != nil:
			one.Rejected = err
		case own >= s.MaxGroups:
			one.Rejected = g.refuseGroups()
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
func (g *Gateway) checkImported(one imported) error {
	s, limits := g.settings.Load(), g.opts.Intake.Limits().LabelLimits()
	if err := check.Key(one.Key, limits); err != nil {
		return err
	}
	values := map[string]string{}
	for name, value := range one.Key.Labels {
		if !s.names().IsValidLabelName(name) || strings.HasPrefix(name, model.ReservedLabelPrefix) {
			return ingest.Errorf(ingest.BadPushPath, "%.200q can't be the name of a label", name)
		}
		values[name] = value
	}
	if grouping.Of(values) != one.Key || one.Key.Job() == "" {
		return ingest.Errorf(ingest.BadPushPath, "the labels are malformed, or name no job")
	}
	list, err := grouping.DecodeList(one.List)
	if err != nil {
		return err
	}
	if n := len(list.Stay) - check.OwnSeries; n > s.MaxSeries {
		g.metrics.refused[tooManySeries].Inc()
		return check.TooLarge(n, s.MaxSeries)
	}
	return nil
}

// revive stores the last values of a group again, and replaces its list by that of the stored series. at is when the list was
// current. With whole, a group that lacks series is rejected.
func (g *Gateway) revive(ctx context.Context, one *imported, at int64, whole bool) error {
	list, err := grouping.DecodeList(one.List)
	if err != nil {
		return err
	}
	saved := group.Saved{List: grouping.List{Stay: list.Stay, Turns: list.Turns}, Scope: scope.Of(ctx)}
	if saved.Scope == nil {
		var size int64
		if saved.Scope, size, one.Rejected = g.scopes.decodeNew(list.Scope); one.Rejected != nil {
			return nil
		}
		if err := take(ctx, size); err != nil { // Each group may have a scope of its own.
			if g.opts.Temporary == nil || g.opts.Temporary(err) {
				return err
			}
			one.Rejected = err
			return nil
		}
		if saved.Scope != nil {
			ctx = onBehalfOf(ctx, saved.Scope)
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
	saved.Samples = found
	return g.storeImported(ctx, one, saved)
}

// storeImported stores the values of an imported group under this gateway's view.
func (g *Gateway) storeImported(ctx context.Context, one *imported, saved group.Saved) error {
	// It is not one of the gateway's groups until its owner loads it.
	opts := &group.Options{Hasher: g.groupOpts.Hasher, Overlaps: group.NewOverlaps(), ListsTurns: g.opts.ListsTurns}
	revived := group.New(opts, one.Key, group.NewView(nil), nil)
	at := g.timing(one.Key, g.now())
	revived.Load(saved, at)
	t, ended := revived.Timestamp(at.Now, at.Every), revived.Retarget(g.view.Load(), at.Now)
	one.List = revived.List()
	if one.List == nil || revived.Expired(at) || g.opts.Lists.Get(one.Key) != nil {
		one.Skipped = true
		return nil
	}

	writes := []write{{fill: func(b *exposition.Batch) {
		revived.AddRepeat(b, t)
		for _, s := range ended {
			b.AddEnd(s, t)
		}
	}}}
	g.batcher.append(ctx, writes)
	if worst, ok := writes[0].result.Rejections.Worst(); writes[0].err == nil && ok && worst.Reason.Class() != ingest.Dropped {
		return &ingest.Error{Reason: worst.Reason, Err: errors.New(worst.First)}
	}
	return writes[0].err
}

// lastValues returns the newest sample of each series that continues, looking back from at. It skips stale markers: the group
// may have been deleted since then.
func (g *Gateway) lastValues(ctx context.Context, l grouping.List, at int64) (map[series.Fingerprint]group.Sample, error) {
	found := make(map[series.Fingerprint]group.Sample, len(l.Stay))
	for _, window := range windows {
		maxt := g.now() + int64(g.every())
		for i := 0; i <= maxMarkers && maxt != math.MinInt64 && len(found) < len(l.Stay); i++ {
			next := int64(math.MinInt64)
			err := g.opts.Select(ctx, at-window.Milliseconds(), maxt, l.Common, func(s Last) {
				fp := series.FromLabels(nil, s.Labels).Fingerprint()
				_, wanted := slices.BinarySearch(l.Stay, fp)
				switch _, known := found[fp]; {
				case known || !wanted || !scope.Of(ctx).Contains(s.Labels.Get):
				case group.Sample(s).Stale():
					next = max(next, s.T-1)
				default:
					found[fp] = group.Sample(s)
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

// enlist saves the list of an imported group, unless the group has been pushed meanwhile.
func (g *Gateway) enlist(ctx context.Context, one *imported) error {
	if g.opts.Lists.Get(one.Key) != nil {
		one.Skipped = true
		return nil
	}
	if err := g.putList(ctx, one.Key, one.List); err != nil {
		return err
	}
	if mine, agreed := g.mine(one.Key.Hash()); mine && agreed {
		g.findOrAdd(one.Key, math.MaxInt)
	}
	return nil
}
