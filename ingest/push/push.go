package push

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

// servePushes stores a push of a held group together with those that are ready after it, and finishes them.
func (g *Gateway) servePushes(e *entry, first *request) {
	staged := g.stageAll(e, first)
	if len(staged) == 0 {
		return
	}
	ctx := staged[0].ctx

	e.Claim()
	g.store(ctx, e, staged)
	e.Commit(g.every())

	listErr := g.saveChangedList(ctx, e, staged)
	accepted := false
	for _, r := range staged {
		if r.err == nil && r.push.NeedsList {
			r.err = listErr
		}
		accepted = accepted || r.err == nil
	}

	if accepted {
		e.Acknowledge(g.now())
	} else if g.opts.Lists.Get(e.Key) == nil { // A load would drop the group with the pattern of its first push.
		g.giveGrace(e)
	}
	if end := e.NextEnd(); end != 0 {
		g.agenda.wake(e, end)
	}
	for _, r := range staged {
		close(r.done)
	}
}

// stageAll stages a push, and as many of the next ones as can share a batch with it. It finishes those that it can't stage.
func (g *Gateway) stageAll(e *entry, first *request) (staged []*request) {
	from, samples := senderOf(first.ctx), 0
	fits := func(r *request) bool { return r.push != nil && r.push.Imported == nil && senderOf(r.ctx) == from }
	for r := first; r != nil; r = e.queue.next(fits) {
		if !g.stage(e, r, len(staged) == 0) {
			close(r.done)
			break
		}
		staged, samples = append(staged, r), samples+r.push.Samples()
		if samples >= maxBatchSamples || !e.CanStageMore() {
			break
		}
	}
	return staged
}

// stage reads a push and checks the limits. It reports whether there is something to store, which for a push with an error is
// the time of that failure.
func (g *Gateway) stage(e *entry, r *request, first bool) bool {
	p := r.push
	err := g.read(e, r, first)
	r.freeBody()

	switch invalid, isInvalid := errors.AsType[invalidBody](err); {
	case err == nil:
		if r.err = g.checkLimits(e, r); r.err != nil {
			return false
		}
		r.result.Dropped.Samples = p.Dropped()
	case isInvalid:
		reason := check.Describe(invalid.error)
		r.err = ingest.Errorf(ingest.BadPush, "%s", reason)
		if !errors.As(invalid.error, new(check.Contradiction)) || e.Refuse(p, reason) != nil {
			return false
		}
		if e.Scope() != nil && g.checkRoom(e, p) != nil {
			return false
		}
	default:
		r.err = err
		return false
	}

	// While the body was on its way, a deletion may have ended an earlier group with this key, whose timestamps are forgotten.
	if e.Empty() {
		p.Arrived = max(p.Arrived, e.created)
	}
	e.Stage(p, g.now(), g.every())
	return true
}

// read reads a push into its group. For the first of a batch, it loads the group if that is needed.
func (g *Gateway) read(e *entry, r *request, first bool) error {
	if first {
		if !e.Knows(r.push) {
			g.noticeOtherList(r.ctx, e)
		}
		g.pauseForLoad(r.ctx, e)
		if g.readWithoutLoad(e, r) {
			return nil
		}
		if err := g.refresh(r.ctx, e); err != nil {
			return err
		}
	}
	if err := e.Enter(scope.Of(r.ctx)); err != nil {
		return err
	}
	if err := e.Read(r.push); err != nil {
		return classify(err)
	}
	return classify(g.checkRivals(e, r))
}

// checkRivals refuses a push that would add a series of another group.
func (g *Gateway) checkRivals(e *entry, r *request) error {
	if !e.AddsSeries(r.push) {
		return nil
	}

	// The client may just have pushed or deleted that group on another node.
	if last := g.caughtUp.Load(); last == nil || last.Before(r.received) {
		g.tryCatchUp(r.ctx)
	}
	return e.CheckRivals(r.push)
}

// invalidBody is the error of a body that can't be parsed, or is inconsistent.
type invalidBody struct{ error }

