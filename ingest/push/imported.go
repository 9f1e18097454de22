package push

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"

	"github.com/barograph-db/barograph/ingest/exposition"
)

// savedTimes are the times of the last successful and the last failed push to a group on the server from which the group
// is imported, in Unix milliseconds; 0 means never. They replace the time of the request, so that an import does not
// resolve alerts about jobs that are overdue. An ordinary push has none: its *savedTimes is nil.
type savedTimes struct{ pushed, failed int64 }

// errPushedSince rejects the import of a group that would replace newer values.
var errPushedSince = errors.New("the group has a newer push than the one that is imported")

// maxSavedSeconds is far in the future, and still fits an int64 as milliseconds.
const maxSavedSeconds = 1e15

// parseSavedTimes reads the URL parameters push_time_seconds and push_failure_time_seconds. It returns nil if the first
// is missing. Times in the future, from a clock that is ahead, become now.
func parseSavedTimes(u *url.URL, now int64) (*savedTimes, error) {
	if u.RawQuery == "" {
		return nil, nil
	}
	query := u.Query()
	if !query.Has(pushTime) {
		return nil, nil
	}
	millis := func(name string) (int64, error) {
		if !query.Has(name) {
			return 0, nil
		}
		v, err := strconv.ParseFloat(query.Get(name), 64)
		if err != nil || math.IsNaN(v) || v < 0 || v > maxSavedSeconds {
			return 0, fmt.Errorf("the parameter %s is not a Unix time in seconds: %.40q", name, query.Get(name))
		}
		return min(now, int64(math.Round(v*1000))), nil
	}
	pushed, err := millis(pushTime)
	if err != nil {
		return nil, err
	}
	failed, err := millis(failureTime)
	if err != nil {
		return nil, err
	}
	return &savedTimes{pushed: pushed, failed: failed}, nil
}

// outdated reports whether the group has been pushed to since the times were saved.
func (s *savedTimes) outdated(g *group) bool { return s != nil && g.pushed > s.pushed }

// stampPush adds the series with the times of the last pushes to the batch of a push at t.
func (g *group) stampPush(b *exposition.Batch, t int64, saved *savedTimes) {
	if saved == nil {
		g.stamp(b, t, t)
		return
	}
	if m := g.reading.success; m != nil {
		b.Add(m.series, t, seconds(saved.pushed))
	}
	if m := g.reading.failure; m != nil {
		b.Add(m.series, t, seconds(max(g.failed, saved.failed)))
	}
}

// backdate gives the saved times to a push that has just been committed at t.
func (g *group) backdate(s *shape, t int64, saved *savedTimes) {
	if saved == nil {
		return
	}
	s.moment.t, g.pushed, g.failed = saved.pushed, saved.pushed, max(g.failed, saved.failed)
	g.stamped(t)
}
