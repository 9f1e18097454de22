package eval

import (
	"errors"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// ErrCorrupt says that bytes are no encoding of an expression.
var ErrCorrupt = errors.New("expression is corrupt")

// Decode decodes an expression, whose selectors have these matchers. It returns ErrFallback for an expression that this
// version does not know.
func Decode(b []byte, sets [][]*labels.Matcher) (*Expr, error) {
	d := decoder{Reader: fields.Of(b, ErrCorrupt), sets: sets}
	if v := d.Byte(); d.Err() == nil && v != exprVersion {
		return nil, ErrFallback
	}
	mode := d.Byte()
	if mode > modeAll {
		d.Failf("mode %d", mode)
	}
	root := d.node(0)
	if len(d.sets) > 0 {
		d.Failf("%d selectors too few", len(d.sets))
	}
	if err := d.End(); err != nil {
		return nil, err
	}
	p := planner{once: true, mode: Mode{
		DelayedNames: mode&modeDelayedNames != 0, StartTimes: mode&modeStartTimes != 0, TypeUnit: mode&modeTypeUnit != 0,
	}}
	x := p.planPart(root)
	if x == nil || !x.Divisible() {
		return nil, ErrFallback
	}
	return x, nil
}

type decoder struct {
	fields.Reader
	sets [][]*labels.Matcher // of the remaining selectors
}

// unknown ends the decoding with ErrFallback: another version may know it.
func (d *decoder) unknown() { d.Fail(ErrFallback) }

func (d *decoder) flags(all byte) byte {
	f := d.Byte()
	if f > all {
		d.Failf("flags %d", f)
	}
	return f
}

// varint reads a number from -limit to limit.
func (d *decoder) varint(limit int64) int64 {
	v := d.Varint()
	if v > limit || v < -limit {
		d.Failf("%d is beyond %d", v, limit)
		return 0
	}
	return v
}

func (d *decoder) duration() time.Duration {
	return time.Duration(d.UpTo(uint64(longest))) * time.Millisecond
}

func (d *decoder) texts() []string {
	var all []string
	for range d.Count(1) {
		all = append(all, d.text())
	}
	return all
}

func (d *decoder) text() string { return string(d.Text()) }

// operators by their text in PromQL.
var operators = func() map[string]parser.ItemType {
	all := map[string]parser.ItemType{}
	for op := range arithmetic {
		all[op.String()] = op
	}
	for op := range comparisons {
		all[op.String()] = op
	}
	for op := range ops {
		all[op.String()] = op
	}
	return all
}()

func (d *decoder) operator() parser.ItemType {
	op, ok := operators[d.text()]
	if !ok {
		d.unknown()
	}
	return op
}

// node reads a tree, and checks types as the parser does.
func (d *decoder) node(depth int) parser.Expr {
	if depth++; depth > maxExprDepth {
		d.Failf("deeper than %d", maxExprDepth)
	}
	if d.Err() != nil {
		return nothing
	}
	switch kind := d.Byte(); kind {
	case nodeNumber:
		return &parser.NumberLiteral{Val: d.Float()}
	case nodeText:
		return &parser.StringLiteral{Val: d.text()}
	case nodeUnary:
		return &parser.UnaryExpr{Op: d.operator(), Expr: d.values(depth)}
	case nodeBinary:
		op := d.operator()
		flags := d.flags(flagBool)
		n := &parser.BinaryExpr{Op: op, ReturnBool: flags != 0, LHS: d.values(depth), RHS: d.values(depth)}
		if n.LHS.Type() == parser.ValueTypeVector && n.RHS.Type() == parser.ValueTypeVector {
			d.unknown()
		}
		return n
	case nodeJoin:
		return d.join(depth)
	case nodeSubquery:
		s := &parser.SubqueryExpr{Range: d.duration(), Step: d.duration(), OriginalOffset: time.Duration(d.varint(longest)) * time.Millisecond}
		if s.Expr = d.node(depth); s.Expr.Type() != parser.ValueTypeVector {
			d.Failf("a subquery of a %s", s.Expr.Type())
		}
		return s
	case nodeCall:
		return d.call(depth)
	case nodeSelector:
		return d.selector()
	case nodeRange, nodeAnchored, nodeSmoothed:
		m := &parser.MatrixSelector{Range: d.duration()}
		s, ok := d.node(depth).(*parser.VectorSelector)
		if !ok {
			d.Failf("a range of no selector")
			return nothing
		}
		s.Anchored, s.Smoothed = kind == nodeAnchored, kind == nodeSmoothed
		m.VectorSelector = s
		return m
	case nodeAggregate:
		return d.aggregate(depth)
	default:
		d.unknown()
		return nothing
	}
}

// nothing is returned after an error.
var nothing = &parser.NumberLiteral{}

// values reads a scalar or an instant vector.
func (d *decoder) values(depth int) parser.Expr {
	e := d.node(depth)
	if t := e.Type(); t != parser.ValueTypeVector && t != parser.ValueTypeScalar {
		d.Failf("a %s in place of values", t)
	}
	return e
}

func (d *decoder) join(depth int) parser.Expr {
	n := &parser.BinaryExpr{Op: d.operator()}
	flags := d.flags(flagBool | flagManyToOne | flagOneToMany)
	m := &parser.VectorMatching{MatchingLabels: d.texts(), Include: d.texts()}
	switch flags &^ flagBool {
	case 0:
	case flagManyToOne:
		m.Card = parser.CardManyToOne
	case flagOneToMany:
		m.Card = parser.CardOneToMany
	default:
		d.Failf("an operation with flags %d", flags)
	}
	n.ReturnBool, n.VectorMatching, n.LHS, n.RHS = flags&flagBool != 0, m, d.node(depth), d.node(depth)
	if n.LHS.Type() != parser.ValueTypeVector || n.RHS.Type() != parser.ValueTypeVector {
		d.Failf("an operation between a %s and a %s", n.LHS.Type(), n.RHS.Type())
	}
	return n
}

func (d *decoder) call(depth int) parser.Expr {
	f := parser.Functions[d.text()]
	n := d.Count(1)
	if f == nil {
		d.unknown()
		return nothing
	}
	if least, most := arity(f); n < least || n > most {
		d.Failf("%s of %d arguments", f.Name, n)
	}
	c := &parser.Call{Func: f}
	for i := 0; i < n && d.Err() == nil; i++ {
		arg := d.node(depth)
		if want := f.ArgTypes[min(i, len(f.ArgTypes)-1)]; arg.Type() != want {
			d.Failf("%s of a %s in place of a %s", f.Name, arg.Type(), want)
		}
		c.Args = append(c.Args, arg)
	}
	return c
}

// arity returns how many arguments a function takes.
func arity(f *parser.Function) (least, most int) {
	n := len(f.ArgTypes)
	switch {
	case f.Variadic == 0:
		return n, n
	case f.Variadic < 0:
		return n - 1, math.MaxInt
	}
	return n - 1, n - 1 + f.Variadic
}

func (d *decoder) selector() parser.Expr {
	if len(d.sets) == 0 {
		d.Failf("a selector without matchers")
		return nothing
	}
	ms := d.sets[0]
	d.sets = d.sets[1:]
	flags := d.flags(flagNoBuckets | flagAt)
	s := &parser.VectorSelector{
		LabelMatchers: ms, SkipHistogramBuckets: flags&flagNoBuckets != 0,
		OriginalOffset: time.Duration(d.varint(longest)) * time.Millisecond,
	}
	if flags&flagAt != 0 {
		at := d.varint(farthest)
		s.Timestamp = &at
	}
	return s
}

func (d *decoder) aggregate(depth int) parser.Expr {
	n := &parser.AggregateExpr{Op: d.operator()}
	flags := d.flags(flagWithout | flagParam)
	n.Without = flags&flagWithout != 0
	n.Grouping = d.texts()
	op, known := ops[n.Op]
	param := parser.ValueTypeNone
	switch {
	case op == partial.CountValues:
		param = parser.ValueTypeString
	case op.TakesParam():
		param = parser.ValueTypeScalar
	}
	if d.Err() == nil && (!known || (param != parser.ValueTypeNone) != (flags&flagParam != 0)) {
		d.Failf("aggregation %s with flags %d", n.Op, flags)
	}
	if flags&flagParam != 0 {
		if n.Param = d.node(depth); n.Param.Type() != param {
			d.Failf("a %s in place of a parameter", n.Param.Type())
		}
	}
	if n.Expr = d.node(depth); n.Expr.Type() != parser.ValueTypeVector {
		d.Failf("aggregation of a %s", n.Expr.Type())
	}
	return n
}
