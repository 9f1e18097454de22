package index

import (
	"github.com/RoaringBitmap/roaring/v2"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/series"
)

// countRun is the number of labels counted before the lock is released for others.
const countRun = 1024

// Count counts the series in only, nil meaning all. Series that are added meanwhile may be counted or not. take is called
// before memory is allocated, and with 0 from time to time to check for cancellation.
func (m *Mem) Count(only *roaring.Bitmap, l cardinality.Limits, take func(int64) error) (*cardinality.Counts, error) {
	c := counting{
		mem: m, only: only, limits: l, take: take,
		counts:  cardinality.Counts{Pairs: cardinality.NewDistinct(cardinality.Pairs)},
		metrics: top{limit: l.Ranked}, labels: top{limit: l.Ranked},
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	c.counts.Series = uint64(m.mu.all.within(only))
	for i := 0; i < len(m.mu.names); i++ { // Names are only ever added.
		if err := c.nameLocked(i); err != nil {
			return nil, err
		}
	}
	c.counts.Metrics, c.counts.Labels = c.metrics.ranked(), c.labels.ranked()
	c.counts.Names = cardinality.RankNames(c.counts.Names, l.Names)
	return &c.counts, nil
}

type counting struct {
	mem             *Mem
	only            *roaring.Bitmap
	limits          cardinality.Limits
	take            func(int64) error
	counts          cardinality.Counts
	metrics, labels top
	run             int // labels since the lock was acquired
}

// nameLocked counts the labels of a name. It releases the lock in between.
func (c *counting) nameLocked(number int) error {
	const bytesOfName, bytesOfHash = 64, 16
	m := c.mem
	n := cardinality.Name{Name: m.mu.names[number].text, Values: cardinality.NewDistinct(cardinality.Values)}
	values := min(len(m.mu.names[number].pairs), 2*cardinality.Values)
	if err := c.take(bytesOfName + bytesOfHash*int64(values)); err != nil {
		return err
	}
	some := false
	for i := 0; i < len(m.mu.names[number].pairs); i++ {
		if c.run++; c.run%countRun == 0 {
			m.mu.RUnlock()
			err := c.take(0)
			m.mu.RLock()
			if err != nil || i >= len(m.mu.names[number].pairs) {
				return err
			}
		}
		p := m.mu.pairs.at(m.mu.names[number].pairs[i])
		count := uint64(p.within(c.only))
		if count == 0 {
			continue
		}
		some = true
		n.Bytes += count * uint64(len(p.value()))
		n.Values.Add(p.value())
		c.counts.Pairs.AddPair(n.Name, p.value())
		if n.Name == model.MetricNameLabel {
			c.metrics.offer(count, p.value())
		}
		if c.labels.wants(count) {
			c.labels.offer(count, n.Name+"="+p.value())
		}
	}
	if some {
		c.counts.Names = append(c.counts.Names, n)
	}
	return nil
}

func (t *top) ranked() []cardinality.Ranked {
	var list []cardinality.Ranked
	for _, s := range t.sorted() {
		list = append(list, cardinality.Ranked(s))
	}
	return list
}

// within returns how many of the series are in only; nil means all.
func (p *postings) within(only *roaring.Bitmap) int {
	switch {
	case only == nil:
		return p.len()
	case p.many != nil:
		return int(p.many.set.AndCardinality(only))
	}
	n := 0
	for _, id := range p.few {
		if only.Contains(id) {
			n++
		}
	}
	return n
}

// CountWith returns the number of series that have all the labels. Unlike Postings, it does not make later writes copy a list.
func (m *Mem) CountWith(ls series.Labels) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var lists []*postings
	for name, value := range ls.All() {
		number, ok := m.mu.numbers[string(name)]
		if !ok {
			return 0
		}
		n, ok := m.mu.pairs.find(number, value, hashPair(number, value))
		if !ok {
			return 0
		}
		lists = append(lists, &m.mu.pairs.at(n).postings)
	}
	switch len(lists) {
	case 0:
		return m.mu.all.len()
	case 1:
		return lists[0].len()
	}
	sets := make([]*roaring.Bitmap, len(lists))
	for i, p := range lists {
		if p.many != nil {
			sets[i] = p.many.set
		} else {
			sets[i] = p.read()
		}
	}
	both := sets[0]
	for _, set := range sets[1 : len(sets)-1] {
		both = roaring.And(both, set)
	}
	return int(both.AndCardinality(sets[len(sets)-1]))
}
