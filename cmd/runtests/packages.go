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

// A testPackage is a package with the tests that one mode builds.
type testPackage struct {
	importPath string
	absDir     string
	dir        string // relative to the repository, with slashes
	testFiles
}

// loadPackages returns the packages that the patterns select in dir, which is within the repository in root.
func loadPackages(root, dir string, m mode, patterns []string) ([]*testPackage, error) {
	args := append([]string{"-find", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles"}, patterns...)
	if m == race { // A package whose files all have the constraint !race is no error. Other listings report real ones.
		args = append([]string{"-e"}, args...)
	}
	out, err := goCommand(dir, m, "list", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages in %s: %w", dir, err)
	}

	var pkgs []*testPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var listed struct {
			ImportPath, Dir           string
			TestGoFiles, XTestGoFiles []string
		}
		if err := dec.Decode(&listed); err != nil {
			return nil, fmt.Errorf("list the packages in %s: %w", dir, err)
		}
		files, err := inspect(listed.Dir, slices.Concat(listed.TestGoFiles, listed.XTestGoFiles))
		if err != nil {
			return nil, err
		}
		pkgs = append(pkgs, &testPackage{importPath: listed.ImportPath, absDir: listed.Dir, dir: relative(root, listed.Dir), testFiles: files})
	}
	return pkgs, nil
}

// relative returns the path of a directory below root, with slashes.
func relative(root, dir string) string {
	resolve := func(dir string) string {
		dir, _ = filepath.Abs(dir)
		dir, _ = filepath.EvalSymlinks(dir)
		return dir
	}
	below, _ := filepath.Rel(resolve(root), resolve(dir))
	return filepath.ToSlash(below)
}

// directoriesWith returns the source directories from root down that have a file whose name ends in suffix.
func directoriesWith(root, suffix string) ([]string, error) {
	var dirs []string
	err := filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || file == root:
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules"):
			return filepath.SkipDir
		case strings.HasSuffix(d.Name(), suffix) && !slices.Contains(dirs, filepath.Dir(file)):
			dirs = append(dirs, filepath.Dir(file))
		}
		return nil
	})
	return dirs, err
}
