package victoria

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// Timestamp formats a time in milliseconds as a parameter of the API. VictoriaMetrics parses it as a float and truncates the
// product, so without a further fraction it may read the previous millisecond.
func Timestamp(t int64) string {
	const fraction = 0.0002
	return strconv.FormatFloat(float64(t)/1000+fraction, 'f', 4, 64)
}

// Retention is how far back a server with -denyQueriesOutsideRetention may be asked. Zero means that there is no such limit.
type Retention time.Duration

// Oldest returns the oldest time that a request may have, in milliseconds. It advances with the clock, and the margin allows for
// the time until the server handles the request.
func (r Retention) Oldest(now time.Time, margin time.Duration) int64 {
	if r == 0 {
		return math.MinInt64
	}
	return now.Add(margin - time.Duration(r)).UnixMilli()
}

// FindRetention searches for the oldest time that the server allows, to a second. probe makes a cheap request for one instant.
// The search works for all releases, whereas each spells the retention in its own way in the error.
func FindRetention(now time.Time, probe func(t int64) error) (Retention, error) {
	// The times 0 and 1 may be taken for a missing parameter, or lie before the epoch once a lookback is subtracted.
	denied, allowed := (24 * time.Hour).Milliseconds(), now.UnixMilli()
	if err := probe(denied); !IsDenial(err) {
		return 0, err
	}

	for allowed-denied > time.Second.Milliseconds() {
		middle := denied + (allowed-denied)/2
		switch err := probe(middle); {
		case IsDenial(err):
			denied = middle
		case err != nil:
			return 0, err
		default:
			allowed = middle
		}
	}
	return Retention(now.Sub(time.UnixMilli(allowed))), nil
}

// IsDenial reports whether an error is the refusal of a time beyond the retention. Its status varies between releases.
func IsDenial(err error) bool {
	return err != nil && strings.Contains(err.Error(), "-denyQueriesOutsideRetention")
}
