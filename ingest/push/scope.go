package push

import (
	"context"
	"sync"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// groupOf returns the group that the path of a request names for a user with a scope.
func (g *Gateway) groupOf(path string, s *scope.Scope) (grouping.Group, error) {
	key, err := grouping.Parse(path, g.settings.Load().UTF8Names)
	if err != nil {
		return "", &ingest.Error{Reason: ingest.BadPushPath, Err: err}
	}
	if key, err = key.Within(s); err != nil {
		return "", &ingest.Error{Reason: ingest.OutOfScope, Err: err}
	}
	return key, checkKey(key, s)
}

// keyWithin reports whether a group's own series, which have only the labels of its key, are in a scope.
func keyWithin(key grouping.Group, s *scope.Scope) bool {
	return s == nil || s.Contains(ownLabels(key, check.PushTime)) && s.Contains(ownLabels(key, check.FailureTime))
}

func ownLabels(key grouping.Group, metric string) func(string) string {
	return func(name string) string {
		if name == model.MetricNameLabel {
			return metric
		}
		return string(series.Labels(key).Get(name))
	}
}

// checkKey returns an error unless keyWithin holds.
func checkKey(key grouping.Group, s *scope.Scope) error {
	if keyWithin(key, s) {
		return nil
	}
	return ingest.Errorf(ingest.OutOfScope, "the %s of the group %.200s would not match %s", check.PushTime, key, s)
}

// onBehalfOf returns a context for the samples that the gateway itself writes for the groups of a scope. They take part in
// the HA elections of that scope, but count against no user's rate limit.
func onBehalfOf(ctx context.Context, s *scope.Scope) context.Context {
	if s == nil {
		return scope.WithUser(ctx, nil)
	}
	return scope.WithUser(ctx, &scope.User{Scope: s})
}

const (
	// maxCachedScopeBytes is the memory of decoded scopes at which their cache is emptied.
	maxCachedScopeBytes = 32 << 20
	// A decoded scope takes scopeBytes, and scopeGrowth times its encoded size, besides its regular expressions.
	scopeBytes, scopeGrowth = 1 << 10, 16
)

// scopes caches decoded scopes, so that groups and forwarded pushes share the compiled regular expressions.
type scopes struct {
	limits series.RegexLimits

	mu      sync.Mutex
	decoded map[string]*scope.Scope
	bytes   int64
}

func (c *scopes) decode(encoded []byte) (*scope.Scope, error) {
	s, _, err := c.decodeNew(encoded)
	return s, err
}

// decodeNew also returns the memory of the scope, or 0 if it was in the cache.
func (c *scopes) decodeNew(encoded []byte) (_ *scope.Scope, bytes int64, _ error) {
	if len(encoded) == 0 {
		return nil, 0, nil
	}
	c.mu.Lock()
	s := c.decoded[string(encoded)]
	c.mu.Unlock()
	if s != nil {
		return s, 0, nil
	}
	budget := series.RegexBudget{Limits: c.limits}
	s, err := grouping.DecodeScopeWithin(encoded, &budget)
	if err != nil {
		return nil, 0, err
	}
	bytes = scopeBytes + scopeGrowth*int64(len(encoded)) + budget.Bytes()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.decoded == nil || c.bytes+bytes > maxCachedScopeBytes {
		c.decoded, c.bytes = map[string]*scope.Scope{}, 0
	}
	c.decoded[string(encoded)] = s
	c.bytes += bytes
	return s, bytes, nil
}
