//go:build dist

package main

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The API server accepts the chart with the fewest and the most values, and the controllers create all pods at once.
func TestChart(t *testing.T) {
	k := startKubernetes(t)
	k.startControllers()
	// Pods must keep to the strictest of Kubernetes' standards for them.
	k.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
	for release, values := range map[string]string{
		"barograph": "--set=image.repository=example.org/barograph,kubernetesJobs.enabled=true",
		"full":      "--values=testdata/full-values.yaml",
	} {
		command(t, filepath.Join(k.bin, "helm"), "lint", "--strict", "chart", namedSecrets, values)
		k.apply(command(t, filepath.Join(k.bin, "helm"), "template", release, "chart", namedSecrets, values, "--no-hooks"), "--warnings-as-errors")
	}
	for _, wrong := range []string{"replicas=1", "replica=3", "clusterTLS.secretName=a", "clusterTLS.serverName=a", "image.repository="} {
		require.Error(t, k.program("helm", "template", "chart", namedSecrets, "--set=image.repository=a", "--set="+wrong).Run(), wrong)
	}

	require.Contains(t, k.kubectl("get", "statefulset", "full-barograph", "--output=json"), "--cluster.tls-server-name=nodes.example.org")

	// The pods may do what discovery needs, and no more.
	can := func(verb, resource string) bool {
		return k.program("kubectl", "auth", "can-i", verb, resource, "--all-namespaces", "--as=system:serviceaccount:default:barograph").Run() == nil
	}
	for _, resource := range []string{"endpoints", "endpointslices", "ingresses", "jobs", "namespaces", "nodes", "pods", "replicasets", "services"} {
		require.True(t, can("list", resource) && can("watch", resource), resource)
	}
	require.False(t, can("get", "secrets"))
	require.False(t, can("delete", "pods"))
	require.Error(t, k.program("kubectl", "auth", "can-i", "list", "pods", "--as=system:serviceaccount:default:full-barograph").Run(), "it has no jobs")

	// Without a machine no pod is ever ready, so one by one there would be a single one of each release.
	eventually(t, time.Minute, "all pods are there at once", func() bool {
		var pods struct{ Items []pod }
		return k.call(http.MethodGet, inDefault+"pods", nil, &pods) == nil && len(pods.Items) == 3+6
	})

	var files struct{ Data map[string]string }
	require.NoError(t, k.call(http.MethodGet, inDefault+"configmaps/full-barograph", nil, &files))
	dir := t.TempDir()
	for name, text := range files.Data {
		write(t, filepath.Join(dir, name), text)
	}
	require.Contains(t, command(t, "env", "CGO_ENABLED=0", "go", "-C", "../..", "run", "-trimpath", "./cmd/barograph", // As other tests have compiled it.
		"check", "config", filepath.Join(dir, "barograph.yml")), "is valid")

	// The hook keeps to the same standard.
	k.apply(command(t, filepath.Join(k.bin, "helm"), "template", "full", "chart", "--values=testdata/full-values.yaml",
		"--show-only=templates/check.yaml"), "--warnings-as-errors")
	eventually(t, time.Minute, "the hook has its pod", func() bool {
		return k.kubectl("get", "pods", "--output=name", "--selector=job-name=full-barograph-check") != ""
	})
}
