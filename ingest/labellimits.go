package ingest

import "github.com/barograph-db/barograph/storage/series"

// Check returns the error with which the Writer rejects a new series whose labels exceed the limits, or nil. It lets a
// source that writes asynchronously report the loss itself.
func (l LabelLimits) Check(set series.Labels) error {
	const minPairBytes = 4
	within := func(n, limit int) bool { return limit <= 0 || n <= limit }
	if n := len(set); within(n/minPairBytes, l.Labels) && within(n, l.NameBytes) && within(n, l.ValueBytes) && n <= maxSeriesBytes {
		return nil
	}
	pairs := make([]series.Pair, 0, 32)
	for name, value := range set.All() {
		pairs = append(pairs, series.Pair{Name: name, Value: value})
	}
	if why, detail := checkLabels(pairs, l); why != 0 {
		return Errorf(why, "%s: metric %q", detail, clipBytes(set.Get(metricName)))
	}
	return nil
}

// CheckPairs sorts pairs, and returns the reason for which the Writer would reject a new series with these labels, with
// details. The reason is zero if they are valid.
func (l LabelLimits) CheckPairs(pairs []series.Pair) (Reason, string) { return checkLabels(pairs, l) }
