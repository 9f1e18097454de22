package exposition

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// stored returns the series for exposed labels after relabelling; nil if it is dropped.
func (r *Reader) stored(ls labels.Labels) (*Series, error) {
	r.builder.Reset(ls)
	if r.rules.Labels != nil && !r.rules.Labels(ls, r.builder) {
		return nil, nil
	}
	if ls = r.builder.Labels(); ls.IsEmpty() {
		return nil, nil
	}
	if err := r.rules.check(ls); err != nil {
		return nil, err
	}
	r.set = series.FromLabels(r.set[:0], ls)
	key := r.hasher.Sum(r.set)
	s := r.known.series[key]
	if s != nil {
		return s, nil
	}

	if r.rules.ShareLabels {
		s = r.sharingSeries(key, r.set)
	} else {
		s = r.slab.series(key, r.set, len(r.series)+len(r.native) == 0)
	}
	r.known.series[key] = s
	return s, nil
}

// first records that the text has a sample of s, and reports whether it is the first with its timestamp.
func (r *Reader) first(s *Series, t int64) bool {
	own := t != 0 && !r.rules.TrackTimestamps
	r.fresh = s.read != r.read && s.good != r.good
	if s.read != r.read {
		s.read, s.time, s.timed, s.added = r.read, t, own, r.fresh
		return true
	}
	s.timed = s.timed && own
	r.stamps[stamp{s, s.time}] = struct{}{}
	at := stamp{s, t}
	if _, twice := r.stamps[at]; twice {
		r.out.Duplicates++
		return false
	}
	r.stamps[at] = struct{}{}
	return true
}

// room counts a sample for the limit, and reports whether the limit allows it.
func (r *Reader) room() bool {
	if r.taken++; r.rules.SampleLimit > 0 && r.taken > r.rules.SampleLimit {
		return false
	}
	if r.fresh && !r.limited {
		r.out.Added++
	}
	return true
}

// add adds a float sample to the columns.
func (r *Reader) add(s *Series, t, start int64, v float64) {
	o := &r.out
	o.Times, o.Starts = column(o.Times, len(o.Values), t), column(o.Starts, len(o.Values), start)
	o.Values = append(o.Values, v)
	r.next.series = append(r.next.series, s)
}

// column appends v to a column, which stays empty while all values are 0.
func column(c []int64, before int, v int64) []int64 {
	if v == 0 && len(c) == 0 {
		return c
	}
	return append(pad(c, before), v)
}

func pad(c []int64, to int) []int64 {
	for len(c) < to {
		c = append(c, 0)
	}
	return c
}
