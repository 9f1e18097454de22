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

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// openCommit is 0.8.0, the last release that was open to the network by default.
const openCommit = "6ea0a3ff"

// checkout returns a directory with the files of a commit.
func checkout(t *testing.T, commit string) string {
	t.Helper()
	archive := filepath.Join(t.TempDir(), commit+".tar")
	command(t, "git", "-C", "../..", "archive", "--output="+archive, commit)
	return unpack(t, archive)
}

func TestPackageUpgradeNeedsChoices(t *testing.T) {
	testenv.Program(t, "rpm")
	old := filepath.Join(t.TempDir(), "packages")
	command(t, "env", "SOURCE_DATE_EPOCH=1700000000", "go", "-C", checkout(t, openCommit)+"/cmd/dist",
		"run", "-trimpath", ".", "-platforms=linux/amd64", "-tags=", "-out="+old)
	oldDeb, oldRPM := filepath.Join(old, "barograph_0.8.0-1_amd64.deb"), filepath.Join(old, "barograph-0.8.0-1.x86_64.rpm")

	dpkg := func(t *testing.T, dir, path string) *exec.Cmd {
		command(t, "cp", path, filepath.Join(dir, "tmp/new.deb"))
		return exec.Command("chroot", dir, "dpkg", "--install", "/tmp/new.deb")
	}
	rpm := func(_ *testing.T, dir, path string) *exec.Cmd {
		return exec.Command("rpm", "--root", dir, "--nodeps", "--upgrade", "--oldpackage", path)
	}
	t.Run("deb", func(t *testing.T) { testUpgrade(t, dpkg, oldDeb, built(t, "*_amd64.deb"), "/etc/default/barograph") })
	t.Run("rpm", func(t *testing.T) { testUpgrade(t, rpm, oldRPM, built(t, "*.x86_64.rpm"), "/etc/sysconfig/barograph") })
	t.Run("settings", func(t *testing.T) {
		dir := debian(t)
		require.NoError(t, dpkg(t, dir, oldDeb).Run())
		testChoices(t, dir)
	})
}

