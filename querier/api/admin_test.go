package api_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/api"
)

// adminDoing returns an admin API all of whose actions call one function.
func adminDoing(action func(context.Context) error) api.Admin {
	return api.Admin{
		Enabled: true, CleanTombstones: action, Flush: action, Seal: action,
		Delete:     func(ctx context.Context, _, _ int64, _ ...*labels.Matcher) error { return action(ctx) },
		Snapshot:   func(ctx context.Context, _ bool) (string, error) { return "name", action(ctx) },
		Downsample: func(ctx context.Context, _ bool) error { return action(ctx) },
	}
}

var adminActions = []string{
	"tsdb/delete_series?match[]=up", "tsdb/clean_tombstones", "tsdb/snapshot", "storage/flush", "storage/seal", "storage/downsample",
}

func TestAdminActionOutlastsItsClient(t *testing.T) {
	for _, path := range adminActions {
		client, disconnect := context.WithCancel(t.Context())
		finished := false
		admin := adminDoing(func(ctx context.Context) error {
			disconnect()
			finished = ctx.Err() == nil
			return nil
		})
		s := serve(t, &memory{}, func(o *api.Options) { o.Admin = admin })

		s.Config.Handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(client, http.MethodPost, "/api/v1/admin/"+path, nil))
		require.True(t, finished, path)
	}
}

func TestShutdownEndsAnAdminAction(t *testing.T) {
	for _, path := range adminActions {
		shutdown, stop := context.WithCancel(t.Context())
		admin := adminDoing(func(ctx context.Context) error {
			stop()
			select {
			case <-ctx.Done():
			case <-time.After(time.Minute):
			}
			return ctx.Err()
		})
		admin.Shutdown = shutdown
		s := serve(t, &memory{}, func(o *api.Options) { o.Admin = admin })

		resp := s.post(t, http.MethodPost, "/api/v1/admin/"+path)
		require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode, path)
		require.Contains(t, resp.body, "the node is stopping", path)
	}
}
