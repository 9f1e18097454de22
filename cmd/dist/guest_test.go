//go:build dist

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// guestTimeout limits each wait for the guest. Its clock stands still while the emulator has no CPU.
const guestTimeout = 30 * time.Minute

// guest is a Kubernetes cluster whose one machine is emulated. The script pods/guest runs its parts.
type guest struct {
	t   *testing.T
	env []string
	// url leads to the node port of pods/objects.yaml.
	url string
}

// startGuest boots a guest that has these container images, and enough volumes for the given number of claims.
func startGuest(t *testing.T, volumes int, images ...string) *guest {
	tools, work, web := cache(t, "pods", "root"), t.TempDir(), loopback.Port("127.0.0.1")
	g := &guest{t: t, url: "http://127.0.0.1:" + web, env: append(os.Environ(),
		"TOOLS="+tools, "WORK="+work, "WEB_PORT="+web, "KUBECONFIG="+filepath.Join(work, "kubeconfig"),
		"PATH="+filepath.Join(tools, "kubernetes/bin")+":"+os.Getenv("PATH"),
	)}
	for _, name := range []string{"SSH_PORT", "API_PORT", "KUBELET_PORT", "ETCD_PORT", "ETCD_PEER_PORT"} {
		g.env = append(g.env, name+"="+loopback.Port("127.0.0.1"))
	}

	g.run("cmd/dist/pods/guest build " + strings.Join(images, " "))
	start(t, g.command("exec cmd/dist/pods/guest boot"))
	start(t, g.command("exec cmd/dist/pods/guest run etcd"))
	start(t, g.command("exec cmd/dist/pods/guest run kube-apiserver"))
	g.await("kubectl get --raw /readyz")
	start(t, g.command("exec cmd/dist/pods/guest run kube-controller-manager"))
	start(t, g.command("exec cmd/dist/pods/guest run kube-scheduler"))
	t.Cleanup(g.describeIfFailed)

	g.await("kubectl wait --for=condition=Ready node/localhost")
	g.await("cmd/dist/pods/guest ssh test -f /run/imported")
	g.await("kubectl get serviceaccount default")

	// The controller that would remove this taint is off, since it would evict the pods whenever the guest's clock falls behind.
	g.run(`kubectl patch node localhost --patch '{"spec": {"taints": null}}'`)
	g.run(fmt.Sprintf("cmd/dist/pods/guest volumes $(seq -f v%%g %d) | kubectl create -f -", volumes))
	g.run("kubectl create -f cmd/dist/pods/objects.yaml")
	return g
}

// command returns a shell command in the root of the checkout.
func (g *guest) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = "../..", g.env
	return cmd
}

// try runs a script, and returns its output.
func (g *guest) try(script string) (string, error) {
	limited := g.command(fmt.Sprintf(`exec timeout %g bash -e -o pipefail -c "$SCRIPT"`, guestTimeout.Seconds()))
	limited.Env = append(limited.Env, "SCRIPT="+script)
	out, err := limited.CombinedOutput()
	return string(out), err
}

// run runs a script that must succeed.
func (g *guest) run(script string) string {
	g.t.Helper()
	out, err := g.try(script)
	g.t.Logf("%s $ %s\n%s", time.Now().Format(time.TimeOnly), script, out)
	require.NoError(g.t, err, script)
	return out
}

// await repeats a script until it succeeds.
func (g *guest) await(script string) {
	g.t.Helper()
	eventually(g.t, guestTimeout, script, func() bool {
		_, err := g.try(script)
		return err == nil
	})
}

func (g *guest) describeIfFailed() {
	if g.t.Failed() {
		out, _ := g.try("kubectl get pods,pvc; kubectl get events | tail -n 30; kubectl logs --tail=30 --prefix -l app.kubernetes.io/name=barograph")
		g.t.Log(out)
	}
}
