//go:build dist

package main

import (
	"archive/tar"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// readImage returns the image of an archive.
func readImage(t *testing.T, archive string) v1.Image {
	t.Helper()
	index, err := layout.ImageIndexFromPath(unpack(t, archive))
	require.NoError(t, err)
	manifest, err := index.IndexManifest()
	require.NoError(t, err)
	require.Len(t, manifest.Manifests, 1)
	image, err := index.Image(manifest.Manifests[0].Digest)
	require.NoError(t, err)
	return image
}

// A registry takes the image, and gives it back. Engines that know no OCI layout find the same one.
func TestRegistryTakesImage(t *testing.T) {
	archive := built(t, "*.image-amd64.tar")
	image := readImage(t, archive)
	require.NoError(t, validate.Image(image))
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	ref, err := name.ParseReference(strings.TrimPrefix(server.URL, "http://") + "/barograph:test")
	require.NoError(t, err)
	require.NoError(t, remote.Write(ref, image))
	back, err := remote.Image(ref)
	require.NoError(t, err)
	want, err := image.Digest()
	require.NoError(t, err)
	got, err := back.Digest()
	require.NoError(t, err)
	require.Equal(t, want, got)

	docker, err := tarball.ImageFromPath(archive, nil)
	require.NoError(t, err)
	ours, err := image.ConfigName()
	require.NoError(t, err)
	theirs, err := docker.ConfigName()
	require.NoError(t, err)
	require.Equal(t, ours, theirs)
}

// The image is no larger than the tarball with the same programs.
func TestSizeOfImage(t *testing.T) {
	image, err := os.Stat(built(t, "*.image-amd64.tar"))
	require.NoError(t, err)
	programs, err := os.Stat(built(t, "*.linux-amd64.tar.gz"))
	require.NoError(t, err)
	ratio := float64(image.Size()) / float64(programs.Size())
	t.Logf("%d bytes, %.3f x the tarball", image.Size(), ratio)
	require.LessOrEqual(t, ratio, 1.05)
}

// A container is imitated: the image's files are read-only but for /data, the user is the image's, and there is nothing
// else. The node stores samples, is killed, and starts again with them. It serves other machines only with the manual's variable.
func TestImageRuns(t *testing.T) {
	bwrap := testenv.Program(t, "bwrap")
	if os.Getuid() != 0 {
		t.Skip("only root can give the volume to the image's user")
	}
	image := readImage(t, built(t, "*.image-amd64.tar"))
	config, err := image.ConfigFile()
	require.NoError(t, err)
	root, volume := filepath.Join(t.TempDir(), "root"), t.TempDir()
	extract(t, image, root)
	for _, dir := range []string{"proc", "dev"} { // as engines do it
		require.NoError(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	require.NoError(t, os.Mkdir(filepath.Join(volume, "lost+found"), 0o700)) // as on a new disk
	require.NoError(t, os.Chown(volume, 0, 65532))
	require.NoError(t, os.Chmod(volume, 0o2775)) // as Kubernetes' fsGroup does it
	for dir := volume; dir != "/"; dir = filepath.Dir(dir) {
		if dir != volume && strings.HasPrefix(dir, os.TempDir()+"/") {
			require.NoError(t, os.Chmod(dir, 0o755))
		}
	}
	user, group, _ := strings.Cut(config.Config.User, ":")
	addr := loopback.Address()
	run := func(env ...string) *process {
		args := []string{
			"--reuid=" + user, "--regid=" + group, "--clear-groups", bwrap, "--ro-bind", root, "/", "--bind", volume, "/data",
			"--proc", "/proc", "--dev", "/dev", "--unshare-pid", "--die-with-parent", "--clearenv", "--chdir", config.Config.WorkingDir,
		}
		for _, e := range slices.Concat(config.Config.Env, env) {
			name, value, _ := strings.Cut(e, "=")
			args = append(args, "--setenv", name, value)
		}
		args = append(append(append(args, config.Config.Entrypoint...), config.Config.Cmd...), "--web.listen-address="+addr)
		return start(t, exec.Command("setpriv", args...))
	}

	p := run()
	storesAndAnswers(t, addr)
	require.Equal(t, http.StatusServiceUnavailable, statusFromAfar(t, http.MethodGet, "http://"+addr+query("up")))
	p.signal(syscall.SIGKILL)

	manual := regexp.MustCompile(`docker run .* -p 127\.0\.0\.1:\S+ -e (\S+)`).FindStringSubmatch(readFile(t, installingManual))
	require.NotNil(t, manual, "the manual opens the node, so it must publish its port only on this machine")
	run(manual[1])
	stillAnswers(t, addr)
	require.Equal(t, http.StatusOK, statusFromAfar(t, http.MethodGet, "http://"+addr+query("up")))
}

// extract writes the files of an image.
func extract(t *testing.T, image v1.Image, root string) {
	t.Helper()
	files := mutate.Extract(image)
	defer files.Close()
	for in := tar.NewReader(files); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		path := filepath.Join(root, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o755))
			continue
		}
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, os.FileMode(h.Mode))
		require.NoError(t, err)
		_, err = io.Copy(out, in)
		require.NoError(t, err)
		require.NoError(t, out.Close())
	}
}
