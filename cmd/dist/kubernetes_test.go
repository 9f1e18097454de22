//go:build dist

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The API server takes all files of the example, and the controllers make three pods at once. No pod runs: there is no
// machine for one.
func TestKubernetes(t *testing.T) {
	bin := filepath.Join(cache(t, "kubernetes", "bin/kube-apiserver"), "bin")
	dir := t.TempDir()
	program := func(name string, args ...string) *exec.Cmd { return exec.Command(filepath.Join(bin, name), args...) }
	store, peer, api := "http://"+freeAddr(t), "http://"+freeAddr(t), freeAddr(t)
	start(t, program("etcd", "--data-dir="+filepath.Join(dir, "etcd"), "--listen-client-urls="+store, "--advertise-client-urls="+store,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer))

	key, tokens, config := filepath.Join(dir, "key"), filepath.Join(dir, "tokens"), filepath.Join(dir, "config")
	command(t, "openssl", "genrsa", "-out", key, "2048")
	require.NoError(t, os.WriteFile(tokens, []byte("secret,test,test,system:masters\n"), 0o600))
	require.NoError(t, os.WriteFile(config, []byte(`apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://`+api+`", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: secret}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`), 0o600))
	host, port, _ := strings.Cut(api, ":")
	start(t, program("kube-apiserver", "--etcd-servers="+store, "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port,
		"--cert-dir="+filepath.Join(dir, "certificates"), "--service-account-issuer=https://"+api, "--service-account-key-file="+key,
		"--service-account-signing-key-file="+key, "--token-auth-file="+tokens, "--authorization-mode=RBAC", "--service-cluster-ip-range=10.0.0.0/24",
		"--endpoint-reconciler-type=none"))
	kubectl := func(args ...string) (string, error) {
		out, err := program("kubectl", append([]string{"--kubeconfig=" + config}, args...)...).CombinedOutput()
		return string(out), err
	}
	eventually(t, 3*time.Minute, "the API server is ready", func() bool {
		_, err := kubectl("get", "namespace", "default")
		return err == nil
	})
	start(t, program("kube-controller-manager", "--kubeconfig="+config, "--service-account-private-key-file="+key, "--secure-port=0",
		"--leader-elect=false", "--controllers=*"))
	eventually(t, time.Minute, "there is a service account for pods", func() bool {
		_, err := kubectl("get", "serviceaccount", "default")
		return err == nil
	})
	// Pods must keep to the strictest of Kubernetes' standards for them.
	out, err := kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
	require.NoError(t, err, out)
	out, err = kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", "../../docs/examples/kubernetes/")
	require.NoError(t, err, out)

	// The pods may do what discovery needs, and no more.
	can := func(verb, resource string) bool {
		_, err := kubectl("auth", "can-i", verb, resource, "--all-namespaces", "--as=system:serviceaccount:default:barograph")
		return err == nil
	}
	for _, resource := range []string{"endpoints", "endpointslices", "ingresses", "jobs", "namespaces", "nodes", "pods", "replicasets", "services"} {
		require.True(t, can("list", resource) && can("watch", resource), resource)
	}
	require.False(t, can("get", "secrets"))
	require.False(t, can("delete", "pods"))

	// Without a machine no pod is ever ready, so one by one there would be a single one.
	eventually(t, time.Minute, "three pods are there at once", func() bool {
		out, err = kubectl("get", "pods", "-l", "app.kubernetes.io/name=barograph", "-o", "json")
		var pods struct {
			Items []struct {
				Metadata struct{ Name string }
				Status   struct{ Phase string }
			}
		}
		if err != nil || json.Unmarshal([]byte(out), &pods) != nil || len(pods.Items) != 3 {
			return false
		}
		for _, p := range pods.Items {
			require.Equal(t, "Pending", p.Status.Phase)
		}
		return true
	})
	out, err = kubectl("get", "statefulsets,services,poddisruptionbudgets,persistentvolumeclaims,pods")
	require.NoError(t, err, out)
	t.Log("\n" + out)
}
