package push

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Gateway takes pushes and stores them again.
type Gateway struct {
	opts     Options
	hasher   *ingest.Hasher
	metrics  *metrics
	settings atomic.Pointer[Settings]
	view     atomic.Pointer[view]
	batcher  batcher
	parsing  parseGate
	due      due
	overlaps overlaps
	scopes   scopes
	quotas   quotas
	warned   atomic.Pointer[time.Time] // see retryLogger

	mu struct {
		sync.RWMutex
		groups map[groups.Group]*group
	}
	kinds kinds
	// epoch advances whenever another node may have changed groups. A group of an earlier epoch is reloaded from storage.
	epoch atomic.Uint64
	// revision has the result of Options.Paused for which the groups were last reloaded. Its lock comes before mu.
	revision struct {
		sync.Mutex
		loaded uint64
	}
	plain bool // No group is packed: it changes nothing but what they cost.
}

// New returns a Gateway with the groups that the lists have. It starts nothing.
func New(opts Options, s Settings) (*Gateway, error) {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	g := &Gateway{opts: opts, hasher: ingest.NewHasher(), batcher: batcher{appender: opts.Appender}}
	g.parsing = newParseGate()
	g.scopes.limits = opts.RegexLimits
	g.mu.groups = map[groups.Group]*group{}
	g.overlaps.single, g.overlaps.shared = map[series.Fingerprint]*group{}, map[series.Fingerprint]*overlap{}
	g.due.woken = make(chan struct{}, 1)
	g.metrics = newMetrics(opts.Registerer, g)
	g.view.Store(newView(nil))
	if err := g.Set(s); err != nil {
		return nil, err
	}
	g.adopt()
	return g, nil
}

// adopt takes over the groups of which there are lists and that are this node's. Their series are looked for when they are needed.
func (g *Gateway) adopt() {
	for key, list := range g.opts.Lists.All() {
		if mine, agreed := g.mine(key.Hash()); mine && agreed && key != targetKey {
			g.adoptGroup(key, list)
		}
	}
}

// adoptGroup adds a group unless it is known, even beyond the limit on groups.
func (g *Gateway) adoptGroup(key groups.Group, list []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.groups[key] != nil {
		return
	}
	one := g.newGroup(key, list)
	if l, err := groups.DecodeList(list); err == nil { // load reports a damaged list.
		g.overlaps.set(one, l.Stay)
	}
	g.mu.groups[key] = one
	g.wake(one, g.every().after(one.hash, g.now()))
}

// newGroup makes one that nobody knows yet.
func (g *Gateway) newGroup(key groups.Group, list []byte) *group {
	one := newGroup(key, g.hasher, g.view.Load())
	one.list, one.epoch, one.plain = list, g.epoch.Load(), g.plain
	return one
}

func (g *Gateway) mine(hash uint64) (mine, agreed bool) {
	if g.opts.Mine == nil {
		return true, true
	}
	return g.opts.Mine(hash)
}

// Set changes the settings.
func (g *Gateway) Set(s Settings) error {
	s.EnsureDefaults()
	if err := s.Validate(); err != nil {
		return err
	}
	if old := g.settings.Swap(&s); old != nil && old.UTF8Names != s.UTF8Names {
		g.view.Store(new(*g.view.Load())) // What was read by the old names is read anew.
	}
	return nil
}

// See has all that was pushed, and is going to be, stored as a job would store it that scrapes the push port as this target; nil is no such job.
func (g *Gateway) See(t *job.Target) {
	g.changeView(func(old *view) *view { return newView(t).with(old.rules) })
}

// Relabel sets receive_relabel_configs, which may be nil.
func (g *Gateway) Relabel(rules *relabeling.Rules) {
	g.changeView(func(old *view) *view { return old.with(rules) })
}

func (g *Gateway) changeView(change func(*view) *view) {
	for {
		old := g.view.Load()
		if v := change(old); v.same(old) || g.view.CompareAndSwap(old, v) {
			return
		}
	}
}

func (g *Gateway) now() int64 { return g.opts.Intake.Limits().Now().UnixMilli() }

func (g *Gateway) every() schedule { return schedule(g.settings.Load().Interval.Milliseconds()) }

// hold returns a group that the caller must release, or nil if there is none.
func (g *Gateway) hold(ctx context.Context, key groups.Group) (*group, error) {
	one, err := g.holdAsIs(ctx, key, false)
	if one == nil {
		return nil, err
	}
	if err := g.ready(ctx, one); err != nil {
		one.turn.end()
		return nil, err
	}
	return one, nil
}

