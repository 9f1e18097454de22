package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// changedLines returns the files that differ from a commit, including uncommitted and new ones, with their numbers of added and
// deleted lines.
func changedLines(root, commit string) (map[string]int, error) {
	changed, err := gitFiles(root, "diff", "--numstat", "--no-renames", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := gitFiles(root, "ls-files", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}

	lines := map[string]int{}
	for _, stat := range changed {
		fields := strings.SplitN(stat, "\t", 3)
		added, _ := strconv.Atoi(fields[0]) // A binary file has dashes, and no lines.
		deleted, _ := strconv.Atoi(fields[1])
		lines[fields[2]] = added + deleted
	}
	for _, file := range untracked {
		if strings.HasSuffix(file, "/") { // Another checkout.
			continue
		}
		content, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			return nil, err
		}
		lines[file] = bytes.Count(content, []byte("\n"))
	}
	return lines, nil
}

// changedPackages returns the directories of the packages that differ from a commit.
func changedPackages(root, commit string) ([]string, error) {
	lines, err := changedLines(root, commit)
	if err != nil {
		return nil, err
	}
	tested, err := testedDirs(root)
	if err != nil {
		return nil, err
	}
	if _, changed := lines["go.mod"]; changed { // A new version of a library may affect any package.
		return tested, nil
	}

	dirs := map[string]bool{}
	for file := range lines {
		if dir := packageOf(file, tested); dir != "" {
			dirs[dir] = true
		}
	}
	return slices.Sorted(maps.Keys(dirs)), nil
}

// testedDirs returns the directories with tests, relative to root.
func testedDirs(root string) ([]string, error) {
	dirs, err := directoriesWith(root, "_test.go")
	for i, dir := range dirs {
		dirs[i] = relative(root, dir)
	}
	return dirs, err
}

// packageOf returns the nearest of the tested directories above a file, or "". So test data and helper packages belong to one too.
func packageOf(file string, tested []string) string {
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if slices.Contains(tested, dir) {
			return dir
		}
	}
	return ""
}

// gitFiles returns the entries that a Git command lists.
func gitFiles(root, verb string, args ...string) ([]string, error) {
	out, err := git(root, append([]string{verb, "-z"}, args...)...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

func git(root string, args ...string) (string, error) {
	cmd := exec.Command("git", append([]string{"-C", root}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
