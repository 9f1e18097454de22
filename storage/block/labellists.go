package block

import (
	"slices"
	"unique"
	"unsafe"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// labelList is a cached list: the label names that a part has for some matchers, or the values of a label. Parts are immutable,
// and each dashboard begins by requesting the values of its variables.
type labelList struct {
	request string
	hidden  *series.ShardSet // hidden shards of the part at that time
	list    []string
	text    int64
}

func (a *labelList) size() int64 {
	return int64(unsafe.Sizeof(*a)) + int64(len(a.request)) + listBytes(a.list, a.text)
}

func listBytes(list []string, text int64) int64 {
	return text + int64(cap(list))*int64(unsafe.Sizeof(""))
}

// labelListSection is the section of these entries in the cache; the index has no such section. They are keyed by a hash of the
// request.
const labelListSection keys.Section = 0xfd

// remembered returns a list from the cache, or computes and caches it. The list is read-only. The source of find has only the
// selected series; about has everything else that the list depends on.
func (p *Part) remembered(
	r pebble.Reader, about string, sel series.Selector, find func(*source) ([]string, error),
) ([]string, error) {
	days, err := p.daysOf(r, sel)
	if err != nil {
		return nil, err
	}
	question := series.AppendMatchersKey(days.appendTo([]byte(about)), sel.Matchers)
	hidden := p.hidden.Load()
	key := cacheKey{part: p.meta.Part, section: labelListSection, block: uint32(xxhash.Sum64(question))}
	if a, ok := p.cache.get(key).(*labelList); ok {
		if a.request == string(question) && a.hidden == hidden {
			if sel.Take != nil {
				return a.list, sel.Take(listBytes(a.list, 0))
			}
			return a.list, nil
		}
		p.cache.forget(key)
	}

	s, err := p.selectedSource(r, sel, days)
	if err != nil {
		return nil, err
	}
	defer s.close()
	list, err := find(s)
	if err != nil {
		return nil, err
	}
	a := &labelList{request: string(question), hidden: hidden, list: slices.Clone(list)}
	for _, v := range list {
		a.text += int64(len(v))
	}
	if !p.cache.fits(a.size()) {
		return list, nil
	}

	// The parts of a day mostly have the same values. Those of a year may not, and interning costs more than finding them.
	if p.meta.MaxT-p.meta.MinT < dayMillis/2 {
		for i, v := range list {
			a.list[i] = unique.Make(v).Value()
		}
	}
	p.cache.put(key, a)
	return a.list, nil
}

// selectedSource returns a source with only the matching series of some days.
func (p *Part) selectedSource(r pebble.Reader, sel series.Selector, days dayRange) (*source, error) {
	s, err := p.source(r, sel.Take)
	if err != nil || len(sel.Matchers) == 0 && days == (dayRange{}) {
		return s, err
	}

	matching, err := p.matching(r, sel)
	if err != nil {
		return nil, err
	}
	s.only.ordinals, err = p.liveOn(r, days, matching)
	return s, err
}
