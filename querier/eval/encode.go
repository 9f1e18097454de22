package eval

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// Expressions are sent to other nodes as trees. So nothing needs to be parsed, and what promql has already resolved
// (times of @, computed durations) stays that way:
//
//	expression = version u8 (1) | mode u8 | node       mode: 1 delayed names, 2 start times, 4 type and unit
//	node       = kind u8 | body
//	             1 number     f64 le
//	             2 unary      text op | node
//	             3 binary     text op | flags u8: 1 bool | node | node
//	             4 call       text name | uvarint n | node...
//	             5 selector   flags u8: 1 no buckets, 2 at | varint offset | [varint at]
//	             6 range      uvarint milliseconds | node, a selector
//	             7 aggregate  text op | flags u8: 1 without, 2 parameter | uvarint n | text... | [node] | node
//	             8 join       text op | flags u8: 1 bool, 2 many to one, 4 one to many
//	                          | uvarint n | text ignored... | uvarint n | text included... | node | node
//	             9 subquery   uvarint milliseconds | uvarint step | varint offset | node
//	             10 text      text
//	             11 anchored  as a range
//	             12 smoothed  as a range
//	text       = uvarint length | bytes
//
// The matchers of selectors are not in it. They are sent with the request, in the order of the selectors. Parentheses
// and positions in the query's text are left out.
const (
	exprVersion = 1

	modeDelayedNames = 1 << 0
	modeStartTimes   = 1 << 1
	modeTypeUnit     = 1 << 2
	modeAll          = modeDelayedNames | modeStartTimes | modeTypeUnit

	nodeNumber    = 1
	nodeUnary     = 2
	nodeBinary    = 3
	nodeCall      = 4
	nodeSelector  = 5
	nodeRange     = 6
	nodeAggregate = 7
	nodeJoin      = 8
	nodeSubquery  = 9
	nodeText      = 10
	nodeAnchored  = 11
	nodeSmoothed  = 12

	flagBool      = 1 << 0
	flagManyToOne = 1 << 1
	flagOneToMany = 1 << 2
	flagNoBuckets = 1 << 0
	flagAt        = 1 << 1
	flagWithout   = 1 << 0
	flagParam     = 1 << 1

	// maxExprDepth is the largest depth of a tree that is sent.
	maxExprDepth = 200
	// farthest bounds times and durations, in milliseconds, so that sums of a few don't overflow: more than a hundred
	// million years.
	farthest = 1 << 52
	// longest is the longest duration in milliseconds. promql has durations in nanoseconds.
	longest = int64(math.MaxInt64 / time.Millisecond)
)

// Append appends the encoding of a divisible expression. It returns false if the expression can't be sent.
func (x *Expr) Append(dst []byte) ([]byte, bool) {
	mode := byte(0)
	for i, on := range []bool{x.mode.DelayedNames, x.mode.StartTimes, x.mode.TypeUnit} {
		if on {
			mode |= 1 << i
		}
	}
	return x.mode.appendNode(append(dst, exprVersion, mode), x.root, 0)
}

