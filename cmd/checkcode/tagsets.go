package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// mainTagSets are the sets of build tags with which the main module is built and tested.
var mainTagSets = []string{
	"short",                        // make test
	"invariants,stalls",            // make test-long, without the race detector
	"invariants,pebblegozstd,race", // make test-long, with it
	"enable_kubernetes_sd",         // make build
	"all_sd",                       // make build TAGS=all_sd
}

// nestedTagSets are those of the nested modules, which never run under the race detector.
var nestedTagSets = []string{
	"invariants", // make test-long
	"dist",       // make dist-test
}

// checkTypes type-checks the modules in root under all of their sets of build tags. It also reports the test files that no set
// includes, since they would never be checked or run.
func checkTypes(root string) ([]string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	modules, testFiles, err := findSources(root)
	if err != nil {
		return nil, err
	}

	c := newTypeChecker(root)
	for _, module := range modules {
		tagSets := nestedTagSets
		if module == root {
			tagSets = mainTagSets
		}
		for _, tags := range tagSets {
			packages, err := listPackages(module, tags)
			if err != nil {
				return nil, err
			}
			c.checkAll(packages, tags)
		}
	}

	for _, path := range testFiles {
		if !c.checkedFiles[path] {
			c.report(path+": no set of build tags includes this file", "")
		}
	}
	return c.findings, nil
}

// findSources returns the directories of the modules in root, and the paths of their test files. Like the go command, it skips
// test data and hidden directories.
func findSources(root string) (modules, testFiles []string, err error) {
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}

		name := entry.Name()
		switch {
		case entry.IsDir() && (strings.HasPrefix(name, ".") || slices.Contains([]string{"testdata", "node_modules"}, name)):
			return filepath.SkipDir
		case name == "go.mod":
			modules = append(modules, filepath.Dir(path))
		case strings.HasSuffix(name, "_test.go"):
			testFiles = append(testFiles, path)
		}
		return nil
	})
	return modules, testFiles, err
}

// A listedPackage is a package as `go list -test` describes it. A package that is compiled for the tests of another has the name
// of those tests in its import path, as in "a [b.test]".
type listedPackage struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
	// ImportMap translates the paths in the source, where they differ from those in Imports.
	ImportMap map[string]string
	// ForTest is the package for whose tests this one is compiled, if any.
	ForTest string
	Module  struct{ Main bool }
}

// listPackages returns the packages of a module, their tests and all that they import. Each comes after its imports.
func listPackages(module, tags string) ([]listedPackage, error) {
	// Tests for Linux are checked on every system.
	env := []string{"GOOS=linux", "CGO_ENABLED=0"}
	out, err := output(module, env, "go", "list", "-deps", "-test", "-tags="+tags,
		"-json=ImportPath,Dir,GoFiles,Imports,ImportMap,ForTest,Module", "./...")
	if err != nil {
		return nil, err
	}

	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the packages of %s: %w", module, err)
		}
		// The main packages of tests are generated.
		if !strings.HasSuffix(p.ImportPath, ".test") {
			packages = append(packages, p)
		}
	}
	return packages, nil
}
