package standby

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestUncopied(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 1, 1, 1, 0, 1, 0, time.UTC) // A slot has just settled.
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	between := func(from, to time.Duration) []series.Span { return []series.Span{{Mint: ago(from), Maxt: ago(to) - 1}} }
	all := []series.Span{series.Always()}

	for name, tc := range map[string]struct {
		lastPoll                  int64
		changed, unverified, want []series.Span
	}{
		"first poll":             {unverified: all, want: between(100*day, recent)},
		"usual poll":             {lastPoll: ago(time.Minute), changed: between(2*time.Minute, 0)},
		"downsampling":           {lastPoll: ago(time.Minute), changed: between(12*day, 11*day)},
		"lost change log":        {lastPoll: ago(time.Minute), unverified: all},
		"backfill":               {lastPoll: ago(time.Minute), changed: between(3*day, day), want: between(3*day, day)},
		"long outage":            {lastPoll: ago(20 * day), changed: between(30*day, 0), want: between(20*day, recent)},
		"outage with a lost log": {lastPoll: ago(day), unverified: all, want: between(day, recent)},
	} {
		t.Run(name, func(t *testing.T) {
			report := &wire.Changes{Now: ago(0), Changed: tc.changed, Unverified: tc.unverified}
			m := Cursor{At: tc.lastPoll}.Learn(report, now, feed.Retention{Samples: 10 * day, Longest: 100 * day})
			m.Promoted, m.Site.Outstanding = ago(0), true
			require.Equal(t, tc.want == nil, m.Uncopied(0) == nil)

			m = m.WithoutOutstanding()
			var lost []series.Span
			for _, missing := range m.Coverage.Missing {
				lost = append(lost, missing.Span)
			}
			require.Equal(t, tc.want, lost)
			require.Empty(t, m.Uncopied(0))
		})
	}
}

// rollbackLink leads to a primary that stops reporting its coverage, like release 0.5.0.
type rollbackLink struct {
	http.RoundTripper
	rolledBack atomic.Bool
}

func (l *rollbackLink) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.RoundTripper.RoundTrip(r)
	if err == nil && l.rolledBack.Load() {
		resp.Header.Del(coverage.Header)
	}
	return resp, err
}

func TestInheritedLossEndsWithRollbackOfPrimary(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		link := &rollbackLink{}
		w := newWorld(t, 1, func(w *world) {
			link.RoundTripper, w.settings.Client.Transport = w, link
			w.serves.Coverage = func() coverage.Coverage {
				return coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Always()})
			}
		})
		time.Sleep(2 * w.settings.Every)
		require.True(t, w.state.Cursor().Coverage.Has(coverage.Lost))

		link.rolledBack.Store(true)
		time.Sleep(2 * w.settings.Every)
		require.True(t, w.state.Cursor().Coverage.Complete())
	})
}
