package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/scope"
)

// errNotHere is returned for a function that this node does not have.
var errNotHere = errors.New("this node does not support the request")

// ErrRefused is wrapped by a function of Admin that can't act in the current state of the cluster. It is answered with 503.
var ErrRefused = errors.New("request refused")

// AheadError is returned by Admin.Delete if it has deleted samples only up to the present, although there may be later ones.
type AheadError struct {
	// Newest is the timestamp of the last sample that is left. It is zero if Err has prevented the search for such samples.
	Newest time.Time
	Err    error
}

// Error says when to repeat the deletion.
func (e *AheadError) Error() string {
	const deleted = "the samples up to the present are deleted, but "
	if e.Err != nil {
		return deleted + "any that are ahead of the clock remain, and the search for them has failed; " +
			"repeat the request later, or set end to the present: " + e.Err.Error()
	}
	passed := e.Newest.Truncate(time.Second).Add(time.Second)
	return deleted + "some that are ahead of the clock remain; repeat the request after " + passed.UTC().Format(time.RFC3339)
}

func (a *API) deleteSeries(r request) (response, error) {
	if a.opts.Admin.Delete == nil {
		return response{}, fail(notFound, errNotHere)
	}
	// If start or end were overlooked, all samples would be deleted.
	if err := r.requireOnly("match[]", "start", "end", scope.ExtraLabel, scope.ExtraFilters, scope.ExtraFilter); err != nil {
		return response{}, err
	}
	if len(r.form["match[]"]) == 0 {
		return response{}, fail(badData, errors.New("no match[] parameter provided"))
	}
	mint, maxt, err := r.bounds()
	if err != nil {
		return response{}, err
	}
	if maxt < mint {
		return response{}, badParam("end", errors.New("end timestamp must not be before start time"))
	}
	// All selectors are parsed before anything is deleted.
	sets, err := a.selectors(r)
	if err != nil {
		return response{}, badParam("match[]", err)
	}
	own := scope.Of(r.Context())
	if own != nil && slices.ContainsFunc(sets, func(ms []*labels.Matcher) bool { return len(ms) == 0 }) {
		// The storage rejects this, but would accept it with the scope's matchers.
		return response{}, badParam("match[]", errors.New("delete needs at least one matcher"))
	}

	// Samples that one selector leaves do not keep the others from being deleted.
	var left []*AheadError
	_, err = a.act(r, func(ctx context.Context) error {
		for _, ms := range sets {
			err := a.opts.Admin.Delete(ctx, mint, maxt, own.Restrict(ms)...)
			if ahead, ok := errors.AsType[*AheadError](err); ok {
				left = append(left, ahead)
			} else if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return response{}, err
	}
	return response{}, aheadFailure(r.Context(), left)
}

// aheadFailure returns the error of a deletion whose selectors have left samples, or nil if none has.
func aheadFailure(ctx context.Context, left []*AheadError) error {
	if len(left) == 0 {
		return nil
	}
	if i := slices.IndexFunc(left, func(e *AheadError) bool { return e.Err != nil }); i >= 0 {
		return fail(unavailable, &AheadError{Err: querier.Conceal(ctx, left[i].Err)})
	}

	// Clients and proxies would retry a 503 at once, and delete new samples each time.
	return fail(execution, slices.MaxFunc(left, func(a, b *AheadError) int { return a.Newest.Compare(b.Newest) }))
}

func (a *API) cleanTombstones(r request) (response, error) {
	return a.act(r, a.opts.Admin.CleanTombstones)
}

func (a *API) flush(r request) (response, error) { return a.act(r, a.opts.Admin.Flush) }

func (a *API) seal(r request) (response, error) { return a.act(r, a.opts.Admin.Seal) }

func (a *API) downsample(r request) (response, error) {
	if a.opts.Admin.Downsample == nil {
		return response{}, fail(notFound, errNotHere)
	}
	rewrite, err := strconv.ParseBool(cmp.Or(r.value("start_timestamps"), "false"))
	if err != nil {
		return response{}, badParam("start_timestamps", err)
	}
	return a.act(r, func(ctx context.Context) error { return a.opts.Admin.Downsample(ctx, rewrite) })
}

// act does f and answers with 204 when it is done. Only a shutdown interrupts f: behind a proxy with a short timeout, it would
// otherwise never finish.
func (a *API) act(r request, f func(context.Context) error) (response, error) {
	if f == nil {
		return response{}, fail(notFound, errNotHere)
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	defer cancel()
	defer context.AfterFunc(a.opts.Admin.Shutdown, cancel)()

	switch err := f(ctx); {
	case errors.Is(err, context.Canceled):
		return response{}, failf(unavailable, "the node is stopping; repeat the request after its restart: %w", err)
	case errors.Is(err, ErrRefused):
		return response{}, fail(unavailable, err)
	case err != nil:
		return response{}, fail(internal, err)
	}
	return response{}, nil
}

func (a *API) snapshot(r request) (response, error) {
	if a.opts.Admin.Snapshot == nil {
		return response{}, fail(notFound, errNotHere)
	}
	skipHead := false
	if s := r.value("skip_head"); s != "" {
		var err error
		if skipHead, err = strconv.ParseBool(s); err != nil {
			return response{}, badParam("skip_head", fmt.Errorf("unable to parse boolean: %w", err))
		}
	}

	var name string
	_, err := a.act(r, func(ctx context.Context) (err error) {
		name, err = a.opts.Admin.Snapshot(ctx, skipHead)
		return err
	})
	if err != nil {
		return response{}, failf(classify(err), "create snapshot: %w", err)
	}
	return response{data: map[string]string{"name": name}}, nil
}
