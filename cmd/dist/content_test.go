package main

import (
	"path"
	"regexp"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestPackagesHaveTheManual(t *testing.T) {
	files, err := (&release{root: "../.."}).manualFiles()
	require.NoError(t, err)

	var installed []string
	for _, f := range files {
		path, err := place(f.path)
		require.NoError(t, err)
		installed = append(installed, path)
	}
	require.Subset(t, installed, []string{
		"/usr/share/doc/barograph/CHANGELOG.md", "/usr/share/doc/barograph/docs/reference/errors.md", "/usr/share/doc/barograph/docs/pictures/upgrade.svg",
		"/usr/share/barograph/examples/barograph.alerts.yml", "/usr/share/barograph/grafana/datasource.yml",
	})
}

func TestPackedManualHasNoDeadLinks(t *testing.T) {
	files, err := (&release{root: "../.."}).manualFiles()
	require.NoError(t, err)
	packed := fstest.MapFS{}
	for _, f := range files {
		packed[f.path] = &fstest.MapFile{Data: f.body}
	}
	require.Contains(t, string(packed["README.md"].Data), "](docs/reference/benchmarks.md)")

	target := regexp.MustCompile(`\]\(([^:#)\s]+)[#)]`)
	for _, f := range files {
		if path.Ext(f.path) != ".md" {
			continue
		}
		for _, link := range target.FindAllSubmatch(f.body, -1) {
			_, err := packed.Stat(path.Join(path.Dir(f.path), string(link[1])))
			require.NoError(t, err, f.path)
		}
	}
}
