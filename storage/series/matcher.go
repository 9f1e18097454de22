package series

import (
	"encoding/binary"
	"reflect"
	"unsafe"

	"github.com/prometheus/prometheus/model/labels"
)

// KeptMatcher is a labels.Matcher as deletions keep it in JSON.
type KeptMatcher struct {
	Type  labels.MatchType `json:"type"`
	Name  string           `json:"name"`
	Value string           `json:"value"`
}

// KeepMatchers returns matchers as they are kept.
func KeepMatchers(ms []*labels.Matcher) (kept []KeptMatcher) {
	for _, m := range ms {
		kept = append(kept, KeptMatcher{m.Type, m.Name, m.Value})
	}
	return kept
}

// RestoreMatchers returns the matchers that were kept.
func RestoreMatchers(kept []KeptMatcher) (ms []*labels.Matcher, err error) {
	for _, k := range kept {
		m, err := NewMatcher(k.Type, k.Name, k.Value)
		if err != nil {
			return nil, err
		}
		ms = append(ms, m)
	}
	return ms, nil
}

// NewMatcher returns a matcher like labels.NewMatcher. Long lists of values are looked up instead of compiled.
func NewMatcher(t labels.MatchType, name, value string) (*labels.Matcher, error) {
	if t == labels.MatchRegexp || t == labels.MatchNotRegexp {
		if vs, ok := ParseValues(value); ok {
			return vs.Matcher(t, name)
		}
	}
	return labels.NewMatcher(t, name, value)
}

// Matcher returns a matcher of type MatchRegexp or MatchNotRegexp for the regular expression that lists the values. Its
// SetMatches returns all of them, sorted.
func (vs *Values) Matcher(t labels.MatchType, name string) (*labels.Matcher, error) {
	if !prometheusKnown {
		return labels.NewMatcher(t, name, vs.regex)
	}
	m := &labels.Matcher{Type: t, Name: name, Value: vs.regex}
	setField(m, "re", vs.matcher())
	return m, nil
}

func newFastMatcher(vs *Values) *labels.FastRegexMatcher {
	re := &labels.FastRegexMatcher{}
	setField(re, "reString", vs.regex)
	setField(re, "matchString", vs.Has)
	if len(vs.folded) == 0 {
		setField(re, "setMatches", vs.exact)
	}
	return re
}

// prometheusKnown reports whether Prometheus' matchers have the fields that this file sets. If a newer version has changed
// them, lists are compiled, and a test fails.
var prometheusKnown = hasField[labels.Matcher, *labels.FastRegexMatcher]("re") &&
	hasField[labels.FastRegexMatcher, string]("reString") &&
	hasField[labels.FastRegexMatcher, []string]("setMatches") &&
	hasField[labels.FastRegexMatcher, func(string) bool]("matchString")

func hasField[T, F any](name string) bool {
	f, ok := reflect.TypeFor[T]().FieldByName(name)
	return ok && f.Type == reflect.TypeFor[F]()
}

// setField sets an unexported field of another package: Prometheus offers no way to create a matcher without compiling a
// regular expression.
func setField[T, F any](of *T, name string, value F) {
	f := reflect.ValueOf(of).Elem().FieldByName(name)
	*(*F)(unsafe.Pointer(f.UnsafeAddr())) = value
}

// AppendMatchersKey appends a unique encoding of the matchers and their order.
func AppendMatchersKey(dst []byte, ms []*labels.Matcher) []byte {
	for _, m := range ms {
		dst = binary.AppendUvarint(append(dst, byte(m.Type)), uint64(len(m.Name)))
		dst = binary.AppendUvarint(append(dst, m.Name...), uint64(len(m.Value)))
		dst = append(dst, m.Value...)
	}
	return dst
}
