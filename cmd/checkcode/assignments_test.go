//go:build !race

package main

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestHiddenAssignments(t *testing.T) {
	isHidden := map[string]bool{
		`if counted = true; kind != x {}`:                true,
		`if n++; done {}`:                                true,
		`if total += n; n > 0 {}`:                        true,
		`if v := f(); other { g(v) }`:                    true,
		`if _ = f(); other {}`:                           true,
		`if q.size = 0; q.limit > 0 {}`:                  true,
		`if size = 0; q.size > 0 {}`:                     true,
		`if n = 0; name != "" {}`:                        true,
		`if a {} else if seen[key] = true; key == "" {}`: true,
		`switch s.State = "active"; { case s.Ended: }`:   true,
		`switch n = 1; kind { case a: }`:                 true,
		`switch n = 1; v.(type) {}`:                      true,
		`go func() { if n = 1; other {} }()`:             true,

		`if done {}`:                            false,
		`if f(); done {}`:                       false,
		`if err := f(); err != nil {}`:          false,
		`if v, ok := m[key]; ok { g(v) }`:       false,
		`if n++; n > limit {}`:                  false,
		`if q.size++; q.size > q.limit {}`:      false,
		`if q.size++; q.full() {}`:              false,
		`if q = next(); q.inner.size > 0 {}`:    false,
		`if seen[key] = true; len(seen) > 9 {}`: false,
		`if i++; rows[i].name == "" {}`:         false,
		`if v = next(); wrap(v).ok {}`:          false,
		`if *p = next(); p.ok {}`:               false,
		`switch n := f(); { case n > 0: }`:      false,
		`switch n := f(); n { case 1: }`:        false,
		`switch v = f(); x := v.(type) {}`:      false,
	}
	for statement, want := range isHidden {
		t.Run(statement, func(t *testing.T) {
			file, err := parser.ParseFile(token.NewFileSet(), "", "package p\nfunc f() {\n"+statement+"\n}", 0)
			require.NoError(t, err)
			require.Equal(t, want, len(hiddenAssignments(file)) == 1)
		})
	}
}

func TestOnlyNewAssignmentsAreRefused(t *testing.T) {
	testenv.Program(t, "git")
	root := t.TempDir()
	git := func(args ...string) {
		isolated := []string{"GIT_CONFIG_GLOBAL=" + os.DevNull}
		_, err := output(root, isolated, append([]string{"git", "-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
		require.NoError(t, err)
	}

	const old = "package p\n\nfunc f() {\n\tif a = 1; b {\n\t}\n}\n"
	writeFiles(t, root, map[string]string{
		"edited.go":  old,
		"renamed.go": old + "// Only this file has this comment.\n",
		"deleted.go": "package p\n",
	})
	git("init")
	git("add", ".")
	git("commit", "-m", "old code")

	git("mv", "renamed.go", "new name.go")
	git("rm", "deleted.go")
	writeFiles(t, root, map[string]string{
		// The old statement is indented further, and a line of the string looks like the header of a diff.
		"edited.go":    "package p\n\nvar s = `\n++ other.go\n`\n\nfunc f() {\n\t\tif a = 1; b {\n\t\t}\n\tif c = 1; b {\n\t}\n}\n",
		"untracked.go": old,
	})

	findings, err := checkAssignments(root, "HEAD")
	require.NoError(t, err)
	require.Equal(t, []string{
		"edited.go:10: the condition does not use this assignment; give it a line of its own",
		"untracked.go:4: the condition does not use this assignment; give it a line of its own",
	}, findings)

	_, err = checkAssignments(root, "0123456789ab")
	require.ErrorContains(t, err, "git fetch --unshallow")
}

// writeFiles writes files, which are given by their paths relative to root.
func writeFiles(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	}
}
