package explain

import (
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/plan"
)

// Plan describes how a query would be answered: how each part would be evaluated, and the fallbacks if the samples don't allow
// that. It was made without reading samples, and ignores cached results.
//
//	topk(3, up) / on () group(down) + scalar(sort(avg(up))) at 2026-01-02T03:00:00Z
//	planned by a, without reading samples
//
//	engine   topk(3, up) / on () group(down) + scalar(sort(avg(up)))
//	columns    topk(3, up) / on () group(down)  join /, else engine over topk(3, up), group(down)
//	nodes        topk(3, up)                    select | topk, read 1, else columns
//	nodes        group(down)                    select | group, read 2, else columns
//	nodes      avg(up)                          select | avg, read 3, else columns, else engine
//
//	read 1: partial results of {__name__="up"} from 2026-01-02T02:55:00.001Z to 2026-01-02T03:00:00Z at epoch 7
//	  a  shards 0-7 of 16
//	  b  shards 8-15 of 16
//	...
//
// A running query decides this for each part when it reaches it, by the state of the nodes at that time.
type Plan struct {
	Query string `json:"query"`
	// Node received the query.
	Node  string `json:"node"`
	Start Time   `json:"start"`
	End   Time   `json:"end"`
	// Step is 0 for an instant query.
	Step Seconds `json:"step"`
	// NoPushDown says that the client asked for series in place of partial results.
	NoPushDown bool `json:"noPushDown,omitempty"`
	// Narrowed has the selectors that got matchers from the other side of a join. Tree and Reads show them with those.
	Narrowed []Narrowing `json:"narrowed,omitempty"`
	// Slices are set if a range query is expected to run in slices of time. Tree and Reads are then those of the first.
	Slices []Slice `json:"slices,omitempty"`
	// Tree is the whole expression. Selectors that Prometheus' engine reads itself are not in it.
	Tree *Task `json:"tree"`
	// Reads are numbered from 1 in the order of their selectors.
	Reads []*Read `json:"reads"`
	// MoreTasks is how many tasks are not listed.
	MoreTasks int `json:"moreTasks,omitempty"`
}

// Task is an expression that is evaluated separately.
type Task struct {
	Text string `json:"expr"`
	By   By     `json:"by"`
	// Operators are the stages through which each series passes in columns or on nodes, such as select, rate and sum.
	Operators []string `json:"operators,omitempty"`
	// Reads are the numbers of its reads.
	Reads []int `json:"reads,omitempty"`
	// Inner tasks are evaluated first, and the expression then uses their results.
	Inner []*Task `json:"inner,omitempty"`
	// Else are the fallbacks, in this order, if By can't evaluate these samples. After the last one, or without any,
	// the outer task falls back.
	Else []Else `json:"else,omitempty"`
}

// Else is a fallback of a task.
type Else struct {
	By By `json:"by"`
	// Parts of the expression are then evaluated separately where possible.
	Parts []string `json:"parts,omitempty"`
}

// NewPlan returns a plan in which the engine evaluates the whole statement.
func NewPlan(query string, self plan.Node, stmt *parser.EvalStmt) *Plan {
	return &Plan{
		Query: query, Node: self.String(),
		Start: Time(stmt.Start.UnixMilli()), End: Time(stmt.End.UnixMilli()), Step: Seconds(stmt.Interval),
		Tree: NewTask(stmt.Expr, Engine), Reads: []*Read{},
	}
}

// NewTask returns the task of an expression.
func NewTask(e parser.Expr, by By) *Task { return &Task{Text: clip(e.String()), By: by} }

// Or adds a fallback, with the parts of the expression that are then evaluated separately.
func (t *Task) Or(by By, parts ...parser.Expr) {
	other := Else{By: by}
	for _, e := range parts {
		other.Parts = append(other.Parts, clip(e.String()))
	}
	t.Else = append(t.Else, other)
}

// Read adds a read to the task.
func (x *Plan) Read(t *Task, p plan.Plan, what string) {
	r := newRead(p, what, len(x.Reads)+1)
	r.list(p)
	r.lacks(p.Missing)
	x.Reads = append(x.Reads, r)
	t.Reads = append(t.Reads, r.Number)
}

// String prints the plan as in the example.
func (x *Plan) String() string {
	var b strings.Builder
	head(&b, x.Query, x.Start, x.End, x.Step)
	fmt.Fprintf(&b, "\nplanned by %s, without reading samples\n", line(x.Node))
	if x.NoPushDown {
		b.WriteString(noPushDown)
	}
	printNarrowings(&b, x.Narrowed)
	printSlices(&b, x.Slices, "first")
	b.WriteByte('\n')
	if x.Tree != nil {
		table(&b, func(row func(...any)) { x.Tree.print(row, 0) })
	}
	if x.MoreTasks > 0 {
		fmt.Fprintf(&b, "%d more parts are not listed\n", x.MoreTasks)
	}
	for _, r := range x.Reads {
		r.print(&b)
	}
	return b.String()
}

func (t *Task) print(row func(...any), depth int) {
	notes := operatorsText(t.Operators)
	if len(t.Reads) > 0 {
		notes = append(notes, readsText(t.Reads))
	}
	for _, e := range t.Else {
		note := "else " + string(e.By)
		if len(e.Parts) > 0 {
			note += " over " + line(strings.Join(e.Parts, ", "))
		}
		notes = append(notes, note)
	}
	row(t.By, strings.Repeat("  ", depth)+line(t.Text), strings.Join(notes, ", "))
	for _, inner := range t.Inner {
		inner.print(row, depth+1)
	}
}
