package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
)

// A typeChecker checks packages from their sources.
type typeChecker struct {
	root  string
	files *token.FileSet
	// checked has the packages by their fingerprints. Most are the same under all sets of tags, and are checked once.
	checked map[string]*types.Package
	// checkedFiles has the paths of the files whose functions have been checked.
	checkedFiles map[string]bool

	findings []string
	reported map[string]bool
}

func newTypeChecker(root string) *typeChecker {
	return &typeChecker{
		root:         root,
		files:        token.NewFileSet(),
		checked:      map[string]*types.Package{},
		checkedFiles: map[string]bool{},
		reported:     map[string]bool{},
	}
}

// checkAll checks packages that were listed with the given tags. Each must come after its imports.
func (c *typeChecker) checkAll(packages []listedPackage, tags string) {
	byPath := map[string]*types.Package{"unsafe": types.Unsafe}
	for _, p := range packages {
		if p.ImportPath == "unsafe" {
			continue
		}

		key := fingerprint(p, byPath)
		if c.checked[key] == nil {
			c.checked[key] = c.check(p, byPath, tags)
		}
		byPath[p.ImportPath] = c.checked[key]
	}
}

// fingerprint identifies all that the result of checking a package depends on: its files, and the very packages that it imports.
func fingerprint(p listedPackage, byPath map[string]*types.Package) string {
	var key strings.Builder
	fmt.Fprint(&key, p.ImportPath, p.Dir, p.GoFiles, p.Module.Main)
	for _, path := range p.Imports {
		fmt.Fprintf(&key, " %p", byPath[path])
	}
	return key.String()
}

// check checks one package. Only the declarations of dependencies are read, and their errors are left to the compiler.
func (c *typeChecker) check(p listedPackage, byPath map[string]*types.Package, tags string) *types.Package {
	path, _, _ := strings.Cut(p.ImportPath, " ")
	// A package that is only compiled again for the tests of another counts as a dependency there.
	ours := p.Module.Main && (p.ForTest == "" || p.ForTest == strings.TrimSuffix(path, "_test"))
	handleError := func(err error) {
		if ours {
			c.report(err.Error(), tags)
		}
	}

	var sources []*ast.File
	for _, name := range p.GoFiles {
		filePath := filepath.Join(p.Dir, name)
		if ours {
			c.checkedFiles[filePath] = true
		}
		source, err := parser.ParseFile(c.files, filePath, nil, parser.SkipObjectResolution)
		if err != nil {
			handleError(err)
			continue
		}
		sources = append(sources, source)
	}

	config := types.Config{
		IgnoreFuncBodies: !ours,
		Error:            handleError,
		Importer:         importer{byPath: byPath, importMap: p.ImportMap},
	}
	// The errors have gone to handleError.
	checked, _ := config.Check(path, c.files, sources, nil)
	return checked
}

// report adds a finding, unless another set of tags has led to the same one.
func (c *typeChecker) report(message, tags string) {
	message = strings.ReplaceAll(message, c.root+string(filepath.Separator), "")
	if c.reported[message] {
		return
	}
	c.reported[message] = true

	if tags != "" {
		message += " (with the build tags " + tags + ")"
	}
	c.findings = append(c.findings, message)
}

// An importer resolves the imports of one package.
type importer struct {
	byPath    map[string]*types.Package
	importMap map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if imported := i.byPath[cmp.Or(i.importMap[path], path)]; imported != nil {
		return imported, nil
	}
	return nil, fmt.Errorf("go list did not list the package %s", path)
}
