package main

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The list of the web page's licences has the versions that the page is built with.
func TestPageLicences(t *testing.T) {
	text, err := os.ReadFile("../barograph/web/page/package-lock.json")
	require.NoError(t, err)
	var lock struct {
		Packages map[string]struct{ Version string }
	}
	require.NoError(t, json.Unmarshal(text, &lock))
	parts := pageParts(string(ownFile("page-licences.md")))
	require.Greater(t, len(parts), 10)
	listed := map[string]string{}
	for _, p := range parts {
		listed[p.name] = p.version
		require.Equal(t, lock.Packages["node_modules/"+p.name].Version, p.version, "%s: run make dist-licences", p.name)
		require.NotEmpty(t, p.texts[0])
	}
	manifest, err := os.ReadFile("../barograph/web/page/package.json")
	require.NoError(t, err)
	var page struct{ Dependencies map[string]string }
	require.NoError(t, json.Unmarshal(manifest, &page))
	for name := range page.Dependencies {
		require.Contains(t, listed, name, "run make dist-licences")
	}
}

// Everything that the programs contain has a licence that is known by name.
func TestLicences(t *testing.T) {
	testenv.Slow(t)
	r, err := newRelease(t.Context(), "../..", "")
	require.NoError(t, err)
	r.tags = "all_sd"
	parts, err := r.parts(t.Context(), []string{"linux/amd64", "linux/arm64", "darwin/arm64"})
	require.NoError(t, err)
	require.Greater(t, len(parts), 200)
	var unknown []string
	for _, p := range parts {
		if len(p.licenses) == 0 {
			unknown = append(unknown, p.name)
		}
	}
	require.Empty(t, unknown)
}