// testUpgrade takes an open member of a cluster to the new package by the manual's step, and back.
func testUpgrade(t *testing.T, installer func(t *testing.T, dir, path string) *exec.Cmd, oldPackage, newPackage, flagsFile string) {
	dir, addr := debian(t), loopback.Address()
	install := func(path, version string) {
		out, err := installer(t, dir, path).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, command(t, "chroot", dir, "barograph", "--version"), "version "+version)
	}

	// The cluster ports are on all addresses, as by default.
	flags := "--web.listen-address=" + addr + " --cluster.name=prod --cluster.advertise-host=127.0.0.1" +
		" --cluster.gossip-address=:" + loopback.Port("127.0.0.1") + " --cluster.rpc-address=:" + loopback.Port("127.0.0.1")
	servesOthers := func(check func(*testing.T, string)) {
		cmd := serviceCommand(t, dir, flags)
		cmd.Env = serviceEnvironment(t, dir, flagsFile)
		p := start(t, cmd)
		check(t, addr)
		require.Equal(t, http.StatusOK, statusFromAfar(t, http.MethodGet, "http://"+addr+query("up")))
		p.signal(syscall.SIGTERM)
	}

	install(oldPackage, "0.8.0")
	require.NoError(t, os.WriteFile(filepath.Join(dir, flagsFile), []byte(`ARGS="`+flags+"\"\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, configFile), []byte("global: {scrape_interval: 1s}\n"), 0o644))
	servesOthers(storesAndAnswers)

	out, err := installer(t, dir, newPackage).CombinedOutput()
	require.Error(t, err, "%s", out)
	require.Contains(t, string(out), "add one of these lines to "+flagsFile)
	require.Contains(t, command(t, "chroot", dir, "barograph", "--version"), "version 0.8.0")

	_, step, _ := strings.Cut(readFile(t, installingManual), "### Upgrade from 0.8.0")
	step = strings.NewReplacer("sudo ", "", "/etc/default/barograph", flagsFile).Replace(firstCommands(t, step))
	command(t, "chroot", dir, "sh", "-ec", step)
	install(newPackage, strings.TrimSpace(readFile(t, "../../VERSION")))
	requirePrivate(t, dir, configFile, flagsFile)
	servesOthers(stillAnswers)

	install(oldPackage, "0.8.0")
	servesOthers(stillAnswers)
}

// testChoices runs the script that precedes an upgrade, in a system that has 0.8.0.
func testChoices(t *testing.T, dir string) {
	const (
		access, trust = "BAROGRAPH_OPEN_ACCESS", "BAROGRAPH_TRUSTED_NETWORK"
		users         = "global: {}\nbarograph:\n# Users.\n  access:\n    users: [{name: ops}]\n"
		tls           = "--cluster.name prod --cluster.tls-cert-file=node.crt"
		ownCommand    = "[Service]\nExecStart=\nExecStart=/usr/bin/barograph serve \\\n  --config.file=/etc/other.yml $ARGS\n"
	)
	write(t, filepath.Join(dir, "tmp/preinstall"), string(ownFile("preinstall")))

	for name, c := range map[string]struct {
		flags, config, override, otherFile string
		asks                               []string
	}{
		"defaults":               {flags: string(ownFile("flags")), config: string(ownFile("barograph.yml")), asks: []string{access}},
		"open":                   {flags: access + "=true"},
		"closed":                 {flags: access + `="false"` + "\r\n"},
		"commented out":          {flags: "# " + access + "=true", asks: []string{access}},
		"variable in the unit":   {override: "[Service]\nEnvironment=" + access + "=true\n"},
		"users":                  {config: users},
		"opened in the file":     {config: "barograph: {access: {enabled: false}}\n"},
		"a label called access":  {config: "barograph: {}\nglobal:\n  external_labels:\n    access: public\n", asks: []string{access}},
		"users in another file":  {override: ownCommand, otherFile: users},
		"users in a former file": {override: ownCommand, config: users, asks: []string{access}},
		"users in a second file": {flags: `ARGS="--config.barograph-file=/etc/other.yml"`, otherFile: users},
		"basic authentication":   {flags: `ARGS="--web.config.file /etc/other.yml"`, otherFile: "basic_auth_users: {ops: hash}"},
		"only HTTPS":             {flags: `ARGS="--web.config.file=/etc/other.yml"`, otherFile: "tls_server_config: {}", asks: []string{access}},
		"open cluster":           {flags: `ARGS="--cluster.name=prod"`, asks: []string{access, trust}},
		"cluster with users":     {flags: `ARGS="--cluster.name=prod"`, config: users, asks: []string{trust}},
		"trusted network":        {flags: "ARGS='--cluster.name=prod'\n" + trust + "=true", asks: []string{access}},
		"untrusted network":      {flags: "ARGS='--cluster.name=prod'\n" + trust + "=false", config: users, asks: []string{trust}},
		"TLS alone":              {flags: `ARGS="` + tls + `"`, config: users, asks: []string{trust}},
		"TLS and a gossip key":   {flags: `ARGS="` + tls + ` --cluster.gossip-key-file=keys"`, config: users},
	} {
		write(t, filepath.Join(dir, "etc/default/barograph"), c.flags)
		write(t, filepath.Join(dir, configFile), c.config)
		write(t, filepath.Join(dir, "etc/systemd/system/barograph.service.d/own.conf"), c.override)
		write(t, filepath.Join(dir, "etc/other.yml"), c.otherFile)

		out, err := exec.Command("chroot", dir, "sh", "/tmp/preinstall", "upgrade", "0.8.0-1").CombinedOutput()
		var asks []string
		for _, variable := range []string{access, trust} {
			if strings.Contains(string(out), variable) {
				asks = append(asks, variable)
			}
		}
		require.Equal(t, c.asks, asks, name)
		require.Equal(t, c.asks != nil, err != nil, "%s: %s", name, out)
	}
}
