package overview

import (
	"context"
	"maps"
	"sync"
	"time"
)

const (
	// A result is reused for reuseFactor times as long as it took to compute, and for at most maxReuse.
	reuseFactor = 20
	maxReuse    = time.Minute
)

// cache keeps the results of an expensive function by key. Its zero value is ready to use.
type cache[T any] struct {
	mu      sync.Mutex
	entries map[string]*entry[T]
	swept   time.Time
}

type entry[T any] struct {
	used time.Time // guarded by cache.mu

	turn    chan struct{} // guards the rest, and is held during a computation
	value   T
	expires time.Time
}

// get returns a recent result for a key, or computes one. Errors are not kept.
func (c *cache[T]) get(ctx context.Context, key string, compute func(context.Context) (T, error)) (value T, err error) {
	e := c.entry(key)
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return value, ctx.Err()
	}
	began := time.Now()
	if began.Before(e.expires) {
		return e.value, nil
	}
	if value, err = compute(ctx); err == nil {
		e.value, e.expires = value, time.Now().Add(min(reuseFactor*time.Since(began), maxReuse))
	}
	return value, err
}

func (c *cache[T]) entry(key string) *entry[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.entries == nil {
		c.entries = map[string]*entry[T]{}
	}
	if now.Sub(c.swept) > maxReuse {
		c.swept = now
		maps.DeleteFunc(c.entries, func(_ string, e *entry[T]) bool { return now.Sub(e.used) > 2*maxReuse })
	}
	e := c.entries[key]
	if e == nil {
		e = &entry[T]{turn: make(chan struct{}, 1)}
		c.entries[key] = e
	}
	e.used = now
	return e
}