func (m Mode) appendNode(dst []byte, e parser.Expr, depth int) ([]byte, bool) {
	if depth++; depth > maxExprDepth {
		return dst, false
	}
	switch n := e.(type) {
	case *parser.ParenExpr:
		return m.appendNode(dst, n.Expr, depth)
	case *parser.StepInvariantExpr:
		return m.appendNode(dst, n.Expr, depth)
	case *parser.NumberLiteral:
		return binary.LittleEndian.AppendUint64(append(dst, nodeNumber), math.Float64bits(n.Val)), true
	case *parser.StringLiteral:
		return fields.AppendText(append(dst, nodeText), n.Val), true
	case *parser.UnaryExpr:
		return m.appendNode(fields.AppendText(append(dst, nodeUnary), n.Op.String()), n.Expr, depth)
	case *parser.BinaryExpr:
		if n.VectorMatching != nil {
			return m.appendJoin(dst, n, depth)
		}
		dst = fields.AppendText(append(dst, nodeBinary), n.Op.String())
		return m.appendNodes(append(dst, flagIf(n.ReturnBool, flagBool)), depth, n.LHS, n.RHS)
	case *parser.Call:
		dst = fields.AppendText(append(dst, nodeCall), n.Func.Name)
		return m.appendNodes(binary.AppendUvarint(dst, uint64(len(n.Args))), depth, n.Args...)
	case *parser.VectorSelector:
		return appendSelector(dst, n)
	case *parser.MatrixSelector:
		return m.appendNode(binary.AppendUvarint(append(dst, rangeKind(n)), uint64(n.Range.Milliseconds())), n.VectorSelector, depth)
	case *parser.SubqueryExpr:
		step := n.Step
		if step == 0 {
			step = m.SubqueryStep
		}
		dst = binary.AppendUvarint(append(dst, nodeSubquery), uint64(n.Range.Milliseconds()))
		dst = binary.AppendUvarint(dst, uint64(step.Milliseconds()))
		return m.appendNode(binary.AppendVarint(dst, n.OriginalOffset.Milliseconds()), n.Expr, depth)
	case *parser.AggregateExpr:
		dst = fields.AppendText(append(dst, nodeAggregate), n.Op.String())
		dst = append(dst, flagIf(n.Without, flagWithout)|flagIf(n.Param != nil, flagParam))
		dst = appendTexts(dst, n.Grouping)
		if n.Param != nil {
			return m.appendNodes(dst, depth, n.Param, n.Expr)
		}
		return m.appendNode(dst, n.Expr, depth)
	}
	return dst, false
}

// rangeKind returns the kind of a range's node. The modifiers are no flags, because a release that does not know a flag takes the
// expression for corrupt, whereas it leaves an unknown kind to the node that asks.
func rangeKind(n *parser.MatrixSelector) byte {
	switch s, _ := n.VectorSelector.(*parser.VectorSelector); {
	case s != nil && s.Anchored:
		return nodeAnchored
	case s != nil && s.Smoothed:
		return nodeSmoothed
	}
	return nodeRange
}

func (m Mode) appendNodes(dst []byte, depth int, es ...parser.Expr) (_ []byte, ok bool) {
	for _, e := range es {
		if dst, ok = m.appendNode(dst, e, depth); !ok {
			return dst, false
		}
	}
	return dst, true
}

func (m Mode) appendJoin(dst []byte, n *parser.BinaryExpr, depth int) ([]byte, bool) {
	flags := flagIf(n.ReturnBool, flagBool) | flagIf(n.VectorMatching.Card == parser.CardManyToOne, flagManyToOne) |
		flagIf(n.VectorMatching.Card == parser.CardOneToMany, flagOneToMany)
	dst = append(fields.AppendText(append(dst, nodeJoin), n.Op.String()), flags)
	dst = appendTexts(appendTexts(dst, n.VectorMatching.MatchingLabels), n.VectorMatching.Include)
	return m.appendNodes(dst, depth, n.LHS, n.RHS)
}

func appendTexts(dst []byte, texts []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(texts)))
	for _, s := range texts {
		dst = fields.AppendText(dst, s)
	}
	return dst
}

func appendSelector(dst []byte, s *parser.VectorSelector) ([]byte, bool) {
	dst = append(dst, nodeSelector, flagIf(s.SkipHistogramBuckets, flagNoBuckets)|flagIf(s.Timestamp != nil, flagAt))
	dst = binary.AppendVarint(dst, s.OriginalOffset.Milliseconds())
	if s.Timestamp == nil {
		return dst, true
	}
	return binary.AppendVarint(dst, *s.Timestamp), near(*s.Timestamp)
}

// near reports whether a time is near enough to be sent.
func near(t int64) bool { return -farthest <= t && t <= farthest }

func flagIf(is bool, f byte) byte {
	if is {
		return f
	}
	return 0
}
