package querier

import (
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

// The parser itself keeps its stack on the heap, but type checks, printing and evaluation are recursive. A megabyte of
// text can make a tree that is so deep that they exceed the maximum stack of a goroutine, which ends the process. The
// parser also compiles regular expressions at once.
//
// So scan checks the text before the parser. In one pass, it finds strings and comments and computes an upper limit for
// the depth of the tree: an expression between two brackets or commas is at most as deep as the number of its
// operators, plus the deepest bracket in it. That is exact for a+b+c, and slightly too much for a*b+c*d. The true depth
// is never larger. scan skips text that it does not understand; the parser reports the error.
//
// scan returns how much memory the parsed query will need.
func (e *Engine) scan(text string) (int64, error) {
	regexes := e.newRegexBudget()
	s := scanner{text: text, maxDepth: e.opts.MaxDepth, metrics: e.metrics}
	listed := 0 // bytes in lists
	s.regexes = func(from, to int) error {
		v, err := strutil.Unquote(text[from:to])
		if err != nil {
			return nil // The parser reports the error.
		}
		values, err := regexes.spend(v)
		if values != nil {
			listed += to - from
		}
		return err
	}
	if limit := e.opts.MaxLength; len(text) > limit {
		// Lists do not count, since their length only depends on the number of hosts or similar.
		s.past = func() error {
			if s.pos-listed <= limit {
				return nil
			}
			return e.metrics.limited(BadData, limitLength, int64(limit), "the query is %d bytes long", len(text))
		}
	}
	err := s.run()
	return regexes.bytes(len(text), listed) + s.operations*operationBytes, err
}

// operationBytes is the memory for an operator and its operand, in the syntax tree and for the evaluation. Both may be a single
// character.
const operationBytes = 1500

type scanner struct {
	text     string
	pos      int
	maxDepth int
	metrics  *metrics
	open     []level // open brackets
	cur      level   // the expression in the innermost one
	regex    bool    // the last token was =~ or !~
	// operations is the number of operators so far.
	operations int64
	// regexes is called with the position of each regular expression, including its quotes.
	regexes func(from, to int) error
	// past is called after each token. Optional.
	past func() error
}

// level is the part of an expression between brackets that was scanned so far.
type level struct {
	bracket  byte
	ops      int // operators since the bracket or the last comma
	deepest  int // depth of the deepest bracket since then
	finished int // depth of the deepest expression before the last comma
}

func (l *level) depth() int { return max(l.ops+l.deepest, l.finished) }

func (s *scanner) run() error {
	for s.pos < len(s.text) {
		if err := s.step(); err != nil {
			return err
		}
		if s.past != nil {
			if err := s.past(); err != nil {
				return err
			}
		}
		if depth := max(s.cur.depth(), len(s.open)); depth > s.maxDepth {
			return s.metrics.limited(BadData, limitDepth, int64(s.maxDepth),
				"the query is nested or chained too deep at byte %d", s.pos)
		}
	}
	return nil
}

// step scans one token.
func (s *scanner) step() error {
	regex := s.regex
	s.regex = false
	switch c := s.text[s.pos]; c {
	case ' ', '\t', '\n', '\r':
		s.regex = regex
		s.pos++
	case '#':
		s.regex = regex
		s.pos += lineLen(s.text[s.pos:])
	case '"', '\'', '`':
		from := s.pos
		s.pos += stringLen(s.text[from:])
		if regex {
			return s.regexes(from, s.pos)
		}
	case '(', '[', '{':
		if c == '[' {
			s.cur.ops++ // A range or a subquery contains the expression before it.
		}
		s.open = append(s.open, s.cur)
		s.cur = level{bracket: c}
		s.pos++
	case ')', ']', '}':
		s.close()
		s.pos++
	case ',':
		s.cur = level{bracket: s.cur.bracket, finished: s.cur.depth()}
		s.pos++
	case '+', '-', '*', '/', '%', '^', '<', '>', '=', '!', '@':
		s.operator()
	default:
		s.word()
	}
	return nil
}

// close closes the innermost bracket.
func (s *scanner) close() {
	if len(s.open) == 0 {
		return
	}
	depth := s.cur.depth() + 1
	s.cur = s.open[len(s.open)-1]
	s.open = s.open[:len(s.open)-1]
	s.cur.deepest = max(s.cur.deepest, depth)
}

// operator scans an operator. In braces, operators only compare labels.
func (s *scanner) operator() {
	n := 1
	if rest := s.text[s.pos:]; len(rest) > 1 {
		switch rest[:2] {
		case "=~", "!~":
			s.regex, n = true, 2
		case "==", "!=", "<=", ">=", "</", ">/":
			n = 2
		}
	}
	if s.cur.bracket != '{' {
		s.cur.ops++
		s.operations++
	}
	s.pos += n
}

// word scans a name, a keyword, a number or an unknown byte. Numbers end at their signs, so 1e-5 counts as an
// operation; 0x1e-5 is one.
func (s *scanner) word() {
	n := 0
	for s.pos+n < len(s.text) && wordByte(s.text[s.pos+n]) {
		n++
	}
	switch strings.ToLower(s.text[s.pos : s.pos+min(n, 8)]) {
	case "and", "or", "unless", "atan2":
		if s.cur.bracket != '{' {
			s.cur.ops++
			s.operations++
		}
	}
	s.pos += max(n, 1)
}

func wordByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == ':' || c == '.' || c >= 0x80
}

// lineLen returns the length of the first line of s.
func lineLen(s string) int {
	if i := strings.IndexAny(s, "\n\r"); i >= 0 {
		return i
	}
	return len(s)
}

// stringLen returns the length of the quoted string at the beginning of s, including its quotes. If it does not end,
// that is the length of s.
func stringLen(s string) int {
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == s[0]:
			return i + 1
		case s[i] == '\\' && s[0] != '`':
			i++
		}
	}
	return len(s)
}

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
