package kinds

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/discovery"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// source returns the folder of Prometheus' source code.
func source(t *testing.T) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/prometheus/prometheus").Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// Each kind of service discovery in Prometheus is in every build, or has a tag that adds it.
func TestEveryKindHasATag(t *testing.T) {
	name := regexp.MustCompile(`Name\(\) string \{\s*return "(\w+)"`)
	dir := source(t)
	plugins, err := filepath.Glob(filepath.Join(dir, "plugins", "plugin_*.go"))
	require.NoError(t, err)
	require.Greater(t, len(plugins), 20)
	for _, plugin := range plugins {
		pkg := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(plugin), "plugin_"), ".go")
		if pkg == "consul" || pkg == "dns" {
			continue
		}
		files, err := filepath.Glob(filepath.Join(dir, "discovery", pkg, "*.go"))
		require.NoError(t, err)
		var kinds []string
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, m := range name.FindAllStringSubmatch(string(text), -1) {
				if !strings.HasSuffix(file, "_test.go") && !slices.Contains(kinds, m[1]) {
					kinds = append(kinds, m[1])
				}
			}
		}
		slices.Sort(kinds)
		require.Equal(t, optional[pkg], kinds, pkg)
		text, err := os.ReadFile(pkg + ".go")
		require.NoError(t, err)
		require.Contains(t, string(text), "//go:build all_sd || enable_"+pkg+"_sd\n")
		require.Contains(t, string(text), `"github.com/prometheus/prometheus/discovery/`+pkg+`"`)
	}
}

func TestStrip(t *testing.T) {
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte("job_name: a\nkubernetes_sd_configs: []\nec2_sd_configs: []\nconsul_sd_configs: []\nx_sd_configs: []\n"), &doc))
	var errs []error
	for _, m := range Strip(doc.Content[0]) {
		errs = append(errs, m.Err())
	}
	require.Len(t, doc.Content[0].Content, 2*(5-len(errs)))
	err := fmt.Sprint(errs)
	for kind, want := range map[string]string{
		"kubernetes": "2: kubernetes_sd_configs is not in this build of Barograph; build it with -tags enable_kubernetes_sd, or with -tags all_sd for all kinds of discovery",
		"ec2":        "3: ec2_sd_configs is not in this build of Barograph; build it with -tags enable_aws_sd, or with -tags all_sd for all kinds of discovery",
	} {
		if slices.Contains(discovery.RegisteredConfigNames(), kind) {
			require.NotContains(t, err, want)
		} else {
			require.Contains(t, err, want)
		}
	}
	for _, kind := range []string{"static", "file", "http", "dns", "consul"} {
		require.Contains(t, discovery.RegisteredConfigNames(), kind)
	}
}
