package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// listedPackage is a package as `go list` describes it.
type listedPackage struct {
	ImportPath, Dir           string
	TestGoFiles, XTestGoFiles []string
}

func listPackages(module string, m mode, patterns []string) ([]listedPackage, error) {
	args := append([]string{"-find", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles"}, patterns...)
	if m == race { // A package whose files all have the constraint !race is no error. The second listing reports real ones.
		args = append([]string{"-e"}, args...)
	}
	out, err := goCommand(module, m, "list", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages in %s: %w", module, err)
	}
	var pkgs []listedPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p listedPackage
		if err := dec.Decode(&p); err != nil {
			return nil, fmt.Errorf("list the packages in %s: %w", module, err)
		}
		pkgs = append(pkgs, p)
	}
	return pkgs, nil
}

// relativeTo returns the directory of the package below root, with slashes.
func (p listedPackage) relativeTo(root string) string {
	top, _ := filepath.Abs(root)
	top, _ = filepath.EvalSymlinks(top)
	dir, _ := filepath.EvalSymlinks(p.Dir)
	return filepath.ToSlash(strings.TrimPrefix(dir, top+string(filepath.Separator)))
}

// A test is a function that `go test` runs.
type test struct {
	name string
	slow bool // It calls testenv.Slow, itself or through helpers.
	// needsProgram is set if it calls testenv.Program or testenv.Missing, in the same way.
	needsProgram bool
	noRace       bool // It calls testenv.NoRace.
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|\P{Ll})`)

// testFiles describes the test files of a package.
type testFiles struct {
	tests          []test
	size           int  // in bytes
	runsGo, builds bool // They run the go command, or `go build` in particular.
}

func (p listedPackage) inspect() (found testFiles, err error) {
	uses := callGraph{}
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return found, err
		}
		found.size += int(file.FileEnd - file.FileStart)
		wellPlaced := map[ast.Node]bool{}
		for _, decl := range file.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if ok {
				uses.add(fn)
			}
			if !ok || fn.Recv != nil || !testName.MatchString(fn.Name.Name) || fn.Name.Name == "TestMain" {
				continue
			}
			t := test{name: fn.Name.Name}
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
	slow, needProgram := uses.callersOf("testenv.Slow"), uses.callersOf("testenv.Program", "testenv.Missing")
	for i := range found.tests {
		t := &found.tests[i]
		t.slow, t.needsProgram = slow[t.name], needProgram[t.name]
	}
	return found, nil
}

// A callGraph maps the names of functions to those of their callers. It knows no types, so it takes all methods with one name
// for the same method, which it calls ".name".
type callGraph map[string][]string

func (g callGraph) add(fn *ast.FuncDecl) {
	caller := fn.Name.Name
	if fn.Recv != nil {
		caller = "." + caller
	}
	for n := range ast.Preorder(fn) {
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
