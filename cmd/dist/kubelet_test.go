//go:build dist

package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// kubelet runs the pods of a Prometheus object. Each container has its own file system, with the pod's volumes at their real paths,
// and with nothing else but its program and a hosts file. There is no network namespace, so each pod listens on a loopback address.
type kubelet struct {
	*kubernetes
	selector string
	programs map[string]string   // by the image or command that stands for them
	pods     map[string]*sandbox // by name
	changed  map[string]bool     // the arguments that had to be changed
}

type sandbox struct {
	pod
	ip, dir, token string
	files          map[string]map[string]string // by volume
	running        map[string]*process          // by container
	started, ready bool
}

func newKubelet(k *kubernetes, selector string, programs map[string]string) *kubelet {
	return &kubelet{kubernetes: k, selector: selector, programs: programs, pods: map[string]*sandbox{}, changed: map[string]bool{}}
}

// await runs the pods until a condition holds.
func (k *kubelet) await(within time.Duration, what string, condition func() bool) {
	k.t.Helper()
	began := time.Now()
	eventually(k.t, within, what, func() bool {
		k.sync()
		return condition()
	})
	k.t.Logf("after %s, %s", time.Since(began).Round(time.Second), what)
}

// sync stops the pods that were deleted, starts new ones, and updates the volumes and the status of all.
func (k *kubelet) sync() {
	var list struct{ Items []pod }
	require.NoError(k.t, k.call(http.MethodGet, inDefault+"pods?labelSelector="+k.selector, nil, &list))
	for name, s := range k.pods {
		if !slices.ContainsFunc(list.Items, func(p pod) bool { return p.Metadata.UID == s.Metadata.UID }) {
			for _, p := range s.running {
				require.NoError(k.t, syscall.Kill(childOf(k.t, p), syscall.SIGTERM))
				<-p.done
			}
			delete(k.pods, name)
		}
	}
	for _, p := range list.Items {
		if k.pods[p.Metadata.Name] == nil {
			k.run(p)
		}
		if s := k.pods[p.Metadata.Name]; len(s.running) > 0 {
			k.writeVolumes(s)
			k.probe(s)
		}
	}
}

// run starts a pod. One with an unknown image only counts as ready.
func (k *kubelet) run(p pod) {
	s := &sandbox{pod: p, ip: loopback.Host(), dir: k.t.TempDir(), files: map[string]map[string]string{}, running: map[string]*process{}}
	k.pods[p.Metadata.Name] = s
	ours := k.programs[p.Spec.Containers[0].Image] != ""
	require.NoError(k.t, k.setRunning(p.Metadata.Name, s.ip, !ours))
	var hosts strings.Builder
	for _, s := range k.pods {
		fmt.Fprintln(&hosts, s.ip, "barograph-nodes")
	}
	write(k.t, k.path("hosts"), hosts.String())
	if !ours {
		return
	}
	var token struct{ Status struct{ Token string } }
	require.NoError(k.t, k.call(http.MethodPost, inDefault+"serviceaccounts/"+p.Spec.ServiceAccountName+"/token", object{"spec": object{}}, &token))
	s.token = token.Status.Token
	k.writeVolumes(s)
	for _, c := range p.Spec.InitContainers {
		out, err := k.command(s, c, k.arguments(s, c)...).CombinedOutput()
		require.NoError(k.t, err, "%s", out)
	}
	for _, c := range p.Spec.Containers {
		s.running[c.Name] = start(k.t, k.command(s, c, k.arguments(s, c)...))
	}
}

// arguments returns those of a container, with the pod's address in the place of wildcards and of localhost.
func (k *kubelet) arguments(s *sandbox, c container) (args []string) {
	for _, arg := range append(slices.Clone(c.Command[min(1, len(c.Command)):]), c.Args...) {
		own := strings.NewReplacer("address=:", "address=POD_IP:", "//localhost:", "//POD_IP:").Replace(arg)
		if own != arg {
			k.changed[fmt.Sprintf("%s: %s instead of %s", c.Name, own, arg)] = true
		}
		args = append(args, own)
	}
	if c.Command == nil {
		for _, arg := range []string{"--web.listen-address=POD_IP:9090", "--cluster.rpc-address=POD_IP:11014", "--cluster.gossip-address=POD_IP:11015"} {
			args, k.changed[c.Name+": added "+arg] = append(args, arg), true
		}
	}
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "POD_IP", s.ip)
	}
	return args
}

