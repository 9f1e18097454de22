package main

import (
	"testing"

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
		"/usr/share/doc/barograph/CHANGELOG.md", "/usr/share/doc/barograph/docs/errors.md", "/usr/share/doc/barograph/docs/pictures/upgrade.svg",
		"/usr/share/barograph/examples/barograph.alerts.yml", "/usr/share/barograph/grafana/datasource.yml",
	})
}
