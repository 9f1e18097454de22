package regions

import (
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// Tag is the label that names the region of a series. Series are stored without it.
type Tag struct{ Label, Region string }

// exported is put before the name of a series' own label that the tag replaces, as when a target is scraped.
const exported = "exported_"

// renames reports whether the tag may change which value a label has: it is the tag's own, or one that is renamed for it.
func (t Tag) renames(label string) bool {
	for label != t.Label {
		rest, ok := strings.CutPrefix(label, exported)
		if !ok {
			return false
		}
		label = rest
	}
	return true
}

// Append appends the labels of a series to dst, with the tag on them.
func (t Tag) Append(dst, ls series.Labels) series.Labels {
	if ls.Get(t.Label) != nil {
		return t.replace(dst, ls)
	}
	put := false
	for name, value := range ls.All() {
		if !put && string(name) > t.Label {
			dst, put = series.AppendPair(dst, t.Label, t.Region), true
		}
		dst = series.AppendPair(dst, name, value)
	}
	if !put {
		dst = series.AppendPair(dst, t.Label, t.Region)
	}
	return dst
}

// replace is Append for a series that has such a label itself.
func (t Tag) replace(dst, ls series.Labels) series.Labels {
	own := exported + t.Label
	for ls.Get(own) != nil {
		own = exported + own
	}
	pairs := []series.Pair{{Name: []byte(t.Label), Value: []byte(t.Region)}}
	for name, value := range ls.All() {
		if string(name) == t.Label {
			name = []byte(own)
		}
		pairs = append(pairs, series.Pair{Name: name, Value: value})
	}
	dst, _ = series.FromPairs(dst, pairs) // No name is there twice.
	return dst
}

// selection is what matchers for series with the tag ask of a region.
type selection struct {
	// none says that no series of the region matches.
	none bool
	// stored are the matchers for series as they are stored.
	stored []*labels.Matcher
	// late are all matchers if some depend on labels that the tag renames. They must be compared with labels that have
	// the tag.
	late []*labels.Matcher
}

// selects returns the selection for some matchers.
func (t Tag) selects(ms []*labels.Matcher) selection {
	var s selection
	for _, m := range ms {
		switch {
		case m.Name == t.Label:
			s.none = s.none || !m.Matches(t.Region)
		case t.renames(m.Name):
			s.late = ms
		default:
			s.stored = append(s.stored, m)
		}
	}
	return s
}
