package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/barograph-db/barograph/ingest/follow/wire"
	"github.com/barograph-db/barograph/storage/backoff"
)

const (
	// compareEvery is the time between two comparisons of a slot. Someone may write late samples all the time.
	compareEvery = 5 * time.Minute
	// compareShare is the part of the time for which the region works on comparisons.
	compareShare = 10
)

// comparison is the last one of a slot.
type comparison struct {
	at     time.Time
	differ wire.Parts // that have not been read since
}

// compare returns those parts of older samples that the standby must read: it has nothing of them, or not the same as the
// region.
func (r *reading) compare(ctx context.Context, s wire.TimeRange) (wire.Parts, error) {
	own, missing, err := r.opts.Store.Digests(ctx, s)
	if err != nil {
		return wire.Parts{}, fmt.Errorf("read the samples of this standby: %w", err)
	}
	some := own.Some().With(missing).And(s.Parts)
	if some.Empty() {
		return s.Parts, nil
	}
	number := slotStart(s.Mint, slot)
	if last := r.compared[number]; time.Since(last.at) < compareEvery {
		rest := some.Without(last.differ) // It stays owed.
		r.todo = r.todo.Done(wire.TimeRange{Span: s.Span, Parts: rest})
		return s.Parts.Without(rest), nil
	}
	maps.DeleteFunc(r.compared, func(_ int64, last comparison) bool { return time.Since(last.at) >= compareEvery })
	theirs, known, err := r.digests(ctx, wire.TimeRange{Span: s.Span, Parts: some})
	if err != nil {
		return wire.Parts{}, err
	}
	differ := own.Differ(theirs).With(missing).And(known)
	r.compared[number] = comparison{time.Now(), differ}
	r.todo = r.todo.Done(wire.TimeRange{Span: s.Span, Parts: some.Without(differ)})
	r.cursor = r.cursor.Done(wire.TimeRange{Span: s.Span, Parts: known.Without(differ)})
	return s.Parts.Without(some).With(differ), nil
}

// digests asks the region for digests, and returns the parts that it could read.
func (r *reading) digests(ctx context.Context, of wire.TimeRange) (*wire.Digests, wire.Parts, error) {
	begin := time.Now()
	a, err := r.link.ask(ctx, &r.Settings, &wire.Request{Digest: &of}, r.received)
	if err != nil {
		return nil, wire.Parts{}, err
	}
	defer a.Close()
	event, err := a.Next()
	if err == nil && event.Digests == nil {
		err = errors.New("the answer of the region has no digests")
	}
	if err == nil {
		if _, err = a.Next(); errors.Is(err, io.EOF) {
			err = nil
		}
	}
	if err != nil {
		return nil, wire.Parts{}, err
	}
	if !backoff.Sleep(ctx, (compareShare-1)*time.Since(begin)) {
		return nil, wire.Parts{}, context.Cause(ctx)
	}
	return event.Digests, event.Parts.And(of.Parts), nil
}
