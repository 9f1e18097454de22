package coverage

import (
	"context"
	"sync"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// reading is a read in progress.
type reading struct {
	policy Policy
	outer  *reading // nil unless it is part of another read

	mu struct {
		sync.Mutex
		coverage Coverage
	}
}

type readingKey struct{}

func readingOf(ctx context.Context) *reading {
	r, _ := ctx.Value(readingKey{}).(*reading)
	return r
}

// Read runs a read under a policy, and returns its result with its coverage.
func Read[T any](ctx context.Context, p Policy, read func(context.Context) (T, error)) (T, Coverage, error) {
	ctx = Begin(ctx, p)
	result, err := read(ctx)
	return result, Of(ctx), err
}

// Begin returns the context for a read under a policy. It is for reads that do not fit into one call of Read, such as streams.
func Begin(ctx context.Context, p Policy) context.Context {
	return context.WithValue(ctx, readingKey{}, &reading{policy: p, outer: readingOf(ctx)})
}

// Of returns the coverage that the read of a context has so far.
func Of(ctx context.Context) Coverage {
	r := readingOf(ctx)
	if r == nil {
		return Coverage{}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.coverage
}

// PolicyOf returns the policy of a context's read, or zero if it has none.
func PolicyOf(ctx context.Context) Policy {
	if r := readingOf(ctx); r != nil {
		return r.policy
	}
	return 0
}

// Report adds missing samples to the coverage of a context's read. If its policy does not accept them, Report returns an *Error
// instead, with which the read must fail.
func Report(ctx context.Context, missing ...Missing) error {
	if err := PolicyOf(ctx).Check(visible(ctx, missing)); err != nil {
		return err
	}
	Note(ctx, missing...)
	return nil
}

// Note is Report for missing samples that have been accepted already, for example by another region.
func Note(ctx context.Context, missing ...Missing) {
	added := visible(ctx, missing)
	for r := readingOf(ctx); r != nil; r = r.outer {
		r.mu.Lock()
		r.mu.coverage = r.mu.coverage.Merge(added)
		r.mu.Unlock()
	}
}

// visible returns what the context's user may know. Shards, times and reasons describe nodes and the samples of all users, so a
// user with a scope gets none of them. The times that a site has yet to copy are only those of its outages.
func visible(ctx context.Context, missing []Missing) Coverage {
	if scope.Of(ctx) == nil {
		return Coverage{missing}
	}

	var brief []Missing
	for _, m := range missing {
		m.Shards, m.Reason = nil, ""
		if m.Region == "" {
			m.Warning = ""
		}
		if m.Cause != Copying {
			m.Span = series.Always()
		}
		brief = add(brief, m)
	}
	return Coverage{brief}
}
