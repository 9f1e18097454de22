package series

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	// DefaultRegexLength is the default of RegexLimits.Length.
	DefaultRegexLength = 256 << 10
	// DefaultRegexSize is the default of RegexLimits.Size.
	DefaultRegexSize = 10_000
	// InstructionBytes is the approximate memory for an instruction of a compiled regular expression.
	InstructionBytes = 256
)

// RegexLimits limits the regular expressions of a query or a selector together. Zero values stand for the defaults.
type RegexLimits struct {
	Length int // in bytes
	Size   int // see RegexSize
}

// RegexBudget checks regular expressions against limits before they are compiled. The zero value has the default limits.
type RegexBudget struct {
	Limits       RegexLimits
	length, size int
	listBytes    int64
}

// Spend adds an expression, and returns an error if the limits are exceeded.
func (b *RegexBudget) Spend(v string) error {
	maxLength, maxSize := cmp.Or(b.Limits.Length, DefaultRegexLength), cmp.Or(b.Limits.Size, DefaultRegexSize)
	if b.length += len(v); b.length > maxLength {
		return fmt.Errorf("the regular expressions are %d bytes long; the limit is %d, set by barograph.query.max_regex_length", b.length, maxLength)
	}
	if b.size += RegexSize(v, maxSize); b.size > maxSize {
		return fmt.Errorf("the regular expressions are too complex, at %.64q; the limit is %d, set by barograph.query.max_regex_size", v, maxSize)
	}
	return nil
}

// maxListBytes limits the memory for the lists of values in a RegexBudget. The largest single list fits.
const maxListBytes = 64 << 20

// Matcher is NewMatcher within the limits. As in queries, lists of values are exempt from them.
func (b *RegexBudget) Matcher(t labels.MatchType, name, value string) (*labels.Matcher, error) {
	if t == labels.MatchRegexp || t == labels.MatchNotRegexp {
		if vs, ok := ParseValues(value); ok {
			if b.listBytes += vs.Bytes(); b.listBytes > maxListBytes {
				return nil, fmt.Errorf("the lists of values in the regular expressions take more than %d bytes", maxListBytes)
			}
			return vs.Matcher(t, name)
		}
		if err := b.Spend(value); err != nil {
			return nil, err
		}
	}
	return labels.NewMatcher(t, name, value)
}

// Bytes returns the approximate memory of the expressions so far, once they are compiled.
func (b *RegexBudget) Bytes() int64 {
	return int64(b.length) + int64(b.size)*InstructionBytes + b.listBytes
}

// tooLargeSize is about the number of instructions at which package syntax refuses an expression.
const tooLargeSize = 3_000_000

// RegexSize returns the approximate number of instructions to which v compiles. Alternatives of plain text use a table
// and cost one each.
func RegexSize(v string, limit int) int {
	if regexp.QuoteMeta(v) == strings.ReplaceAll(v, "|", `\|`) {
		return strings.Count(v, "|") + 1
	}
	// A parsed Unicode class has hundreds of ranges.
	const unicodeClass = 200
	size := unicodeClass * (strings.Count(v, `\p`) + strings.Count(v, `\P`))
	if size > limit {
		return size
	}
	re, err := syntax.Parse(v, syntax.Perl|syntax.DotNL)
	if refused, ok := errors.AsType[*syntax.Error](err); ok && refused.Code == syntax.ErrLarge {
		return size + tooLargeSize // The error of a compilation would name no limit, and quote the whole expression.
	}
	if err != nil {
		return size // It can't be compiled.
	}
	return size + treeSize(re, limit)
}

// treeSize sums up the instructions of a syntax tree, and stops when the sum exceeds limit. Package syntax limits the
// depth of the tree.
func treeSize(re *syntax.Regexp, limit int) int {
	size := 1
	switch re.Op {
	case syntax.OpLiteral:
		size += len(re.Rune) / 16 // Plain text needs memory, but hardly any time.
	case syntax.OpCharClass:
		size += len(re.Rune) / 16
	case syntax.OpCapture:
		size = 2
	case syntax.OpAlternate:
		size = len(re.Sub) - 1
	case syntax.OpConcat:
		size = 0
	}
	for _, sub := range re.Sub {
		if size > limit {
			return size
		}
		size += treeSize(sub, limit)
	}
	if re.Op == syntax.OpRepeat && size <= limit {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}
