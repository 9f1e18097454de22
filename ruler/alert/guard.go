package alert

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template/parse"
)

// Names of the functions that guarded templates call. They are methods of meter.
const (
	reservedPrefix = "__"
	enterFunc      = "__enter"
	leaveFunc      = "__leave"
	stepFunc       = "__step"
	valueFunc      = "__value"
	outputFunc     = "__output"
)

// The approximate stack for one level of nested blocks or parentheses, and for a variable.
const levelBytes, variableBytes = 4 << 10, 64

// guard returns a template with the same output that reports to a meter: each call of a template, each loop iteration, the
// result of each function or method, and each value that is printed. The meter can stop a runaway template; the library that
// expands it can't.
func guard(name, text string) (string, error) {
	t := parse.New(name)
	t.Mode = parse.SkipFuncCheck | parse.ParseComments
	trees := map[string]*parse.Tree{}
	if _, err := t.Parse(text, "", "", trees); err != nil {
		return "", err
	}
	var b strings.Builder
	for called, tree := range trees { // Even the main template can call itself.
		var r rewriter
		literal := r.list(tree.Root, 1)
		stack := r.depth*levelBytes + r.variables*variableBytes
		switch {
		case r.err != nil:
			return "", r.err
		case stack > maxStackBytes:
			return "", errNesting
		}
		root := tree.Root
		root.Nodes = slices.Concat([]parse.Node{action(enterFunc, stack, literal)}, root.Nodes, []parse.Node{action(leaveFunc, stack)})
		if called == name {
			b.WriteString(root.String())
		} else {
			fmt.Fprintf(&b, "{{define %q}}%s{{end}}", called, root)
		}
	}
	return b.String(), nil
}

func command(function string) *parse.CommandNode {
	return &parse.CommandNode{NodeType: parse.NodeCommand, Args: []parse.Node{parse.NewIdentifier(function)}}
}

// action returns a node that prints as the call of a function. It is a text node because, since Go 1.27, printing an action
// that the parser has not made panics.
func action(function string, args ...int) parse.Node {
	var call strings.Builder
	call.WriteString("{{" + function)
	for _, n := range args {
		call.WriteString(" " + strconv.Itoa(n))
	}
	return &parse.TextNode{NodeType: parse.NodeText, Text: []byte(call.String() + "}}")}
}

// rewriter guards the nodes of one template, and measures them.
type rewriter struct {
	depth, variables int
	err              error
}

// list guards the nodes of a list, and returns the size of its literal text outside loops.
func (r *rewriter) list(list *parse.ListNode, depth int) (literal int) {
	if list == nil {
		return 0
	}
	r.depth = max(r.depth, depth)
	branch := func(b *parse.BranchNode) (body int) {
		r.pipe(b.Pipe, depth)
		literal += r.list(b.ElseList, depth+1)
		return r.list(b.List, depth+1)
	}
	for _, n := range list.Nodes {
		switch n := n.(type) {
		case *parse.TextNode:
			literal += len(n.Text)
			if text, ok := strings.CutSuffix(string(n.Text), "{"); ok { // It must not form a delimiter with the next node.
				n.Text = []byte(text + `{{"{"}}`)
			}
		case *parse.ActionNode:
			if r.pipe(n.Pipe, depth); len(n.Pipe.Decl) == 0 {
				n.Pipe.Cmds = append(n.Pipe.Cmds, command(outputFunc))
			}
		case *parse.IfNode:
			body := branch(&n.BranchNode)
			literal += body
		case *parse.WithNode:
			body := branch(&n.BranchNode)
			literal += body
		case *parse.RangeNode:
			body := branch(&n.BranchNode)
			n.List.Nodes = slices.Insert(n.List.Nodes, 0, action(stepFunc, body))
		case *parse.TemplateNode:
			r.pipe(n.Pipe, depth)
		}
	}
	return literal
}

// pipe passes the result of each call in a pipeline, which may be nil, through valueFunc.
func (r *rewriter) pipe(p *parse.PipeNode, depth int) {
	if p == nil {
		return
	}
	r.depth, r.variables = max(r.depth, depth), r.variables+len(p.Decl)
	var guarded []*parse.CommandNode
	for i, c := range p.Cmds {
		for _, arg := range c.Args {
			r.argument(arg, depth)
		}
		guarded = append(guarded, c)
		if i == 0 && len(c.Args) == 1 { // Nothing grows without arguments.
			continue
		}
		guarded = append(guarded, command(valueFunc))
		// This method of histograms fills gaps between buckets, which may be billions wide.
		if methodOf(c.Args[0]) == "Compact" {
			r.err = errCompact
		}
	}
	p.Cmds = guarded
}

func (r *rewriter) argument(n parse.Node, depth int) {
	switch n := n.(type) {
	case *parse.ChainNode:
		r.argument(n.Node, depth)
	case *parse.PipeNode:
		r.pipe(n, depth+1)
	case *parse.IdentifierNode:
		if strings.HasPrefix(n.Ident, reservedPrefix) {
			r.err = fmt.Errorf("function %.64q not defined", n.Ident)
		}
	}
}

// methodOf returns the last name of a field or a variable, or "".
func methodOf(n parse.Node) string {
	names := []string{""}
	switch n := n.(type) {
	case *parse.FieldNode:
		names = n.Ident
	case *parse.VariableNode:
		names = n.Ident
	case *parse.ChainNode:
		names = n.Field
	}
	return names[len(names)-1]
}
