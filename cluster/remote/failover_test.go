package remote

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// node is the result of an attempt.
type node struct {
	url    string
	ctx    context.Context
	closed atomic.Bool
}

func (n *node) Close() error {
	n.closed.Store(true)
	return nil
}

func TestTryInTurn(t *testing.T) {
	var f Failover
	urls, down := []string{"a", "b", "c"}, map[string]bool{"a": true}
	try := func() (tried string, err error) {
		_, err = Try(t.Context(), &f, urls, func(_ context.Context, url string) (*node, error) {
			if tried += url; down[url] {
				return nil, errors.New(url + " is down")
			}
			return &node{}, nil
		})
		return tried, err
	}
	expect := func(want string) {
		t.Helper()
		tried, err := try()
		require.NoError(t, err)
		require.Equal(t, want, tried)
	}
	expect("ab")
	expect("b")
	f.Skip()
	expect("c")
	down["c"] = true
	expect("cab")
	down["b"] = true
	_, err := try()
	require.EqualError(t, err, "b is down; c is down; a is down")
	urls, down = urls[:1], nil // The configuration was reloaded.
	expect("a")
}

func TestTryHedged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := Failover{HedgeInterval: time.Second}
		nodes := map[string]*node{"slow": {}, "down": {}, "good": {}, "spare": {}}
		start := time.Now()
		got, err := Try(t.Context(), &f, []string{"slow", "down", "good", "spare"}, func(ctx context.Context, url string) (*node, error) {
			n := nodes[url]
			n.url, n.ctx = url, ctx
			switch url {
			case "slow":
				<-ctx.Done()
			case "down":
				return nil, errors.New("refused")
			}
			return n, nil
		})
		require.NoError(t, err)
		require.Equal(t, "good", got.url)
		require.Equal(t, time.Second, time.Since(start), "a failure starts the next attempt at once")
		synctest.Wait()
		require.NoError(t, got.ctx.Err())
		require.False(t, got.closed.Load())
		require.True(t, nodes["slow"].closed.Load())
		require.Nil(t, nodes["spare"].ctx)
	})
}

func TestTryCancelled(t *testing.T) {
	for _, interval := range []time.Duration{0, time.Minute} {
		bubble.Test(t, func(t *testing.T) {
			cause := errors.New("too late")
			ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, cause)
			defer cancel()
			var attempts atomic.Int64
			_, err := Try(ctx, &Failover{HedgeInterval: interval}, []string{"a", "b"}, func(ctx context.Context, _ string) (*node, error) {
				attempts.Add(1)
				<-ctx.Done()
				return nil, ctx.Err()
			})
			require.ErrorIs(t, err, cause)
			synctest.Wait()
			require.EqualValues(t, 1, attempts.Load())
		})
	}
}
