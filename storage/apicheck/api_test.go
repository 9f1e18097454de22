//go:build !race

// Package apicheck has the tests that pin the exported API of the package storage, with the types in its signatures.
package apicheck

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Release 0.1.0 declared this type in the package changes, where it is now an alias. The files of the tests use its new name.
var _ changes.Span = series.Span{}

// Whatever is exported has to be kept once it is released, so each addition shows up in the diff of a golden file.
func TestGoldenAPI(t *testing.T) {
	testenv.Slow(t)
	golden.Equal(t, "testdata/current.txt", strings.Join(describeAPI(t), "\n")+"\n")
}

// The file has the declarations of all releases. `make golden` does not rewrite it, and only a release adds to it.
func TestReleasedAPIIsKept(t *testing.T) {
	testenv.Slow(t)
	text, err := os.ReadFile("testdata/released.txt")
	require.NoError(t, err)
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.Contains(t, released, "type storage.DB struct")

	current := describeAPI(t)
	for _, declaration := range released {
		if !slices.Contains(current, declaration) {
			t.Errorf("this was released, and has been changed or removed: %s", declaration)
		}
	}
}
