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

// remembered returns a list from the cache, or computes and caches it. The list is read-only. Matchers and Take of the
// selector are used; about has everything else that the list depends on.
func (p *Part) remembered(
	r pebble.Reader, about string, sel series.Selector, find func(*source) ([]string, error),
) ([]string, error) {
	question := appendMatchers([]byte(about), sel.Matchers)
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
	s, err := p.source(r)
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
	for i, v := range list {
		a.list[i] = unique.Make(v).Value() // The parts of a day mostly have the same values.
	}
	p.cache.put(key, a)
	return a.list, nil
}
