package querier

import (
	"github.com/prometheus/prometheus/promql/parser"
)

// nesting measures the cost of work that is done for every subtree of an expression. It grows much faster than the text, so the
// limits for length and depth are not enough for explanations, plans and formatting.
type nesting struct {
	// levels is the sum of the sizes of all subtrees, in nodes.
	levels int64
	// printed is about how many bytes are copied to print all subtrees. Printing one copies a node's text at each level.
	printed int64
	// plan is set for a plan, which has no subtrees with a set operator: only their operands are evaluated over columns.
	plan bool
}

const (
	// maxPrinted takes about a second. It allows a chain of several hundred selectors.
	maxPrinted = 1 << 30
	// planNodeBytes is the memory for one node of one subtree in a plan, which has each subtree as an alternative.
	planNodeBytes = 400
	// indentBytes is the memory for one level of a node's indentation in a formatted expression, with its copies.
	indentBytes = 8
)

func (n *nesting) visit(node parser.Node, level int64) {
	size, leaf := int64(8), true // an operator or the name of a function
	inner := level + 1
	if b, ok := node.(*parser.BinaryExpr); ok && n.plan && b.Op.IsSetOperator() {
		inner = 1
	}
	for child := range parser.ChildrenIter(node) {
		n.visit(child, inner)
		leaf = false
	}
	if leaf {
		at := node.PositionRange()
		size += int64(at.End - at.Start)
	}
	n.levels += level
	n.printed += size * level * level / 2
}

// take returns an error if an expression is too large for work on each of its subtrees. Otherwise it takes nodeBytes
// for each node of each subtree.
func (n *nesting) take(account *Account, expr parser.Expr, nodeBytes int64, what string) error {
	if n.visit(expr, 1); n.printed > maxPrinted {
		return badData("the query is too long and too deeply nested for %s", what)
	}
	return account.Take(nodeBytes*n.levels, what)
}

// Format returns an expression with line breaks and indentation. The account holds the memory of the text.
func Format(account *Account, expr parser.Expr) (string, error) {
	if err := new(nesting).take(account, expr, indentBytes, "a formatted text"); err != nil {
		return "", err
	}
	return expr.Pretty(0), nil
}

// admitExplanation returns an error if the explanation or plan that a query asks for would cost too much.
func (q *query) admitExplanation(opts QueryOptions) error {
	stmt, ok := q.Statement().(*parser.EvalStmt)
	switch {
	case ok && opts.Plan:
		return (&nesting{plan: true}).take(q.source.account, stmt.Expr, planNodeBytes, "a plan")
	case ok && opts.Explain:
		return new(nesting).take(q.source.account, stmt.Expr, 0, "an explanation")
	}
	return nil
}
