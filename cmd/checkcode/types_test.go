//go:build !race

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestTypesUnderEachSetOfTags(t *testing.T) {
	testenv.Slow(t)
	root := t.TempDir()
	writeFiles(t, root, map[string]string{
		"go.mod": "module example.com/m\n\ngo 1.26\n",

		// An external test uses what an internal one exports, and a package that imports the one under test. That is valid.
		"valid/valid.go":       "package valid\n\ntype T struct{}\n",
		"valid/export_test.go": "package valid\n\nfunc Use(T) {}\n",
		"valid/valid_test.go":  "package valid_test\n\nimport (\n\"example.com/m/user\"\n\"example.com/m/valid\"\n)\n\nfunc f() { valid.Use(user.V) }\n",
		"user/user.go":         "package user\n\nimport \"example.com/m/valid\"\n\nvar V valid.T\n",

		"faulty/norace_test.go":  "//go:build !race\n\npackage faulty\n\nfunc withoutRace() {}\n",
		"faulty/long_test.go":    "//go:build !short\n\npackage faulty\n\nfunc onlyLong() {}\n",
		"faulty/faulty_test.go":  "package faulty\n\nfunc f() {\n\twithoutRace()\n\tonlyLong()\n}\n",
		"faulty/unknown_test.go": "//go:build nightly\n\npackage faulty\n",

		"nested/go.mod":       "module example.com/nested\n\ngo 1.26\n",
		"nested/nested.go":    "package nested\n",
		"nested/dist_test.go": "//go:build dist\n\npackage nested\n\nfunc f() { missing() }\n",
	})

	findings, err := checkTypes(root)
	require.NoError(t, err)
	require.Equal(t, []string{
		"faulty/faulty_test.go:5:2: undefined: onlyLong (with the build tags short)",
		"faulty/faulty_test.go:4:2: undefined: withoutRace (with the build tags invariants,pebblegozstd,race)",
		"nested/dist_test.go:5:12: undefined: missing (with the build tags dist)",
		"faulty/unknown_test.go: no set of build tags includes this file",
	}, findings)
}
