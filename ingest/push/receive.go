package push

import (
	"context"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/series"
)

// receive stores a body that a client has sent, within the limits.
func (g *Gateway) receive(ctx context.Context, q *intake.Request, key groups.Group, b body, now int64, saved *savedTimes) (ingest.Result, error) {
	v := g.view.Load()
	b.limits = &limits{maxSeries: g.settings.Load().MaxSeries, relabelled: !v.plain() || v.rules != nil, take: q.Take}
	labels := g.opts.Intake.Limits().LabelLimits()
	if b.limits.relabelled { // The Writer checks the result, which may have fewer and shorter labels.
		labels = ingest.LabelLimits{Labels: 2 * labels.Labels}
	}
	if err := checkGroup(key, labels); err != nil {
		return ingest.Result{}, err
	}
	t := tidier{maxLabels: labels.Labels, take: q.Take}
	if !b.protobuf {
		text, err := toUTF8(b.data, q.Take)
		if err != nil {
			return ingest.Result{}, err
		}
		if b.data, err = t.tidy(text); err != nil {
			return ingest.Result{}, err
		}
	}
	res, err := g.push(ctx, key, b, now, saved)
	if err != nil && ingest.AsError(err).Reason == ingest.PushGroupTooLarge {
		g.metrics.refused[tooManySeries].Inc()
	}
	res.Rejections.Merge(t.rejected)
	return res, err
}

// checkGroup rejects a group whose labels no series may have.
func checkGroup(key groups.Group, l ingest.LabelLimits) error {
	n := 0
	for name, value := range series.Labels(key).All() {
		switch n++; {
		case l.Labels > 0 && n > l.Labels:
			return ingest.Errorf(ingest.TooManyLabels, "the URL has more than %d labels", l.Labels)
		case l.NameBytes > 0 && len(name) > l.NameBytes:
			return ingest.Errorf(ingest.LabelNameTooLong, "%d bytes in the URL, the limit is %d", len(name), l.NameBytes)
		case l.ValueBytes > 0 && len(value) > l.ValueBytes:
			return ingest.Errorf(ingest.LabelValueTooLong, "%d bytes in label %q of the URL, the limit is %d", len(value), name, l.ValueBytes)
		}
	}
	return nil
}

// limits are those of one push. With nil there are none.
type limits struct {
	maxSeries  int
	relabelled bool              // series may be dropped before they are stored
	take       func(int64) error // accounts for memory until the request ends
}

// The memory that a push takes until it is stored, in bytes.
const (
	// seriesBytes is for a series, and for the metadata of a family, in the reader and the group.
	seriesBytes = 320
	// labelCopies is how often the labels of a series, with those of its group, are in memory.
	labelCopies = 2
	// metricBytes and elementBytes are for a metric, and for each of its labels, in the Pushgateway's libraries.
	metricBytes  = 200
	elementBytes = 128
)

func (l *limits) grow(n int64) error {
	if l == nil {
		return nil
	}
	return l.take(n)
}

// admit rejects a body that is too large before it is parsed, and otherwise accounts for the memory to read it.
func (l *limits) admit(b body, key groups.Group) error {
	if l == nil {
		return nil
	}
	c, err := count(b.data, b.protobuf)
	if err != nil {
		return err
	}
	if !l.relabelled && c.metrics > int64(l.maxSeries)+ownSeriesCount { // A body may repeat the group's own series.
		return tooLarge(int(c.metrics), l.maxSeries)
	}
	copies := int64(labelCopies)
	if l.relabelled {
		copies++
	}
	n := int64(len(b.data)) + seriesBytes*(c.series+c.families) + copies*(c.labelBytes+c.series*int64(len(key)))
	if b.protobuf {
		n += c.checkBytes(len(b.data), key)
	}
	return l.take(n)
}

// takeForCheck accounts for the memory to check a text.
func (l *limits) takeForCheck(text []byte, key groups.Group) error {
	if l == nil {
		return nil
	}
	c, err := count(text, false)
	if err != nil {
		return err
	}
	return l.take(c.checkBytes(len(text), key))
}

// checkBytes returns the memory that the Pushgateway's libraries take for a body.
func (c *census) checkBytes(size int, key groups.Group) int64 {
	pointers := int64(0)
	for range series.Labels(key).All() {
		pointers += 8
	}
	return int64(size) + (metricBytes+pointers)*c.series + metricBytes*c.families + elementBytes*c.elements
}

// ownSeriesCount is the number of series that every group has. They don't count for max_series.
const ownSeriesCount = 2

// fit rejects a push after which its group would have too many series. Series that are about to end, since a push has left them
// out, have a limit of the same size: a push may replace all series of a full group.
func (l *limits) fit(g *group, s *shape) error {
	if l == nil || len(g.members) <= l.maxSeries {
		return nil
	}
	replaced := make(map[*family]bool, len(s.families))
	for _, f := range s.families {
		replaced[f] = true
	}
	pushed := make(map[*member]bool, len(s.order))
	for _, m := range s.order {
		pushed[m] = true
	}
	for _, a := range s.added {
		pushed[a.member] = true
	}
	staying, ending := 0, 0
	for _, m := range g.members {
		switch {
		case m.family == successes || m.family == failures:
		case pushed[m] || m.ends == 0 && !s.replaces && !replaced[m.family]:
			staying++
		default:
			ending++
		}
	}
	switch {
	case staying > l.maxSeries:
		return tooLarge(staying, l.maxSeries)
	case ending > l.maxSeries:
		return ingest.Errorf(ingest.PushGroupTooLarge, "%d series of earlier pushes have not ended yet, the limit is %d", ending, l.maxSeries)
	}
	return nil
}

func tooLarge(n, limit int) error {
	return ingest.Errorf(ingest.PushGroupTooLarge, "%d series, the limit is %d", n, limit)
}
