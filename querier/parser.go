package querier

import (
	"context"
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/barograph-db/barograph/storage/series"
)

// NewParser returns a parser like that of an Engine with these features.
func NewParser(features []string) parser.Parser {
	opts := Options{Features: features}
	return listParser{parser.NewParser(parser.Options{
		EnableExperimentalFunctions: opts.has(featureFunctions),
		EnableBinopFillModifiers:    opts.has(featureFill),
		EnableUnquotedUTF8Names:     opts.has(featureUTF8Names),
	})}
}

// ParseExpr parses an expression, and checks the limits for texts.
func (e *Engine) ParseExpr(ctx context.Context, text string) (parser.Expr, error) {
	return parse(ctx, e, text, e.parser.ParseExpr)
}

// ParseSelector parses a selector such as up{job="x"}, and checks the limits for texts.
func (e *Engine) ParseSelector(ctx context.Context, text string) ([]*labels.Matcher, error) {
	return parse(ctx, e, text, e.parser.ParseMetricSelector)
}

// textName is the name of a query's text in errors about too many bytes.
const textName = "its text"

func parse[T any](ctx context.Context, e *Engine, text string, do func(string) (T, error)) (parsed T, err error) {
	cost, err := e.scan(text)
	if err == nil {
		err = AccountOf(ctx).Take(cost, textName)
	}
	if err != nil {
		return parsed, err
	}
	if parsed, err = do(text); err != nil {
		err = &Error{Kind: BadData, Err: err}
	}
	return parsed, err
}

// NewMatcher creates a matcher, and checks the limits for regular expressions.
func (e *Engine) NewMatcher(ctx context.Context, t labels.MatchType, name, value string) (*labels.Matcher, error) {
	return e.newRegexBudget().matcher(AccountOf(ctx), t, name, value)
}

// listParser parses like Prometheus, but does not compile regular expressions that are lists of values (see
// series.Values). Prometheus' parser creates its matchers itself. So listParser first replaces each list by a short
// text, followed by spaces so that all positions stay the same. Afterwards it inserts the right matchers.
type listParser struct{ parser.Parser }

// ParseExpr implements parser.Parser.
func (p listParser) ParseExpr(input string) (parser.Expr, error) {
	text, lists := withoutLists(input)
	if lists == nil {
		return p.Parser.ParseExpr(input)
	}
	expr, err := p.Parser.ParseExpr(text)
	if expr != nil {
		parser.Inspect(expr, func(n parser.Node, _ []parser.Node) error {
			if s, ok := n.(*parser.VectorSelector); ok {
				lists.putBack(s.LabelMatchers)
			}
			return nil
		})
	}
	return expr, ofText(err, input)
}

// ParseMetricSelector implements parser.Parser.
func (p listParser) ParseMetricSelector(input string) ([]*labels.Matcher, error) {
	text, lists := withoutLists(input)
	if lists == nil {
		return p.Parser.ParseMetricSelector(input)
	}
	ms, err := p.Parser.ParseMetricSelector(text)
	lists.putBack(ms)
	return ms, ofText(err, input)
}

// ParseMetricSelectors implements parser.Parser.
func (p listParser) ParseMetricSelectors(inputs []string) ([][]*labels.Matcher, error) {
	var sets [][]*labels.Matcher
	for _, s := range inputs {
		ms, err := p.ParseMetricSelector(s)
		if err != nil {
			return nil, err
		}
		sets = append(sets, ms)
	}
	return sets, nil
}

// ofText changes an error so that it refers to the original text.
func ofText(err error, input string) error {
	parser.EnrichParseError(err, func(e *parser.ParseErr) { e.Query = input })
	return err
}

// lists has the lists that were removed from a text, by their replacement.
type lists map[string]*series.Values

func (l lists) putBack(ms []*labels.Matcher) {
	for i, m := range ms {
		values := l[m.Value]
		if values == nil || m.Type != labels.MatchRegexp && m.Type != labels.MatchNotRegexp {
			continue
		}
		if listed, err := values.Matcher(m.Type, m.Name); err == nil { // A list has no compiled expression.
			ms[i] = listed
		}
	}
}

// withoutLists replaces each list by a short text. It returns nil if there are none.
func withoutLists(input string) (string, lists) {
	type place struct {
		from, to int
		value    string
	}
	var (
		places []place
		found  map[string]*series.Values
		others map[string]bool // other regular expressions
	)
	s := scanner{text: input, maxDepth: unlimited, regexes: func(from, to int) error {
		v, err := strutil.Unquote(input[from:to])
		if err != nil {
			return nil
		}
		values := found[v]
		if values == nil {
			values, _ = series.ParseValues(v)
		}
		if values == nil {
			if others == nil {
				others = map[string]bool{}
			}
			others[v] = true
			return nil
		}
		if found == nil {
			found = map[string]*series.Values{}
		}
		found[v] = values
		places = append(places, place{from, to, v})
		return nil
	}}
	if !strings.Contains(input, `~`) || s.run() != nil || len(places) == 0 {
		return "", nil
	}
	var (
		out    strings.Builder
		short  = lists{}
		names  = make(map[string]string, len(found)) // names of the lists
		number = 0
		last   = 0
	)
	out.Grow(len(input))
	for _, p := range places {
		name := names[p.value]
		for name == "" || others[name] {
			number++
			name = fmt.Sprintf("list %d of %d values", number, found[p.value].Len())
			if found[p.value].Has("") {
				name += "|" // A selector must not match everything.
			}
		}
		names[p.value], short[name] = name, found[p.value]
		out.WriteString(input[last:p.from])
		out.WriteString(`"` + name + `"`)
		for _, c := range []byte(input[p.from+len(name)+2 : p.to]) {
			if c != '\n' {
				c = ' '
			}
			out.WriteByte(c)
		}
		last = p.to
	}
	out.WriteString(input[last:])
	return out.String(), short
}
