package export

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/api"
)

// writerFunc passes each line of the output to a function.
type writerFunc func(line string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestDownsampledMonthIsRequestedOnce(t *testing.T) {
	const days, pages = 3, 2
	data := &store{}
	for i := range 6 {
		life := time.Duration(i+1) * 12 * time.Hour
		data.add(t, metric(fmt.Sprintf("m%d_total", i)), time.Hour, every(5*time.Minute, life, func(n int) float64 { return float64(n % 97) }))
	}

	// newServer returns one that needs two pages. ofMonth sees each request for several days, and may answer it.
	newServer := func(t *testing.T, ofMonth func(w http.ResponseWriter, firstHalf bool) (answered bool)) (*server, *atomic.Int64) {
		s, served := serve(t, data, days), &atomic.Int64{}
		s.user = `{"retention": {"rawSeconds": 86400, "tiers": [{}]}}`
		s.opts.BlockDuration = 12 * time.Hour
		s.intercept = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			shard, _ := strconv.Atoi(r.FormValue("shard"))
			shards, _ := strconv.Atoi(r.FormValue("shards"))
			start, _ := time.Parse(time.RFC3339, r.FormValue("start"))
			end, _ := time.Parse(time.RFC3339, r.FormValue("end"))
			switch {
			case shards < pages:
				w.WriteHeader(http.StatusUnprocessableEntity)
			case end.Sub(start) > day && ofMonth != nil && ofMonth(w, shard < shards/2):
			default:
				served.Add(1)
				next.ServeHTTP(w, r)
			}
		}
		return s, served
	}

	// Without a spool, every period comes from the server.
	direct, _ := newServer(t, func(w http.ResponseWriter, _ bool) bool {
		w.Header().Set(api.MissingHeader, "some time of the month")
		return false
	})
	require.NoError(t, Run(t.Context(), direct.opts))
	want := readBlocks(t, direct.opts.Dir)
	require.NotEmpty(t, want)

	requireSameExport := func(t *testing.T, s *server) {
		require.NoError(t, Run(t.Context(), s.opts))
		require.NoFileExists(t, filepath.Join(s.opts.Dir, monthName))
		got := readBlocks(t, s.opts.Dir)
		require.Len(t, got, len(want))
		for name := range want {
			requireSamples(t, want[name], got[name], name)
		}
	}

	t.Run("whole", func(t *testing.T) {
		s, served := newServer(t, nil)
		requireSameExport(t, s)
		require.EqualValues(t, pages, served.Load())
	})

	t.Run("some series are too large", func(t *testing.T) {
		s, _ := newServer(t, func(w http.ResponseWriter, firstHalf bool) bool {
			if !firstHalf {
				w.WriteHeader(http.StatusUnprocessableEntity)
			}
			return !firstHalf
		})
		requireSameExport(t, s)
	})

	t.Run("interrupted within a period", func(t *testing.T) {
		s, _ := newServer(t, nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		first := s.opts
		first.BlockMemory = 1
		first.Out = writerFunc(func(line string) {
			if strings.HasPrefix(line, "wrote block") {
				cancel()
			}
		})
		require.ErrorContains(t, Run(ctx, first), "interrupted")
		requireSameExport(t, s)
	})
}