// holdAsIs is hold for a caller that calls ready itself. It can create a missing group.
func (g *Gateway) holdAsIs(ctx context.Context, key groups.Group, create bool) (*group, error) {
	for {
		one, err := g.find(key, create)
		if one == nil || err != nil {
			return nil, err
		}
		if err := one.turn.await(ctx); err != nil {
			return nil, fmt.Errorf("wait for another push of %s: %w", one.key, err)
		}
		if one.gone {
			one.turn.end()
			continue
		}
		return one, nil
	}
}

// ready brings a held group up to what storage and the configuration have.
func (g *Gateway) ready(ctx context.Context, one *group) error {
	if epoch := g.epoch.Load(); one.epoch != epoch && !one.justPushed(g.now()) {
		one.unload(g.opts.Lists.Get(one.key))
		one.epoch = epoch
	}
	view := g.view.Load()
	changes := one.list != nil || one.empty() || one.view != view
	if err := g.load(ctx, one); err != nil {
		return err
	}
	if err := one.see(view, one.time(g.now(), int64(g.every()))); err != nil {
		g.opts.Logger.Warn("Pushed series can't be stored as the job that scrapes them has it", "group", one.key, "err", err)
	}
	if changes {
		g.overlaps.update(one)
	}
	g.overlaps.mark(one)
	return nil
}

func (g *Gateway) find(key groups.Group, make bool) (*group, error) {
	g.mu.RLock()
	one := g.mu.groups[key]
	g.mu.RUnlock()
	if one != nil || !make {
		return one, nil
	}
	fresh, most := g.newGroup(key, g.opts.Lists.Get(key)), g.settings.Load().MaxGroups
	g.mu.Lock()
	defer g.mu.Unlock()
	if one = g.mu.groups[key]; one != nil {
		return one, nil
	}
	if len(g.mu.groups) >= most {
		g.metrics.refused[tooManyGroups].Inc()
		return nil, ingest.Errorf(ingest.TooManyPushGroups, "barograph.push.max_groups is %d", most)
	}
	g.mu.groups[key] = fresh
	g.wake(fresh, g.every().after(fresh.hash, g.now())) // Whatever comes of this push: all that is known is looked at.
	return fresh, nil
}

// release gives a group back, and forgets it if nothing is left of it.
func (g *Gateway) release(one *group) {
	defer one.turn.end()
	if one.empty() {
		g.drop(one)
	}
}

// drop removes a held group from the gateway.
func (g *Gateway) drop(one *group) {
	if one.gone { // A newer group may have its key.
		return
	}
	one.gone = true
	g.overlaps.set(one, nil)
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.mu.groups, one.key)
}

// keep writes the list of a group if it has changed.
func (g *Gateway) keep(ctx context.Context, one *group) error {
	if !one.unlisted {
		return nil
	}
	if err := g.put(ctx, one.key, one.listed()); err != nil {
		return err
	}
	one.unlisted = false
	return nil
}

func (g *Gateway) put(ctx context.Context, key groups.Group, list []byte) error {
	err := g.opts.Lists.Put(ctx, key, list)
	if errors.Is(err, groups.ErrFull) {
		return &ingest.Error{Reason: ingest.TooManyPushGroups, Err: err}
	}
	if err != nil {
		return fmt.Errorf("keep the list of the series of %s: %w", key, err)
	}
	return nil
}

// room refuses a push that would make the lists of all groups larger than they may be, or exceed the quota of its scope.
func (g *Gateway) room(one *group) error {
	grows := one.listBytes() - len(g.opts.Lists.Get(one.key))
	total := g.opts.Lists.Bytes() + grows
	if grows > 0 && total > g.maxBytes() {
		return g.refuseBytes(total)
	}
	if one.scope == nil {
		return nil
	}
	growth := usage{bytes: grows}
	if g.opts.Lists.Get(one.key) == nil {
		growth.groups = 1
	}
	g.mu.RLock()
	own := len(g.mu.groups)
	g.mu.RUnlock()
	return g.reserve(one.scope, growth, usage{groups: own, bytes: total})
}

// maxBytes returns the limit on the size of all lists.
func (g *Gateway) maxBytes() int {
	limit := g.settings.Load().MaxBytes
	if g.opts.MaxBytes > 0 {
		limit = min(limit, g.opts.MaxBytes)
	}
	if g.opts.clusterMaxBytes != nil {
		limit = min(limit, g.opts.clusterMaxBytes())
	}
	return limit
}

