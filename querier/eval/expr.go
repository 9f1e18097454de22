package eval

import (
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/barograph-db/barograph/storage/scope"
)

// Mode is the features and options of the engine that change results.
type Mode struct {
	// DelayedNames is promql-delayed-name-removal.
	DelayedNames bool
	// StartTimes is use-start-timestamps.
	StartTimes bool
	// TypeUnit is type-and-unit-labels.
	TypeUnit bool
	// SubqueryStep is the step of subqueries without their own.
	SubqueryStep time.Duration
	// Scope restricts the series that selectors read; nil does not. Other nodes receive it as matchers of the selectors.
	Scope *scope.Scope

	onlyDownsampled bool // see forWindows
}

// delaysNames reports whether the query runs with delayed name removal, even if this part of it removes names at once.
func (m Mode) delaysNames() bool { return m.DelayedNames || m.onlyDownsampled }

// Grid is the steps at which an expression is evaluated, in milliseconds.
type Grid struct {
	Start, Step int64
	Steps       int
}

// Expr is a node of a plan. Its operator produces series, from storage or from the results of its operands. Each series
// then passes through the mappings, the relabels and the aggregation before the next one is computed, so only the
// node's own result is ever held in memory.
type Expr struct {
	operands []*Expr
	operator operator
	mappings []*mapping // change the values of each series, in this order
	relabels []*relabel // change the labels of each series, in this order
	aggregation

	mode     Mode
	root     parser.Expr            // the part of the query that it evaluates
	slot     *parser.Expr           // of an operand: where its parent in the query refers to it
	position posrange.PositionRange // what its annotations refer to
	stages   []string               // see Operators

	selectors int  // how many it has, with those of its operands
	dropsName bool // Its series lose their metric name before they are aggregated.
}

// newExpr returns a node without mappings, relabels and aggregation.
func newExpr(op operator, mode Mode, operands ...*Expr) *Expr {
	x := &Expr{operator: op, operands: operands, mode: mode}
	for _, operand := range operands {
		x.selectors += operand.selectors
	}
	return x
}

// named adds the names of stages to Operators, and returns x.
func (x *Expr) named(stages ...string) *Expr {
	x.stages = append(x.stages, stages...)
	return x
}

// Operators returns the names of the stages through which each series passes in this node, such as select, rate and sum.
func (x *Expr) Operators() []string { return x.stages }

// Root returns the node of the query that x evaluates.
func (x *Expr) Root() parser.Expr { return x.root }

// Selectors returns the number of selectors in the expression.
func (x *Expr) Selectors() int { return x.selectors }

// Nodes returns the number of nodes in the plan that begins with x.
func (x *Expr) Nodes() int {
	n := 1
	for _, operand := range x.operands {
		n += operand.Nodes()
	}
	return n
}

// Scans reports whether the node reads series from storage. If so Run evaluates it, and otherwise Over.
func (x *Expr) Scans() bool {
	_, ok := x.operator.(*scan)
	return ok
}

// Matchers returns the matchers of the node's own selector, followed by those of the scope. It returns nil if the node
// has no selector.
func (x *Expr) Matchers() []*labels.Matcher {
	s, ok := x.operator.(*scan)
	if !ok {
		return nil
	}
	return x.mode.Scope.Restrict(s.selector.LabelMatchers)
}

// Operands returns the nodes to evaluate before Over is called, and the Params for them.
func (x *Expr) Operands(p Params) ([]*Expr, Params) {
	p.Points = false
	if s, ok := x.operator.(*subquery); ok {
		p = s.innerParams(p)
	}
	return x.operands, p
}

// SharesOperands reports whether Prometheus' engine can use the results of the operands if the node ends with
// ErrFallback. It can't if they have lost their names too early, or are not in the query.
func (x *Expr) SharesOperands() bool {
	_, isAbsence := x.operator.(absence)
	return !x.mode.onlyDownsampled && !isAbsence
}
