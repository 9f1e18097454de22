//go:build dist

package main

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	installingManual = "../../docs/start/installing.md"
	configFile       = "/etc/barograph/barograph.yml"
)

// debian returns a new Debian system in a folder.
func debian(t *testing.T) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can install packages")
	}
	from := cache(t, "debian", "bin/sh")
	dir := filepath.Join(t.TempDir(), "debian")
	command(t, "cp", "-a", "--reflink=auto", from, dir)
	return dir
}

// next packs the programs of the Debian package again, as a later version.
func next(t *testing.T, kind, dir string) string {
	t.Helper()
	r, err := newRelease(t.Context(), "../..", "99.0.0")
	require.NoError(t, err)
	read := func(path string) []byte {
		body, err := os.ReadFile(filepath.Join(dir, path))
		require.NoError(t, err)
		return body
	}
	content := []file{
		{path: "barograph", mode: 0o755, body: read("usr/bin/barograph")},
		{path: "barograph.yml", mode: 0o644, body: append(ownFile("barograph.yml"), "# changed by the new version\n"...)},
		{path: "barograph.service", mode: 0o644, body: ownFile("barograph.service")},
	}
	out := t.TempDir()
	require.NoError(t, r.systemPackages(out, t.TempDir(), "amd64", content))
	found, err := filepath.Glob(filepath.Join(out, "*."+kind))
	require.NoError(t, err)
	require.Len(t, found, 1)
	return found[0]
}

// serviceCommand returns the command of the service, as it runs in a system that is in a folder.
func serviceCommand(t *testing.T, dir, flags string) *exec.Cmd {
	t.Helper()
	unit, err := os.ReadFile(filepath.Join(dir, "usr/lib/systemd/system/barograph.service"))
	require.NoError(t, err)
	_, line, found := strings.Cut(string(unit), "\nExecStart=")
	require.True(t, found)
	line, _, _ = strings.Cut(line, "\n")
	args := strings.Fields(strings.Replace(line, "$ARGS", flags, 1))
	return exec.Command("chroot", append([]string{"--userspec=barograph:barograph", dir}, args...)...)
}

// serviceEnvironment returns the variables that the service gets from its file of flags.
func serviceEnvironment(t *testing.T, dir, flagsFile string) []string {
	t.Helper()
	return strings.Split(strings.TrimSpace(command(t, "chroot", dir, "sh", "-ac", ". "+flagsFile+" && env")), "\n")
}

// requirePrivate checks that only root and the service can read some files.
func requirePrivate(t *testing.T, dir string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		require.Equal(t, "640 root:barograph\n", command(t, "chroot", dir, "stat", "--format=%a %U:%G", path), path)
	}
}

// The steps that both kinds of packages go through: the service's command runs as its user, and serves only its machine;
// a changed configuration outlives an upgrade, and the data outlive the removal, which names their folder.
func testSystemPackage(t *testing.T, dir string, install, upgrade, remove func() string) {
	install()
	require.Contains(t, command(t, "chroot", dir, "barograph", "--version"), "barograph, version ")
	requirePrivate(t, dir, configFile)
	command(t, "chroot", dir, "barograph", "check", "config", configFile)
	addr := loopback.Address()
	p := start(t, serviceCommand(t, dir, "--web.listen-address="+addr))
	storesAndAnswers(t, addr)
	require.Equal(t, http.StatusServiceUnavailable, statusFromAfar(t, http.MethodGet, "http://"+addr+query("up")))
	p.signal(syscall.SIGTERM)

	config := filepath.Join(dir, configFile)
	changed := "global: {scrape_interval: 7s}\n"
	require.NoError(t, os.WriteFile(config, []byte(changed), 0o644))
	upgrade()
	text, err := os.ReadFile(config)
	require.NoError(t, err)
	require.Equal(t, changed, string(text))
	p = start(t, serviceCommand(t, dir, "--web.listen-address="+addr))
	stillAnswers(t, addr)
	p.signal(syscall.SIGTERM)

	require.Contains(t, remove(), "rm -r /var/lib/barograph")
	require.NoFileExists(t, filepath.Join(dir, "usr/bin/barograph"))
	require.NoDirExists(t, filepath.Join(dir, "usr/share/doc/barograph"))
	require.DirExists(t, filepath.Join(dir, "var/lib/barograph/wal"))
}

func TestDebianPackage(t *testing.T) {
	dir, deb := debian(t), built(t, "*_amd64.deb")
	dpkg := func(args ...string) string {
		cmd := exec.Command("chroot", append([]string{dir, "dpkg"}, args...)...) // It has no input for answers.
		cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		return string(out)
	}
	install := func(path string) string {
		command(t, "cp", path, filepath.Join(dir, "tmp/new.deb"))
		return dpkg("--install", "/tmp/new.deb")
	}
	testSystemPackage(t, dir,
		func() string { return install(deb) },
		func() string { return install(next(t, "deb", dir)) },
		func() string { return dpkg("--remove", "barograph") })
	require.FileExists(t, filepath.Join(dir, "etc/barograph/barograph.yml"))
	dpkg("--purge", "barograph")
	require.NoFileExists(t, filepath.Join(dir, "etc/barograph/barograph.yml"))
	require.DirExists(t, filepath.Join(dir, "var/lib/barograph/wal"))
}

func TestRPM(t *testing.T) {
	testenv.Program(t, "rpm")
	dir, first := debian(t), built(t, "*.x86_64.rpm")
	rpm := func(args ...string) string { // Its dependencies are unknown to a database that has no other package.
		return command(t, "rpm", append([]string{"--root", dir, "--nodeps"}, args...)...)
	}
	testSystemPackage(t, dir,
		func() string { return rpm("--install", first) },
		func() string { return rpm("--upgrade", next(t, "rpm", dir)) },
		func() string { return rpm("--erase", "barograph") })
}

// systemd understands the unit, and rates its exposure as low.
func TestUnit(t *testing.T) {
	analyze := testenv.Program(t, "systemd-analyze")
	dir := t.TempDir()
	unit := strings.ReplaceAll(string(ownFile("barograph.service")), "/usr/bin/barograph", "/bin/true")
	path := filepath.Join(dir, "barograph.service")
	require.NoError(t, os.WriteFile(path, []byte(unit), 0o644))
	require.Empty(t, command(t, analyze, "verify", "--man=no", path))
	out := command(t, analyze, "security", "--offline=true", "--threshold=20", path) // 20 is an exposure of 2.0 of 10.
	t.Log(out[strings.LastIndex(strings.TrimSpace(out), "\n")+1:])
}

// The programs for arm64 run in an emulator.
func TestArm64(t *testing.T) {
	emulator := testenv.Program(t, "qemu-aarch64-static")
	const tarball = "*.linux-arm64.tar.gz"
	if found, _ := filepath.Glob(filepath.Join(*packages, tarball)); len(found) == 0 {
		testenv.Missing(t, "make dist has not built for linux/arm64")
	}
	dir := unpack(t, built(t, tarball))
	found, err := filepath.Glob(filepath.Join(dir, "*", "barograph"))
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Contains(t, command(t, emulator, found[0], "--version"), "linux/arm64")
	addr := loopback.Address()
	p := start(t, exec.Command(emulator, found[0], "serve", "--storage.path="+t.TempDir(), "--web.listen-address="+addr))
	storesAndAnswers(t, addr)
	begin := time.Now()
	p.signal(syscall.SIGTERM)
	require.Less(t, time.Since(begin), 30*time.Second)
}