func (g *Gateway) refuseBytes(total int) error {
	g.metrics.refused[tooManyBytes].Inc()
	limit := g.maxBytes()
	message := fmt.Sprintf("the lists of their series would take %d bytes, and barograph.push.max_bytes is %d", total, limit)
	if limit < g.settings.Load().MaxBytes {
		message += ", which is the most that this cluster allows"
	}
	return ingest.Errorf(ingest.TooManyPushGroups, "%s", message)
}

// push stores what was pushed at a time, and makes it part of its group.
func (g *Gateway) push(ctx context.Context, key groups.Group, b body, now int64, saved *savedTimes) (ingest.Result, error) {
	one, err := g.holdAsIs(ctx, key, true)
	if err != nil {
		return ingest.Result{}, err
	}
	defer g.release(one)

	ticket := g.parsing.ticket(len(b.data))
	defer ticket.leave()
	if one.list != nil || one.epoch != g.epoch.Load() { // It is read from storage first.
		if err := ticket.enter(ctx); err != nil {
			return ingest.Result{}, err
		}
	}
	if err := g.ready(ctx, one); err != nil {
		return ingest.Result{}, err
	}
	if err := one.enter(scope.Of(ctx)); err != nil {
		return ingest.Result{}, err
	}
	if saved.outdated(one) {
		return ingest.Result{}, errPushedSince
	}
	if saved != nil {
		one.open() // The fast path below knows only the current time.
	}
	if c := one.packed.read(b); c != nil {
		defer alike.Put(c)
		b.free()
		if err := g.opts.Intake.Limits().AdmitSamples(ctx, len(c.pushed)); err != nil {
			return ingest.Result{}, err
		}
		one.countDropped()
		res, err := g.pushAlike(ctx, one, c, now)
		res.Dropped.Samples = one.droppedSamples()
		return res, err
	}

	if err := ticket.enter(ctx); err != nil {
		return ingest.Result{}, err
	}
	one.reopen()
	s, samples, same, err := one.read(b, names{g.settings.Load().UTF8Names})
	if err != nil {
		one.rollback()
		if limit, ok := errors.AsType[*ingest.Error](err); ok {
			return ingest.Result{}, limit
		}
		if errors.As(err, new(contradiction)) {
			g.fail(ctx, one, now)
		}
		return ingest.Result{}, ingest.Errorf(ingest.BadPush, "%s", describe(err))
	}
	b.free()
	if err = g.opts.Intake.Limits().AdmitSamples(ctx, len(s.order)); err == nil && !same {
		err = g.room(one)
	}
	if err != nil {
		one.rollback()
		return ingest.Result{}, err
	}
	every := g.every()
	t := one.time(now, int64(every))
	// Other groups stop repeating its series before it is stored, since their repeats would get later timestamps.
	if !same {
		g.overlaps.update(one)
	}
	unclaim := g.overlaps.claim(one, s, t)
	listed := g.ahead(ctx, one, same)
	res, err := g.batcher.append(ctx, func(batch *exposition.Batch) {
		s.fill(batch, samples, t)
		if one.scope == nil { // All users share the metadata of a metric.
			batch.AddMetadata(samples.Metadata...)
		}
		one.stampPush(batch, t, saved)
	})
	list, putErr := listed()
	if err != nil {
		unclaim()
		if g.mayBeStored(err) {
			one.keepUnconfirmed(s, samples, t, saved)
		}
		one.rollback()
		g.overlaps.update(one)
		if list != nil {
			g.unlist(ctx, one, t)
		}
		return res, err
	}
	one.commit(s, samples, t, t+int64(every), same)
	one.backdate(s, t, saved)
	one.reading.last = s
	if !same { // Series may have ended, or be back.
		g.overlaps.update(one)
		g.overlaps.claim(one, s, t)
	}
	if one.unlisted && putErr == nil && list != nil && bytes.Equal(list, one.listed()) {
		one.unlisted = false
	}
	if err := g.keep(ctx, one); err != nil {
		one.unload(g.opts.Lists.Get(one.key)) // What is refused is not stored again.
		return res, err
	}
	if !same {
		g.wake(one, one.next(t, every))
	}
	one.acked = g.now()
	one.taken(s, same)
	res.Dropped.Samples = one.droppedSamples()
	return res, nil
}

