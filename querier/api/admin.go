package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/scope"
)

// errNotHere is returned for a function that this node does not have.
var errNotHere = errors.New("this node does not support the request")

// ErrRefused is wrapped by a function of Admin that can't act in the current state of the cluster. It is answered with 503.
var ErrRefused = errors.New("request refused")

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
	return a.act(r, func(ctx context.Context) error {
		for _, ms := range sets {
			if err := a.opts.Admin.Delete(ctx, mint, maxt, own.Restrict(ms)...); err != nil {
				return err
			}
		}
		return nil
	})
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