// command returns the command that runs the program of a container with some arguments, as kubectl exec does too.
func (k *kubelet) command(s *sandbox, c container, args ...string) *exec.Cmd {
	program := k.programs[c.Image]
	if len(c.Command) > 0 {
		program = k.programs[c.Command[0]]
	}
	host, port, _ := strings.Cut(k.address, ":")
	options := []string{
		"--die-with-parent", "--unshare-uts", "--hostname", s.Metadata.Name, "--proc", "/proc", "--dev", "/dev", "--chdir", "/",
		"--ro-bind", program, "/program", "--ro-bind", k.path("hosts"), "/etc/hosts",
		"--clearenv", "--setenv", "KUBERNETES_SERVICE_HOST", host, "--setenv", "KUBERNETES_SERVICE_PORT", port,
	}
	fields := map[string]string{"metadata.name": s.Metadata.Name, "metadata.namespace": s.Metadata.Namespace}
	var variables []string
	for _, e := range c.Env {
		value := cmp.Or(e.Value, fields[e.ValueFrom.FieldRef.FieldPath])
		if strings.Contains(value, "//localhost:") {
			value, k.changed[c.Name+": POD_IP instead of localhost in "+e.Name] = strings.Replace(value, "localhost", s.ip, 1), true
		}
		options, variables = append(options, "--setenv", e.Name, value), append(variables, "$("+e.Name+")", value)
	}
	for _, m := range slices.SortedFunc(slices.Values(c.VolumeMounts), func(a, b volumeMount) int { return cmp.Compare(a.MountPath, b.MountPath) }) {
		v := s.Spec.Volumes[slices.IndexFunc(s.Spec.Volumes, func(v volume) bool { return v.Name == m.Name })]
		source := filepath.Join(k.directory(s, v), m.SubPath)
		if _, err := os.Stat(source); err != nil {
			require.NoError(k.t, os.MkdirAll(source, 0o755))
		}
		options = append(options, map[bool]string{true: "--ro-bind", false: "--bind"}[m.ReadOnly], source, m.MountPath)
	}
	options = append(options, "--remount-ro", "/", "/program")
	for _, arg := range args {
		options = append(options, strings.NewReplacer(variables...).Replace(arg))
	}
	return exec.Command(testenv.Program(k.t, "bwrap"), options...)
}

func (k *kubelet) directory(s *sandbox, v volume) string {
	if v.PersistentVolumeClaim != nil {
		return k.path(v.PersistentVolumeClaim.ClaimName)
	}
	return filepath.Join(s.dir, v.Name)
}

// writeVolumes updates the volumes of ConfigMaps and Secrets as Kubernetes does: the files are links into ..data, which is swapped.
func (k *kubelet) writeVolumes(s *sandbox) {
	for _, v := range s.Spec.Volumes {
		if v.EmptyDir != nil || v.PersistentVolumeClaim != nil {
			continue
		}
		files := map[string]string{}
		for _, source := range append(v.Projected.Sources, v.volumeSource) {
			maps.Copy(files, k.read(s, source))
		}
		before, dir := s.files[v.Name], k.directory(s, v)
		if before != nil && maps.Equal(before, files) {
			continue
		}
		version := fmt.Sprint("..", time.Now().UnixNano())
		require.NoError(k.t, os.MkdirAll(filepath.Join(dir, version), 0o755))
		for name, text := range files {
			write(k.t, filepath.Join(dir, version, name), text)
		}
		require.NoError(k.t, os.Symlink(version, filepath.Join(dir, "..data_tmp")))
		require.NoError(k.t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
		for name := range files {
			if _, had := before[name]; !had {
				require.NoError(k.t, os.Symlink("..data/"+name, filepath.Join(dir, name)))
			}
		}
		for name := range before {
			if _, has := files[name]; !has {
				require.NoError(k.t, os.Remove(filepath.Join(dir, name)))
			}
		}
		s.files[v.Name] = files
	}
}

// read returns the files of a source. An object that is missing has none.
func (k *kubelet) read(s *sandbox, source volumeSource) map[string]string {
	var err error
	var plain struct{ Data map[string]string }
	var secret struct{ Data map[string][]byte }
	switch {
	case source.ServiceAccountToken != nil:
		return map[string]string{source.ServiceAccountToken.Path: s.token}
	case source.ConfigMap != nil:
		err = k.call(http.MethodGet, inDefault+"configmaps/"+source.ConfigMap.Name, nil, &plain)
	case source.Secret != nil:
		err = k.call(http.MethodGet, inDefault+"secrets/"+cmp.Or(source.Secret.Name, source.Secret.SecretName), nil, &secret)
		plain.Data = map[string]string{}
		for name, text := range secret.Data {
			plain.Data[name] = string(text)
		}
	}
	if !errors.Is(err, os.ErrNotExist) {
		require.NoError(k.t, err)
	}
	return plain.Data
}

// probe runs the probes of the main container. No container may end by itself.
func (k *kubelet) probe(s *sandbox) {
	for name, p := range s.running {
		select {
		case <-p.done:
			k.t.Fatalf("the container %s of %s has ended", name, s.Metadata.Name)
		default:
		}
	}
	c := s.Spec.Containers[0]
	passes := func(path, port string) bool {
		number := c.Ports[slices.IndexFunc(c.Ports, func(p containerPort) bool { return p.Name == port })].ContainerPort
		return get(fmt.Sprintf("http://%s:%d%s", s.ip, number, path)) != ""
	}
	if s.started = s.started || passes(c.StartupProbe.HTTPGet.Path, c.StartupProbe.HTTPGet.Port); !s.started {
		return
	}
	require.True(k.t, passes(c.LivenessProbe.HTTPGet.Path, c.LivenessProbe.HTTPGet.Port), "the liveness probe of %s", s.Metadata.Name)
	if ready := passes(c.ReadinessProbe.HTTPGet.Path, c.ReadinessProbe.HTTPGet.Port); ready != s.ready {
		s.ready = ready
		require.NoError(k.t, k.setRunning(s.Metadata.Name, s.ip, ready))
	}
}
