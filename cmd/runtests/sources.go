package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A test is a function that `go test` runs.
type test struct {
	name string
	file string // without its directory
	slow bool   // It calls testenv.Slow or testenv.Long, itself or through helpers.
	// needsProgram is set if it calls testenv.Program or testenv.Missing, in the same way.
	needsProgram bool
	needsStalls  bool // It simulates a stalled disk, which the plain build can't.
	needsFlag    bool // It skips itself or a subtest, depending on a flag.
	readsManual  bool // It uses a string that may be a path in the manual.
	noRace       bool // It calls testenv.NoRace.
}

func (t test) isQuick() bool {
	return !t.slow && !t.needsProgram && !t.needsStalls && !t.needsFlag
}

func (t test) isFuzzTarget() bool { return strings.HasPrefix(t.name, "Fuzz") }

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|\P{Ll})`)

// testFiles describes the test files of a package.
type testFiles struct {
	tests []test
	size  int // in bytes
	// runsGo is set if they run the go command. Go's cache of results does not know which sources that reads.
	runsGo bool
	// builds is set if they build a program. Its processes have timeouts, and suffer if others starve them.
	builds bool
}

// inspect reads the named test files in dir.
func inspect(dir string, names []string) (found testFiles, err error) {
	uses, mentions := callGraph{}, callGraph{}
	for _, name := range names {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return found, err
		}
		found.size += int(file.FileEnd - file.FileStart)
		wellPlaced := map[ast.Node]bool{}
		for _, decl := range file.Decls {
			mentions.addMentions(decl)
			fn, ok := decl.(*ast.FuncDecl)
			if ok {
				uses.add(fn)
			}
			if !ok || fn.Recv != nil || !testName.MatchString(fn.Name.Name) || fn.Name.Name == "TestMain" {
				continue
			}
			t := test{name: fn.Name.Name, file: name}
			for _, stmt := range fn.Body.List {
				if e, ok := stmt.(*ast.ExprStmt); ok {
					t.noRace = t.noRace || calls(e.X, "NoRace")
					wellPlaced[e.X] = true
				}
			}
			found.tests = append(found.tests, t)
		}
		for n := range ast.Preorder(file) {
			if calls(n, "NoRace") && !wellPlaced[n] { // It would skip something that the second pass does not run.
				return found, fmt.Errorf("%s: testenv.NoRace must be a statement of the Test function itself", positions.Position(n.Pos()))
			}
			if (calls(n, "Command") || calls(n, "CommandContext")) && hasArgument(n, "go") {
				found.runsGo, found.builds = true, found.builds || hasArgument(n, "build")
			}
		}
	}
	slow, needProgram := uses.callersOf("testenv.Slow", "testenv.Long"), uses.callersOf("testenv.Program", "testenv.Missing")
	needStalls := uses.callersOf(".NeedStalls", ".TestWithStalls")
	needFlag := uses.callersOf(skipByFlag)
	readManual := mentions.callersOf(manualPath)
	for i := range found.tests {
		t := &found.tests[i]
		t.slow, t.needsProgram = slow[t.name], needProgram[t.name]
		t.needsStalls = needStalls[t.name]
		t.needsFlag = needFlag[t.name]
		t.readsManual = readManual[t.name]
	}
	return found, nil
}

// A callGraph maps the names of functions to those of their callers. It knows no types, so it takes all methods with one name
// for the same method, which it calls ".name".
type callGraph map[string][]string

// These take the place of a function in a callGraph.
const (
	skipByFlag = "<skip by flag>"
	manualPath = "<path in the manual>"
)

// manualLiteral matches the string literals that end in the name of a page, or of the manual's directory.
var manualLiteral = regexp.MustCompile(`^"(\S*\.md|(\S*/)?docs(/pictures\S*)?/?)"$`)

// addMentions treats every name in a declaration as a call, so that constants and function values are followed too.
func (g callGraph) addMentions(decl ast.Decl) {
	add := func(declared string, body ast.Node) {
		for n := range ast.Preorder(body) {
			switch n := n.(type) {
			case *ast.Ident:
				g[n.Name] = append(g[n.Name], declared)
			case *ast.SelectorExpr:
				g["."+n.Sel.Name] = append(g["."+n.Sel.Name], declared)
			case *ast.BasicLit:
				if manualLiteral.MatchString(n.Value) {
					g[manualPath] = append(g[manualPath], declared)
				}
			}
		}
	}
	switch decl := decl.(type) {
	case *ast.FuncDecl:
		add(nameOf(decl), decl)
	case *ast.GenDecl:
		for _, spec := range decl.Specs {
			if values, ok := spec.(*ast.ValueSpec); ok {
				for _, name := range values.Names {
					add(name.Name, values)
				}
			}
		}
	}
}

func nameOf(fn *ast.FuncDecl) string {
	if fn.Recv != nil {
		return "." + fn.Name.Name
	}
	return fn.Name.Name
}

// skipsByFlag reports whether n is like `if *flag == 0 { t.Skip() }`. A sample of seeds does not count.
func skipsByFlag(n ast.Node) bool {
	stmt, ok := n.(*ast.IfStmt)
	if !ok {
		return false
	}
	isFlag := func(n ast.Node) bool {
		_, dereferences := n.(*ast.StarExpr)
		return dereferences
	}
	if !slices.ContainsFunc(slices.Collect(ast.Preorder(stmt.Cond)), isFlag) {
		return false
	}
	return slices.ContainsFunc(slices.Collect(ast.Preorder(stmt.Body)), func(n ast.Node) bool {
		return (calls(n, "Skip") || calls(n, "Skipf")) && !sampledSeeds.MatchString(types.ExprString(n.(ast.Expr)))
	})
}

func (g callGraph) add(fn *ast.FuncDecl) {
	caller := nameOf(fn)
	for n := range ast.Preorder(fn) {
		if skipsByFlag(n) {
			g[skipByFlag] = append(g[skipByFlag], caller)
		}
		call, ok := n.(*ast.CallExpr)
		if !ok {
			continue
		}
		switch f := call.Fun.(type) {
		case *ast.Ident:
			g[f.Name] = append(g[f.Name], caller)
		case *ast.SelectorExpr:
			name := "." + f.Sel.Name
			if pkg, ok := f.X.(*ast.Ident); ok && pkg.Name == "testenv" {
				name = pkg.Name + name
			}
			g[name] = append(g[name], caller)
		}
	}
}

// callersOf returns the functions that call one of the named ones, directly or not.
func (g callGraph) callersOf(names ...string) map[string]bool {
	found := map[string]bool{}
	for i := 0; i < len(names); i++ {
		for _, caller := range g[names[i]] {
			if !found[caller] {
				found[caller], names = true, append(names, caller)
			}
		}
	}
	return found
}

// hasArgument reports whether a call has a string literal among its arguments.
func hasArgument(call ast.Node, text string) bool {
	return slices.ContainsFunc(call.(*ast.CallExpr).Args, func(arg ast.Expr) bool {
		literal, ok := arg.(*ast.BasicLit)
		return ok && literal.Value == strconv.Quote(text)
	})
}

// calls reports whether n is a call of the named function of another package.
func calls(n ast.Node, name string) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	selector, ok := call.Fun.(*ast.SelectorExpr)
	return ok && selector.Sel.Name == name
}