// unlist removes the series of a push that failed at t from the list that ahead has written.
func (g *Gateway) unlist(ctx context.Context, one *group, t int64) {
	if g.opts.Mine != nil {
		// This node's copy of the lists may have been behind, so that the series are not new, and other nodes have acknowledged
		// them. Reloading the group drops only those that storage does not have.
		one.epoch = g.epoch.Load() - 1
		return
	}
	one.unlisted = true
	if g.keep(ctx, one) != nil {
		g.wake(one, t+retryAfter)
	}
}

// pushAlike stores the values of a push that differs in nothing else from the one before.
func (g *Gateway) pushAlike(ctx context.Context, one *group, c *columns, now int64) (ingest.Result, error) {
	t, p := one.time(now, int64(g.every())), one.packed
	p.fill(c, t, one.failed)
	res, err := g.batcher.append(ctx, func(batch *exposition.Batch) { batch.AddColumn(p.column, c.stored, t) })
	switch {
	case err == nil:
		copy(p.values, c.stored)
		p.stored, one.pushed, one.newest, one.acked = t, t, t, g.now()
	case g.mayBeStored(err):
		one.unconfirmed = new(exposition.Batch)
		one.unconfirmed.AddColumn(p.column, c.stored, t)
	}
	return res, err
}

// ahead writes the list of a group that is going to have new series while their samples are stored, so that the disk is waited for once. The
// function that it returns waits for that; its list is nil if there was nothing to write.
func (g *Gateway) ahead(ctx context.Context, one *group, same bool) func() (list []byte, err error) {
	if same || !slices.ContainsFunc(one.members, func(m *member) bool { return m.stored == 0 }) {
		return func() ([]byte, error) { return nil, nil }
	}
	list := one.listed()
	done := make(chan error, 1)
	go func() { done <- g.opts.Lists.Put(ctx, one.key, list) }()
	return func() ([]byte, error) { return list, <-done }
}

// fail notes in a group that a push was refused. That it can't be stored is no news to who is refused already.
func (g *Gateway) fail(ctx context.Context, one *group, now int64) {
	var err error
	if one.reading == nil {
		if one.reading, err = one.newReading(names{}); err != nil {
			return
		}
	}
	if one.scope != nil && g.room(one) != nil {
		one.rollback()
		return
	}
	t, before := one.time(now, int64(g.every())), one.failed
	one.failed = t
	batch := batches.Get().(*exposition.Batch)
	defer put(batch)
	one.stamp(batch, t, one.pushed)
	if _, err = batch.Append(ctx, g.opts.Appender); err == nil {
		one.stamped(t)
		err = g.keep(ctx, one)
	}
	if err != nil {
		one.failed = before
		g.opts.Logger.Debug("That a push was refused could not be stored", "group", one.key, "err", err)
	}
	one.rollback()
	g.wake(one, one.next(t, g.every()))
}

// delete ends a group now. This node may not have adopted the group yet, or may not be its owner.
func (g *Gateway) delete(ctx context.Context, key groups.Group, now int64) (err error) {
	var one *group
	for one == nil { // Run may drop it again before it is held.
		list := g.opts.Lists.Get(key)
		expected := list != nil || g.opts.Mine != nil
		if expected {
			g.adoptGroup(key, list)
		}
		if one, err = g.hold(ctx, key); err != nil || one == nil && !expected {
			return err
		}
	}
	defer g.release(one)
	if !one.within(scope.Of(ctx)) {
		return errForeignSeries
	}
	if !one.empty() {
		return g.end(ctx, one, one.time(now, int64(g.every())))
	}
	// This node's copy of the lists may be behind. Without a list, no node repeats the group.
	if err := g.opts.Lists.Put(ctx, key, nil); err != nil {
		return fmt.Errorf("remove the list of the series of %s: %w", key, err)
	}
	return nil
}

// end stores stale markers for all series of a group. What can't be stored now is tried again, unless it is pushed until then.
func (g *Gateway) end(ctx context.Context, one *group, t int64) error {
	one.end(t)
	one.unconfirmed = nil
	g.overlaps.update(one)
	batch := batches.Get().(*exposition.Batch)
	defer put(batch)
	one.ending(batch, t, &g.overlaps)
	if _, err := batch.Append(onBehalfOf(ctx, one.scope), g.opts.Appender); err != nil {
		g.wake(one, t+retryAfter)
		return err
	}
	one.ended(t)
	return g.keep(ctx, one)
}

// retryAfter is when a repeat or an end that could not be stored is tried again, in milliseconds.
const retryAfter = int64(time.Second / time.Millisecond)
