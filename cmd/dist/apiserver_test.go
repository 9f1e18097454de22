//go:build dist

package main

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// kubernetes is a real API server with its etcd. It has no machines, so no pod runs unless a test plays the kubelet.
type kubernetes struct {
	t        *testing.T
	bin, dir string
	address  string
	config   string // the kubeconfig file of an administrator
	client   *http.Client
}

const adminToken = "secret"

// kubernetesTools returns the directory with the programs of Kubernetes, and Helm.
func kubernetesTools(t *testing.T) string {
	t.Helper()
	return filepath.Join(cache(t, "kubernetes", "bin/helm"), "bin")
}

func startKubernetes(t *testing.T) *kubernetes {
	k := &kubernetes{t: t, bin: kubernetesTools(t), dir: t.TempDir(), address: loopback.At("127.0.0.1")}
	k.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}}
	store, peer := "http://"+loopback.Address(), "http://"+loopback.Address()
	start(t, k.program("etcd", "--data-dir="+k.path("etcd"), "--listen-client-urls="+store, "--advertise-client-urls="+store,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer))

	k.config = k.path("config")
	command(t, "openssl", "genrsa", "-out", k.path("key"), "2048")
	write(t, k.path("tokens"), adminToken+",test,test,system:masters\n")
	write(t, k.config, `apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://`+k.address+`", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: `+adminToken+`}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`)
	host, port, _ := strings.Cut(k.address, ":")
	start(t, k.program("kube-apiserver", "--etcd-servers="+store, "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port,
		"--cert-dir="+k.path("certificates"), "--service-account-issuer=https://"+k.address, "--service-account-key-file="+k.path("key"),
		"--service-account-signing-key-file="+k.path("key"), "--token-auth-file="+k.path("tokens"), "--authorization-mode=RBAC",
		"--service-cluster-ip-range=10.0.0.0/24", "--endpoint-reconciler-type=none"))
	eventually(t, 3*time.Minute, "the API server is ready", func() bool { return k.call(http.MethodGet, "/api/v1/namespaces/default", nil, nil) == nil })
	return k
}

// startControllers starts the controllers, which create the pods of a StatefulSet, for example.
func (k *kubernetes) startControllers() {
	start(k.t, k.program("kube-controller-manager", "--kubeconfig="+k.config, "--service-account-private-key-file="+k.path("key"),
		"--root-ca-file="+k.path("certificates/apiserver.crt"), "--secure-port=0", "--leader-elect=false", "--controllers=*"))
	eventually(k.t, time.Minute, "there is a service account for pods", func() bool {
		return k.call(http.MethodGet, inDefault+"serviceaccounts/default", nil, nil) == nil
	})
}

func (k *kubernetes) path(name string) string { return filepath.Join(k.dir, name) }

func (k *kubernetes) program(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(k.bin, name), args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+k.config)
	return cmd
}

// kubectl runs a command that must succeed.
func (k *kubernetes) kubectl(args ...string) string {
	k.t.Helper()
	return command(k.t, filepath.Join(k.bin, "kubectl"), append([]string{"--kubeconfig=" + k.config}, args...)...)
}

// shell runs commands of the manual, which must succeed.
func (k *kubernetes) shell(script string) string {
	k.t.Helper()
	return command(k.t, "env", "KUBECONFIG="+k.config, "PATH="+k.bin+":"+os.Getenv("PATH"), "bash", "-ec", script)
}

// apply creates or changes the objects of a manifest.
func (k *kubernetes) apply(manifest string, flags ...string) {
	k.t.Helper()
	write(k.t, k.path("manifest.yaml"), manifest)
	k.kubectl(append([]string{"apply", "--validate=strict", "-f", k.path("manifest.yaml")}, flags...)...)
}

// inDefault is the path of the core objects in the default namespace.
const inDefault = "/api/v1/namespaces/default/"

// call sends a request as JSON, and decodes the response into result, unless that is nil. A PATCH merges.
func (k *kubernetes) call(method, path string, body, result any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequest(method, "https://"+k.address+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := k.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch text, err = io.ReadAll(resp.Body); {
	case resp.StatusCode == http.StatusNotFound:
		return os.ErrNotExist
	case resp.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s", method, path, text)
	case err != nil, result == nil:
		return err
	}
	return json.Unmarshal(text, result)
}

// setRunning reports the status of a pod, as its kubelet would.
func (k *kubernetes) setRunning(name, ip string, ready bool) error {
	condition := object{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[ready]}
	status := object{"phase": "Running", "podIP": ip, "podIPs": []object{{"ip": ip}}, "conditions": []object{condition}}
	return k.call(http.MethodPatch, inDefault+"pods/"+name+"/status", object{"status": status}, nil)
}

// addPod creates a running pod, whose port "metrics" is a port of this machine.
func (k *kubernetes) addPod(name, app string, port int) error {
	container := object{"name": "main", "image": "example.org/" + app, "ports": []object{{"name": "metrics", "containerPort": port}}}
	pod := object{
		"metadata": object{"name": name, "labels": object{"app": app, "pod-template-hash": "5d59d67564", "team": "shop"}},
		"spec":     object{"containers": []object{container}},
	}
	if err := k.call(http.MethodPost, inDefault+"pods", pod, nil); err != nil {
		return err
	}
	return k.setRunning(name, "127.0.0.1", true)
}
