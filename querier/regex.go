package querier

import (
	"fmt"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

// regexBudget limits the cost of all regular expressions of a query together. The time for a match is proportional to
// the size of the compiled program and the length of the value. So the size of the program counts: with repetitions, a
// few bytes of text can make a large one. For lists of values, which are not compiled, only the memory counts.
type regexBudget struct {
	metrics            *metrics
	maxLength, maxSize int
	length, size       int
	lists              map[string]*series.Values
	listBytes          int64
}

func (e *Engine) newRegexBudget() *regexBudget {
	return &regexBudget{metrics: e.metrics, maxLength: e.opts.MaxRegexLength, maxSize: e.opts.MaxRegexSize}
}

// RegexLimits returns the limits of a query's regular expressions, for those that arrive in other ways.
func (e *Engine) RegexLimits() series.RegexLimits {
	return series.RegexLimits{Length: e.opts.MaxRegexLength, Size: e.opts.MaxRegexSize}
}

// spend takes the cost of a matcher's regular expression from the budget, before it is compiled. If it is a list of
// values, spend returns them.
func (b *regexBudget) spend(v string) (*series.Values, error) {
	if vs := b.lists[v]; vs != nil { // The same list is often in several selectors, for instance from a variable of a dashboard.
		return vs, nil
	}
	vs, ok := series.ParseValues(v)
	if !ok {
		return nil, b.spendProgram(v)
	}
	if b.lists == nil {
		b.lists = map[string]*series.Values{}
	}
	b.lists[v] = vs
	b.listBytes += vs.Bytes()
	return vs, nil
}

// spendProgram is spend for an expression that is always compiled.
func (b *regexBudget) spendProgram(v string) error {
	b.length += len(v)
	if b.length > b.maxLength {
		return b.metrics.limited(BadData, limitRegexLength, int64(b.maxLength), "the query's regular expressions are %d bytes long", b.length)
	}
	b.size += series.RegexSize(v, b.maxSize)
	if b.size > b.maxSize {
		return b.metrics.limited(BadData, limitRegexSize, int64(b.maxSize), "the query's regular expressions are too complex, at %q", clip(v))
	}
	return nil
}

// matcher creates a matcher. The account holds the memory of its text and regular expression.
func (b *regexBudget) matcher(account *Account, t labels.MatchType, name, value string) (m *labels.Matcher, err error) {
	before, listed := b.bytes(0, 0), 0
	var values *series.Values
	if t == labels.MatchRegexp || t == labels.MatchNotRegexp {
		if values, err = b.spend(value); err != nil {
			return nil, err
		}
	}
	if values != nil {
		listed = len(value)
	}
	if err := account.Take(b.bytes(len(value), listed)-before, textName); err != nil {
		return nil, err
	}
	if values != nil {
		m, err = values.Matcher(t, name)
	} else {
		m, err = labels.NewMatcher(t, name, value)
	}
	if err != nil {
		return nil, &Error{Kind: BadData, Err: fmt.Errorf("compile %q: %w", clip(value), err)}
	}
	return m, nil
}

const (
	// textBytes is the memory of a parsed query per byte of its text. Measured with TestLargestQueries.
	textBytes = 100
	// listCopies is how many copies of a list exist at the same time: for the checks, the analysis and the evaluation
	// of the query.
	listCopies = 3
)

// bytes returns the approximate memory for a text of this length with its regular expressions. listed is the number of
// bytes in lists.
func (b *regexBudget) bytes(length, listed int) int64 {
	return int64(length-listed)*textBytes + int64(b.size)*series.InstructionBytes + listCopies*(int64(listed)+b.listBytes)
}

func clip(s string) string {
	const longest = 64
	return excerpt.Head(s, longest, "...")
}
