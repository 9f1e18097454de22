package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/stretchr/testify/require"
)

// Compose takes the example. Its image is that of the release, the files that it mounts are there, and only this
// machine can reach it.
func TestCompose(t *testing.T) {
	options, err := cli.NewProjectOptions([]string{"../../docs/examples/compose.yml"}, cli.WithResolvedPaths(true))
	require.NoError(t, err)
	project, err := options.LoadProject(t.Context())
	require.NoError(t, err)
	require.Len(t, project.Services, 5)
	version, err := os.ReadFile("../../VERSION")
	require.NoError(t, err)
	for name, s := range project.Services {
		for _, v := range s.Volumes {
			if v.Type == "bind" {
				require.FileExists(t, existing(v.Source), name)
			}
		}
		for _, c := range s.Configs {
			require.False(t, s.ReadOnly, "%s: Compose can't write %s into a read-only container", name, c.Source)
		}
		for _, port := range s.Ports {
			require.Equal(t, "127.0.0.1", port.HostIP, name)
		}
		if strings.HasPrefix(s.Image, "barograph") {
			// Without these the node would refuse Grafana and the published port, or not start.
			require.Equal(t, new("true"), s.Environment["BAROGRAPH_OPEN_ACCESS"], name)
			require.Equal(t, new("true"), s.Environment["BAROGRAPH_TRUSTED_NETWORK"], name)
			require.Equal(t, "barograph:"+strings.TrimSpace(string(version)), s.Image)
		}
	}
	statefulSet, err := os.ReadFile("../../docs/examples/kubernetes/statefulset.yaml")
	require.NoError(t, err)
	require.Contains(t, string(statefulSet), "/barograph:"+strings.TrimSpace(string(version))+"\n")
}

// existing returns the path of a file, and of a file in a folder.
func existing(path string) string {
	if files, _ := filepath.Glob(filepath.Join(path, "*.yml")); len(files) > 0 {
		return files[0]
	}
	return path
}
