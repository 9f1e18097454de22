package expiry

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// Day is the unit of retention by selector.
const Day = 24 * time.Hour

// The limits of a list of rules.
const (
	MaxRules = 256
	MaxBytes = 64 << 10 // of all selectors
	// matcherBytes is what a matcher counts beyond its name and value.
	matcherBytes = 16
	maxRegexSize = 20_000
)

// Rule keeps the matching series for some days.
type Rule struct {
	Matchers []*labels.Matcher
	Days     int
}

// NewRule returns an error unless keep is a whole number of days.
func NewRule(matchers []*labels.Matcher, keep time.Duration) (Rule, error) {
	switch {
	case len(matchers) == 0:
		return Rule{}, errors.New(`match must have a matcher; {__name__=~".+"} matches all series`)
	case keep < Day || keep%Day != 0:
		return Rule{}, errors.New("keep must be a whole number of days, such as 7d or 2y")
	}
	return Rule{matchers, int(keep / Day)}, nil
}

// Keep returns the rule's retention.
func (r Rule) Keep() time.Duration { return time.Duration(r.Days) * Day }

// Selector returns the matchers as PromQL.
func (r Rule) Selector() string { return series.SelectorText(r.Matchers) }

type storedRule struct {
	Matchers []series.KeptMatcher `json:"matchers"`
	Days     int                  `json:"days"`
}

// MarshalJSON implements json.Marshaler.
func (r Rule) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedRule{series.KeepMatchers(r.Matchers), r.Days})
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Rule) UnmarshalJSON(text []byte) error {
	var stored storedRule
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	if slices.ContainsFunc(stored.Matchers, func(m series.KeptMatcher) bool { return m.Type < labels.MatchEqual || m.Type > labels.MatchNotRegexp }) {
		return errors.New("a retention rule has an unknown type of matcher")
	}
	matchers, err := series.RestoreMatchers(stored.Matchers)
	if err == nil {
		*r, err = NewRule(matchers, time.Duration(stored.Days)*Day)
	}
	return err
}

// Rules are in the order in which they are tried.
type Rules []Rule

// Validate checks the limits.
func (rs Rules) Validate() error {
	bytes, size := 0, 0
	for _, r := range rs {
		for _, m := range r.Matchers {
			bytes += len(m.Name) + len(m.Value) + matcherBytes
			if (m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp) && len(m.SetMatches()) == 0 {
				size += series.RegexSize(m.Value, maxRegexSize)
			}
		}
	}
	switch {
	case len(rs) > MaxRules:
		return fmt.Errorf("there are %d rules; the limit is %d", len(rs), MaxRules)
	case bytes > MaxBytes:
		return fmt.Errorf("the selectors have %d bytes; the limit is %d", bytes, MaxBytes)
	case size > maxRegexSize:
		return fmt.Errorf("the regular expressions compile to more than %d instructions", maxRegexSize)
	}
	return nil
}

// ID identifies the list. It does not depend on how the selectors and times were spelled.
func (rs Rules) ID() string {
	h := sha256.New()
	for _, r := range rs {
		fmt.Fprintln(h, r.Selector(), r.Days)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// Equal reports whether two lists have the same rules in the same order.
func (rs Rules) Equal(other Rules) bool {
	return slices.EqualFunc(rs, other, func(a, b Rule) bool {
		return a.Days == b.Days && slices.EqualFunc(a.Matchers, b.Matchers, func(x, y *labels.Matcher) bool {
			return x.Type == y.Type && x.Name == y.Name && x.Value == y.Value
		})
	})
}

// First returns the index of the rule that applies to a series, or -1.
func (rs Rules) First(ls series.Labels) int {
	return slices.IndexFunc(rs, func(r Rule) bool { return ls.Matches(r.Matchers) })
}

// Shadowed reports whether rule i never applies, because an earlier one evidently matches all its series.
func (rs Rules) Shadowed(i int) bool { return rs[:i].cover(rs[i].Matchers) }

func (rs Rules) cover(ms []*labels.Matcher) bool {
	return slices.ContainsFunc(rs, func(r Rule) bool { return series.Implies(ms, r.Matchers) })
}

// Shorten reports whether these rules may keep any series for less time than earlier ones did. general is the retention of series
// that match no rule. It considers all possible series, not only existing ones, and says yes in case of doubt.
func (rs Rules) Shorten(earlier Rules, general time.Duration) bool {
	for i := range rs {
		if !rs.Shadowed(i) && rs.shortens(i, earlier, general) {
			return true
		}
	}
	return false
}

// shortens follows the series to which rule i applies through the earlier list.
func (rs Rules) shortens(i int, earlier Rules, general time.Duration) bool {
	rule := rs[i]
	for _, e := range earlier {
		switch {
		case series.Disjoint(rule.Matchers, e.Matchers):
		case e.Days > rule.Days && !rs[:i].cover(slices.Concat(rule.Matchers, e.Matchers)):
			return true
		case series.Implies(rule.Matchers, e.Matchers):
			return false
		}
	}
	return rule.Keep() < general
}
