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
	"golang.org/x/mod/module"
	modzip "golang.org/x/mod/zip"
)

// `go install` of the newest version gives a program that names it. The module comes from a proxy in a folder, which is
// made of the checkout.
func TestGoInstall(t *testing.T) {
	const path = "github.com/barograph-db/barograph"
	version := fmt.Sprint("v1.99.", time.Now().Unix()) // Go remembers what files a version has, even if they were deleted.
	proxy, bin := t.TempDir(), t.TempDir()
	dir := filepath.Join(proxy, path, "@v")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	goMod, err := os.ReadFile("../../go.mod")
	require.NoError(t, err)
	for name, text := range map[string]string{"list": version + "\n", version + ".info": `{"Version":"` + version + `"}`, version + ".mod": string(goMod)} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	out, err := os.Create(filepath.Join(dir, version+".zip"))
	require.NoError(t, err)
	archive := filepath.Join(t.TempDir(), "head.tar")
	command(t, "git", "-C", "../..", "archive", "--output="+archive, "HEAD")
	require.NoError(t, modzip.CreateFromDir(out, module.Version{Path: path, Version: version}, unpack(t, archive)))
	require.NoError(t, out.Close())

	public := strings.TrimSpace(command(t, "go", "env", "GOPROXY"))
	cmd := exec.Command("go", "install", "-modcacherw", path+"/cmd/barograph@latest")
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "GOBIN="+bin, "GOPROXY=file://"+proxy+","+public, "GONOSUMDB="+path, "GOFLAGS=-trimpath", "GOWORK=off")
	text, err := cmd.CombinedOutput()
	require.NoError(t, err, string(text))
	t.Cleanup(func() {
		_ = os.RemoveAll(filepath.Join(strings.TrimSpace(command(t, "go", "env", "GOMODCACHE")), path+"@"+version))
		_ = os.RemoveAll(filepath.Join(strings.TrimSpace(command(t, "go", "env", "GOMODCACHE")), "cache/download", path))
	})
	require.Contains(t, command(t, filepath.Join(bin, "barograph"), "--version"), "barograph, version "+strings.TrimPrefix(version, "v")+" ")
}

func TestGoInstallFromAClone(t *testing.T) {
	clone, bin := t.TempDir(), t.TempDir()
	command(t, "git", "clone", "--quiet", "--no-tags", "../..", clone)
	command(t, "env", "GOBIN="+bin, "GOFLAGS=-trimpath", "go", "-C", clone, "install", "./cmd/barograph")
	require.Contains(t, command(t, filepath.Join(bin, "barograph"), "--version"), "barograph, version "+strings.TrimSpace(readFile(t, "../../VERSION"))+"+")
}

// A clone in another folder gives the same bytes.
func TestSameBytes(t *testing.T) {
	if command(t, "git", "-C", "../..", "status", "--porcelain") != "" {
		t.Skip("the checkout has changes, which a clone lacks")
	}
	clone, out := filepath.Join(t.TempDir(), "clone"), t.TempDir()
	command(t, "git", "clone", "--quiet", "../..", clone)
	r, err := newRelease(t.Context(), clone, "")
	require.NoError(t, err)
	r.tags = tagsOf(t, built(t, "*.linux-amd64.tar.gz"))
	require.NoError(t, r.write(t.Context(), out, []string{"linux/amd64"}))
	compared := 0
	for _, pattern := range []string{"*.linux-amd64.tar.gz", "*_amd64.deb", "*.x86_64.rpm", "*.image-amd64.tar"} {
		again, err := filepath.Glob(filepath.Join(out, pattern))
		require.NoError(t, err)
		require.Len(t, again, 1)
		command(t, "cmp", again[0], built(t, pattern))
		compared++
	}
	require.Equal(t, 4, compared)
}

// tagsOf returns the tags that a tarball's programs were built with.
func tagsOf(t *testing.T, tarball string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(unpack(t, tarball), "*", "barograph"))
	require.NoError(t, err)
	require.Len(t, found, 1)
	_, tags, _ := strings.Cut(command(t, "go", "version", "-m", found[0]), "-tags=")
	tags, _, _ = strings.Cut(tags, "\n")
	return tags
}

// Both programs have a manual page, whose first line lists of pages show.
func TestManuals(t *testing.T) {
	dir := unpack(t, built(t, "*.linux-amd64.tar.gz"))
	for program, m := range manuals {
		found, err := filepath.Glob(filepath.Join(dir, "*", "man", program+".1.gz"))
		require.NoError(t, err)
		require.Len(t, found, 1)
		text := command(t, "gzip", "-dc", found[0])
		require.Contains(t, text, "\n"+program+` \- `+m.line+"\n.SH \"SYNOPSIS\"\n")
		require.True(t, strings.HasSuffix(text, m.end))
	}
}

// All files are as the checksums say.
func TestChecksums(t *testing.T) {
	cmd := exec.Command("sha256sum", "--check", "--strict", "sha256sums.txt")
	cmd.Dir = *packages
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
}
