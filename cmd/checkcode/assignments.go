package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// checkAssignments reports the hidden assignments in the lines that were added or changed since a commit.
func checkAssignments(root, commit string) ([]string, error) {
	changes, err := changesSince(root, commit)
	if err != nil {
		return nil, err
	}

	var findings []string
	for _, path := range slices.Sorted(maps.Keys(changes)) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(root, path), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}

		for _, assignment := range hiddenAssignments(file) {
			line := files.Position(assignment.Pos()).Line
			if changes[path].contain(line) {
				findings = append(findings, fmt.Sprintf("%s:%d: the condition does not use this assignment; give it a line of its own", path, line))
			}
		}
	}
	return findings, nil
}

// hiddenAssignments returns the assignments in the headers of if and switch statements whose conditions use nothing that they
// assign.
func hiddenAssignments(file *ast.File) []ast.Stmt {
	var hidden []ast.Stmt
	ast.Inspect(file, func(node ast.Node) bool {
		init, conditions := header(node)
		targets := assignedBy(init)
		if len(targets) == 0 {
			return true
		}

		for _, condition := range conditions {
			if slices.ContainsFunc(targets, func(target string) bool { return uses(condition, target) }) {
				return true
			}
		}
		hidden = append(hidden, init)
		return true
	})
	return hidden
}

// header returns the statement that precedes the condition of an if or switch statement, and all that decides which branch is
// taken. It returns nil for other nodes.
func header(node ast.Node) (init ast.Stmt, conditions []ast.Node) {
	switch statement := node.(type) {
	case *ast.IfStmt:
		return statement.Init, []ast.Node{statement.Cond}
	case *ast.TypeSwitchStmt:
		return statement.Init, []ast.Node{statement.Assign}
	case *ast.SwitchStmt:
		if statement.Tag != nil {
			conditions = append(conditions, statement.Tag)
		}
		for _, clause := range statement.Body.List {
			for _, expr := range clause.(*ast.CaseClause).List {
				conditions = append(conditions, expr)
			}
		}
		return statement.Init, conditions
	}
	return nil, nil
}

// assignedBy returns the texts of the expressions that a statement assigns to.
func assignedBy(statement ast.Stmt) []string {
	var exprs []ast.Expr
	switch statement := statement.(type) {
	case *ast.AssignStmt:
		exprs = statement.Lhs
	case *ast.IncDecStmt:
		exprs = []ast.Expr{statement.X}
	}

	var targets []string
	for _, expr := range exprs {
		// What is stored through a pointer is read through that pointer.
		targets = append(targets, strings.TrimLeft(types.ExprString(expr), "*"))
	}
	return targets
}

// uses reports whether a condition reads the target of an assignment, a part of it, or a value that contains it. For example,
// `len(seen)` uses `seen[key]`, and `q.full()` uses `q.size`, but `q.limit` does not.
func uses(condition ast.Node, target string) bool {
	found := false
	ast.Inspect(condition, func(node ast.Node) bool {
		switch expr := node.(type) {
		case *ast.CallExpr:
			// A method can read all of its receiver.
			if method, ok := expr.Fun.(*ast.SelectorExpr); ok && overlap(types.ExprString(method.X), target) {
				found = true
			}
		case *ast.Ident:
			found = found || overlap(expr.Name, target)
		case *ast.SelectorExpr:
			found = found || overlap(types.ExprString(expr), target) || usesInOperands(expr.X, target)
			return false
		}
		return !found
	})
	return found
}

// usesInOperands is like uses for the left side of a selector. It ignores a plain path of fields, which the selector only passes
// through, but looks into calls and indexes, as in `rows[i].name`.
func usesInOperands(expr ast.Expr, target string) bool {
	switch expr := expr.(type) {
	case *ast.Ident:
		return false
	case *ast.SelectorExpr:
		return usesInOperands(expr.X, target)
	default:
		return uses(expr, target)
	}
}

// overlap reports whether two paths, such as `a.b` and `a.b[i].c`, are equal, or one leads into the other.
func overlap(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return a == b || strings.HasPrefix(b, a+".") || strings.HasPrefix(b, a+"[")
}
