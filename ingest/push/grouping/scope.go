package grouping

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

var errScope = errors.New("the scope of a pushed group is invalid")

// Within returns the group that g names for a user with a scope: it also has the forced labels. It returns a
// *scope.Violation if g has another value for one of them.
func (g Group) Within(s *scope.Scope) (Group, error) {
	forced := s.Labels()
	if forced.IsEmpty() {
		return g, nil
	}
	var own []pair
	for name, value := range g.Labels {
		if want := forced.Get(name); want != "" && value != "" && value != want {
			return "", &scope.Violation{Matcher: labels.MustNewMatcher(labels.MatchEqual, name, want)}
		}
		own = append(own, pair{name, value})
	}
	forced.Range(func(l labels.Label) { own = append(own, pair{l.Name, l.Value}) })
	return ofPairs(own), nil
}

// EncodeScope encodes a scope as docs/internals/formats/push.md describes. The result is empty for nil.
func EncodeScope(s *scope.Scope) []byte {
	if s == nil {
		return nil
	}
	b := fields.AppendText(nil, string(series.FromLabels(nil, s.Labels())))
	for _, m := range s.Matchers()[s.Labels().Len():] {
		b = fields.AppendText(fields.AppendText(append(b, byte(m.Type)), m.Name), m.Value)
	}
	return b
}

// DecodeScope is the inverse of EncodeScope, with the default limits for regular expressions.
func DecodeScope(b []byte) (*scope.Scope, error) {
	return DecodeScopeWithin(b, new(series.RegexBudget))
}

// maxScopeMatchers is far above the matchers that a person writes.
const maxScopeMatchers = 10_000

// DecodeScopeWithin is DecodeScope with a budget for its regular expressions.
func DecodeScopeWithin(b []byte, budget *series.RegexBudget) (*scope.Scope, error) {
	if len(b) == 0 {
		return nil, nil
	}
	forced, b, ok := cutField(b)
	if !ok || series.Labels(forced).Validate() != nil {
		return nil, fmt.Errorf("%w: invalid labels", errScope)
	}
	var matchers []*labels.Matcher
	for len(b) > 0 {
		typ := labels.MatchType(b[0])
		name, rest, hasName := cutField(b[1:])
		value, rest, hasValue := cutField(rest)
		if !hasName || !hasValue || typ > labels.MatchNotRegexp || len(matchers) == maxScopeMatchers {
			return nil, fmt.Errorf("%w: invalid matcher", errScope)
		}
		m, err := budget.Matcher(typ, string(name), string(value))
		if err != nil {
			return nil, fmt.Errorf("%w: %.300s", errScope, err.Error())
		}
		matchers, b = append(matchers, m), rest
	}
	builder := labels.NewScratchBuilder(4)
	for name, value := range series.Labels(forced).All() {
		builder.Add(string(name), string(value))
	}
	s := scope.New(builder.Labels(), matchers)
	if s == nil {
		return nil, fmt.Errorf("%w: it is empty", errScope)
	}
	return s, nil
}

// ScopeOf returns the Scope of an encoded list without decoding the rest.
func ScopeOf(list []byte) []byte {
	switch {
	case len(list) > 1 && list[0] == scopedListVersion:
		list = list[1:]
	case len(list) > 2 && list[0] == turnsListVersion:
		list = list[2:]
	default:
		return nil
	}
	encoded, _, _ := cutField(list)
	return encoded
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) {
		return nil, nil, false
	}
	return b[k:][:n:n], b[k:][n:], true
}
