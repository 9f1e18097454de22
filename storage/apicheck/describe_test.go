//go:build !race

package apicheck

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const modulePath = "github.com/barograph-db/barograph/"

// describeAPI returns a sorted line for each exported declaration of the package storage, and for each field and method of those
// of our types that the declarations lead to.
func describeAPI(t *testing.T) []string {
	t.Helper()
	d := &description{visited: map[*types.TypeName]bool{}}
	scope := load(t, modulePath+"storage").Scope()

	for _, name := range scope.Names() {
		if !token.IsExported(name) {
			continue
		}
		switch object := scope.Lookup(name).(type) {
		case *types.Const:
			d.add("const storage.%s %s", name, d.text(object.Type()))
		case *types.Var:
			d.add("var storage.%s %s", name, d.text(object.Type()))
		case *types.Func:
			d.add("func storage.%s%s", name, d.signature(object.Signature()))
		case *types.TypeName:
			text := d.text(object.Type())
			if object.IsAlias() {
				d.add("type storage.%s = %s", name, text)
			}
		}
	}

	slices.Sort(d.lines)
	return d.lines
}

// load compiles a package, and reads its types from the compiler's output.
func load(t *testing.T, path string) *types.Package {
	t.Helper()
	list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path)
	list.Stderr = os.Stderr
	file, err := list.Output()
	require.NoError(t, err)

	open := func(string) (io.ReadCloser, error) { return os.Open(strings.TrimSpace(string(file))) }
	loaded, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	require.NoError(t, err)
	return loaded
}

// A description collects the lines of an API.
type description struct {
	lines   []string
	visited map[*types.TypeName]bool
}

func (d *description) add(format string, args ...any) {
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

// text returns a type as it is written, but without the names of parameters, which may change. It adds the declarations of those
// of our types that it comes across.
func (d *description) text(typ types.Type) string {
	switch typ := types.Unalias(typ).(type) {
	case *types.Pointer:
		return "*" + d.text(typ.Elem())
	case *types.Slice:
		return "[]" + d.text(typ.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", typ.Len(), d.text(typ.Elem()))
	case *types.Map:
		return "map[" + d.text(typ.Key()) + "]" + d.text(typ.Elem())
	case *types.Signature:
		return "func" + d.signature(typ)
	case *types.Named:
		return d.named(typ)
	case *types.Chan:
		d.text(typ.Elem())
	}
	return types.TypeString(types.Unalias(typ), (*types.Package).Name)
}

func (d *description) signature(signature *types.Signature) string {
	params := d.list(signature.Params())
	if signature.Variadic() {
		last := len(params) - 1
		params[last] = "..." + strings.TrimPrefix(params[last], "[]")
	}

	text := "(" + strings.Join(params, ", ") + ")"
	if results := d.list(signature.Results()); len(results) > 0 {
		text += " (" + strings.Join(results, ", ") + ")"
	}
	return text
}

func (d *description) list(tuple *types.Tuple) []string {
	var texts []string
	for variable := range tuple.Variables() {
		texts = append(texts, d.text(variable.Type()))
	}
	return texts
}

// named returns the name of a type, and declares it if it is ours and new to the description.
func (d *description) named(typ *types.Named) string {
	object := typ.Obj()
	if object.Pkg() == nil { // The type error belongs to no package.
		return object.Name()
	}

	path, ours := strings.CutPrefix(object.Pkg().Path(), modulePath)
	name := path + "." + object.Name()
	if ours && !d.visited[object] {
		d.visited[object] = true
		d.declare(name, typ.Origin())
	}

	var arguments []string
	for argument := range typ.TypeArgs().Types() {
		arguments = append(arguments, d.text(argument))
	}
	if len(arguments) > 0 {
		name += "[" + strings.Join(arguments, ", ") + "]"
	}
	return name
}

// declare adds the lines of a type, its exported fields and its exported methods.
func (d *description) declare(name string, typ *types.Named) {
	switch underlying := typ.Underlying().(type) {
	case *types.Interface:
		// A new method breaks the implementations, so all methods are on one line.
		var methods []string
		for method := range underlying.Methods() {
			methods = append(methods, method.Name()+d.signature(method.Signature()))
		}
		d.add("type %s interface { %s }", name, strings.Join(methods, "; "))
		return
	case *types.Struct:
		d.add("type %s struct", name)
		d.declareFields(name, underlying)
	default:
		d.add("type %s %s", name, d.text(underlying))
	}

	// The method set of the pointer also has the methods of the value, and those of embedded types.
	for selection := range types.NewMethodSet(types.NewPointer(typ)).Methods() {
		if method := selection.Obj().(*types.Func); method.Exported() {
			d.add("method %s.%s%s", name, method.Name(), d.signature(method.Signature()))
		}
	}
}

// declareFields adds the exported fields of a struct, including those that are promoted from unexported embedded structs.
func (d *description) declareFields(name string, fields *types.Struct) {
	for field := range fields.Fields() {
		embedded, isStruct := field.Type().Underlying().(*types.Struct)
		switch {
		case field.Exported():
			d.add("field %s.%s %s", name, field.Name(), d.text(field.Type()))
		case field.Embedded() && isStruct:
			d.declareFields(name, embedded)
		}
	}
}
