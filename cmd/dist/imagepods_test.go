package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var imageProgram = flag.String("image.program", "", "the barograph of TestManualInImage, such as an earlier release; default: built from the checkout")

// podTimeout limits each wait for a pod or a command in it.
const podTimeout = 5 * time.Minute

// imageArchive returns the path of a tar archive with the image's file system.
func imageArchive(t *testing.T) string {
	dir := t.TempDir()
	program := *imageProgram
	if program == "" {
		program = filepath.Join(dir, "barograph")
		build := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", program, "./cmd/barograph")
		build.Dir = "../.."
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}

	archive, err := os.Create(filepath.Join(dir, "root.tar"))
	require.NoError(t, err)
	defer archive.Close()
	content := []file{{path: "barograph", mode: 0o755, body: []byte(readFile(t, program))}}
	require.NoError(t, writeTar(archive, imageFiles(content), time.Unix(0, 0)))
	return archive.Name()
}

// containerRuntime returns the start of a command line that runs bubblewrap as the image's user.
func containerRuntime(t *testing.T) []string {
	user, group, _ := strings.Cut(new(release).containerConfig().User, ":")
	args := []string{testenv.Program(t, "bwrap"), "--unshare-user", "--uid", user, "--gid", group, "--unshare-uts", "--die-with-parent"}
	if os.Getuid() == 0 {
		// Otherwise the user would be mapped to root, and own every file.
		args = append([]string{testenv.Program(t, "setpriv"), "--reuid=" + user, "--regid=" + group, "--clear-groups"}, args...)
	}

	trial := slices.Concat(args[1:], []string{"--ro-bind", "/", "/", "--proc", "/proc", "--dev", "/dev", "/bin/true"})
	if out, err := exec.Command(args[0], trial...).CombinedOutput(); err != nil {
		testenv.Missing(t, "this machine does not allow user namespaces: %v: %s", err, out)
	}
	return args
}

// podSet is a StatefulSet whose pods run in the image's file system, in which only their data volume is writable. It needs no
// API server. There is no network namespace, so each pod listens on a loopback address.
type podSet struct {
	t          *testing.T
	runtime    []string
	root       string // the file system
	gossipPort string
	pods       map[string]*imagePod // by name
}

type imagePod struct {
	*process
	url   string
	data  string   // the volume
	enter []string // the command line that runs a program in the container
}

func newPodSet(t *testing.T, runtime []string, archive string) *podSet {
	s := &podSet{t: t, runtime: runtime, root: unpack(t, archive), gossipPort: loopback.Port(loopback.Host()), pods: map[string]*imagePod{}}
	require.NoError(t, os.Chmod(filepath.Dir(s.root), 0o755)) // The image's user must reach the test's directories.
	s.mount("/proc", nil)
	s.mount("/dev", nil)
	return s
}

// mount adds a directory with read-only files to all pods.
func (s *podSet) mount(dir string, files map[string]string) {
	require.NoError(s.t, os.MkdirAll(filepath.Join(s.root, dir), 0o755))
	for name, text := range files {
		require.NoError(s.t, os.WriteFile(filepath.Join(s.root, dir, name), []byte(text), 0o644))
	}
}

// run starts pods with a volume at dataPath, and waits for their startup probes.
func (s *podSet) run(c container, dataPath string, names ...string) {
	var hosts strings.Builder
	ips := map[string]string{}
	for _, name := range names {
		ips[name] = loopback.Host()
		fmt.Fprintln(&hosts, ips[name], name, "barograph-nodes")
	}
	s.mount("/etc", map[string]string{"hosts": hosts.String()})
	s.mount(dataPath, nil)

	for _, name := range names {
		s.pods[name] = s.startPod(c, dataPath, name, ips[name])
	}
	for name, p := range s.pods {
		eventually(s.t, podTimeout, name+" has started", func() bool {
			select {
			case <-p.done:
				s.t.Fatalf("the container of %s has ended", name)
			default:
			}
			return get(p.url+c.StartupProbe.HTTPGet.Path) != ""
		})
	}
}

func (s *podSet) startPod(c container, dataPath, name, ip string) *imagePod {
	web := s.freeAddress(ip)
	p := &imagePod{url: "http://" + web, data: s.t.TempDir()}
	require.NoError(s.t, os.Chmod(p.data, 0o777)) // In Kubernetes, fsGroup makes it writable.

	image := new(release).containerConfig()
	p.enter = slices.Concat(s.runtime, []string{
		"--ro-bind", s.root, "/", "--bind", p.data, dataPath, "--proc", "/proc", "--dev", "/dev",
		"--hostname", name, "--chdir", image.WorkingDir, "--clearenv",
	})
	for _, e := range image.Env {
		key, value, _ := strings.Cut(e, "=")
		p.enter = append(p.enter, "--setenv", key, value)
	}
	for _, e := range c.Env {
		p.enter = append(p.enter, "--setenv", e.Name, e.Value)
	}
	p.enter = append(p.enter, "--setenv", "BAROGRAPH_URL", p.url)

	// Only the addresses differ from those of a real pod.
	replacer := strings.NewReplacer("$(NAMESPACE)", "default", "barograph-nodes", "barograph-nodes:"+s.gossipPort,
		"=:4317", "="+s.freeAddress(ip), "=:9091", "="+s.freeAddress(ip))
	args := slices.Clone(image.Entrypoint)
	for _, arg := range c.Args {
		args = append(args, replacer.Replace(arg))
	}
	args = append(args, "--web.listen-address="+web, "--cluster.rpc-address="+s.freeAddress(ip), "--cluster.gossip-address="+ip+":"+s.gossipPort)
	p.process = start(s.t, p.command(args...))
	return p
}

// freeAddress returns an address of a pod. It avoids the port for gossip, which all pods share.
func (s *podSet) freeAddress(ip string) string {
	for {
		if port := loopback.Port(ip); port != s.gossipPort {
			return ip + ":" + port
		}
	}
}

// command returns a command in the container. Options of bubblewrap may precede the program.
func (p *imagePod) command(args ...string) *exec.Cmd {
	return exec.Command(p.enter[0], slices.Concat(p.enter[1:], args)...)
}

var (
	kubectlExec       = regexp.MustCompile(`kubectl exec (\S+) --`)
	kubectlWaitDelete = regexp.MustCompile(`kubectl wait --for=delete pod/(\S+)`)
)

// follow runs the lines of a recipe that have kubectl exec, and returns their output. It stops a pod as late as Kubernetes
// might, which is when the recipe waits for that.
func (s *podSet) follow(recipe string) string {
	var output strings.Builder
	for line := range strings.Lines(recipe) {
		if match := kubectlWaitDelete.FindStringSubmatch(line); match != nil {
			p := s.pods[match[1]]
			require.NoError(s.t, syscall.Kill(childOf(s.t, p.process), syscall.SIGTERM))
			<-p.done
		}
		if match := kubectlExec.FindStringSubmatch(line); match != nil {
			require.Contains(s.t, s.pods, match[1])
			shell := []string{fmt.Sprint(podTimeout.Seconds()), "sh", "-c", strings.Replace(line, match[0], `"$@"`, 1), "sh"}
			out := command(s.t, "timeout", append(shell, s.pods[match[1]].enter...)...)
			s.t.Logf("$ %s%s", line, out)
			output.WriteString(out)
		}
	}
	return output.String()
}