// classify turns an error of Group.Read into one of a limit, ErrPushedSince, or an invalidBody.
func classify(err error) error {
	if err == nil || errors.Is(err, group.ErrPushedSince) {
		return err
	}
	if limit, ok := errors.AsType[*ingest.Error](err); ok {
		return limit
	}
	return invalidBody{err}
}

func (g *Gateway) checkLimits(e *entry, r *request) error {
	if g.clustered() && e.Overtaken(r.push, g.now()) {
		return &ingest.Error{Reason: ingest.StoreUnavailable, Err: group.ErrOvertaken}
	}
	if err := g.opts.Intake.Limits().AdmitSamples(r.ctx, r.push.Samples()); err != nil {
		return err
	}
	return g.checkRoom(e, r.push)
}

// store writes the samples of staged pushes, and sets their outcomes.
func (g *Gateway) store(ctx context.Context, e *entry, staged []*request) {
	writes := make([]write, len(staged))
	for i, r := range staged {
		writes[i].fill = func(b *exposition.Batch) { e.AddPush(b, r.push) }
	}
	g.batcher.append(ctx, writes)

	for i, r := range staged {
		err := writes[i].err
		switch {
		case err == nil:
			r.push.Outcome = group.Stored
		case g.clustered() && ingest.AsError(err).Reason == ingest.StoreUnavailable:
			r.push.Outcome = group.Unconfirmed
		}
		if r.err == nil { // A client whose push is invalid need not know that the time of that was not stored.
			r.result.Rejections, r.err = writes[i].result.Rejections, err
		}
	}
}

// saveChangedList saves the list if a stored push needs that. After a failure, the list that was saved before counts, so that no
// series of a failed push is repeated.
func (g *Gateway) saveChangedList(ctx context.Context, e *entry, staged []*request) error {
	if !slices.ContainsFunc(staged, func(r *request) bool { return r.push.NeedsList }) {
		return nil
	}
	err := g.saveList(ctx, e)
	if err != nil {
		e.Outdate()
	}
	return err
}

// delete ends a held group. This node may not be its owner.
func (g *Gateway) delete(e *entry, r *request) error {
	err := g.endGroup(e, r)
	if errors.Is(err, lists.ErrChanged) && backoff.Sleep(r.ctx, group.VisibleAfter*time.Millisecond) { // Then it can be loaded.
		err = g.endGroup(e, r)
	}
	return err
}

// endGroup stores stale markers for all series, and removes the list. Markers that can't be stored are tried again, unless the
// group is pushed until then.
func (g *Gateway) endGroup(e *entry, r *request) error {
	if err := g.refresh(r.ctx, e); err != nil {
		return err
	}
	if !e.Within(scope.Of(r.ctx)) {
		return group.ErrForeignSeries
	}
	if e.Empty() && !g.clustered() {
		return nil
	}
	if e.Empty() { // This node's copy of the lists may be behind.
		return g.replaceList(r.ctx, e, nil)
	}

	// A series ends with its last group, and the client may just have deleted the others on other nodes.
	if g.merged() != nil {
		g.tryCatchUp(r.ctx)
	}

	batch := getBatch()
	defer putBatch(batch)
	now := g.now()
	due := e.AddDeletion(batch, r.arrived, g.timing(e.Key, now))
	if _, err := batch.Append(onBehalfOf(r.ctx, e.Scope()), g.opts.Appender); err != nil {
		g.agenda.wake(e, now+group.RetryAfter)
		return err
	}
	e.Finish(due)
	if err := g.saveList(r.ctx, e); err != nil {
		return err
	}

	// The markers follow the last push, so they may be ahead of the clock. Until then, queries would still find the group, and the
	// markers would hide the first push of a new group with this key.
	if ahead := min(due.Ended()-g.now(), group.VisibleAfter); ahead > 0 {
		backoff.Sleep(r.ctx, time.Duration(ahead)*time.Millisecond)
	}
	return nil
}
