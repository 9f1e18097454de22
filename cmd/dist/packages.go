package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

// places are where files of the tarball are on a system, by the beginning of their path. {zsh} and {config} differ by format.
var places = []struct{ from, to string }{
	{"barograph.service", "/usr/lib/systemd/system/barograph.service"},
	{"barograph.yml", "{config}"},
	{"barograph", "/usr/bin/barograph"},
	{"barotool", "/usr/bin/barotool"},
	{"LICENSE", "/usr/share/doc/barograph/copyright"},
	{"THIRD-PARTY.txt", "/usr/share/doc/barograph/THIRD-PARTY.txt"},
	{"completions/bash/", "/usr/share/bash-completion/completions/"},
	{"completions/fish/", "/usr/share/fish/vendor_completions.d/"},
	{"completions/zsh/", "{zsh}/"},
	{"man/", "/usr/share/man/man1/"},
	{"docs/", "/usr/share/doc/barograph/docs/"},
	{"CHANGELOG.md", "/usr/share/doc/barograph/CHANGELOG.md"},
	{"CONTRIBUTING.md", "/usr/share/doc/barograph/CONTRIBUTING.md"},
	{"README.md", "/usr/share/doc/barograph/README.md"},
	{"SECURITY.md", "/usr/share/doc/barograph/SECURITY.md"},
	{"grafana/", "/usr/share/barograph/grafana/"},
	{"examples/", "/usr/share/barograph/examples/"},
}

// place returns where a file of the tarball is on a system.
func place(path string) (string, error) {
	for _, p := range places {
		if rest, found := strings.CutPrefix(path, p.from); found && (rest == "" || strings.HasSuffix(p.from, "/")) {
			return p.to + rest, nil
		}
	}
	return "", fmt.Errorf("%s has no place in system packages", path)
}

// format is what differs between Debian and RPM packages.
type format struct {
	name, zsh     string // with the folder of zsh's completions
	config, flags string // the configuration, and the file with flags
	depends       []string
	recommends    []string
	scripts       nfpm.Scripts
}

// systemPackages writes a Debian and an RPM package.
func (r *release) systemPackages(out, work, arch string, content []file) error {
	stage := func(name string, mode os.FileMode, body []byte) (string, error) {
		staged := filepath.Join(work, "staged", arch, name)
		if err := os.MkdirAll(filepath.Dir(staged), 0o755); err != nil {
			return "", err
		}
		return staged, os.WriteFile(staged, body, mode)
	}
	for _, f := range []format{
		{
			// The first installation copies both to /etc. If dpkg did that, an upgrade would stop with a question whenever a
			// changed file has got a new comment here.
			name: "deb", zsh: "/usr/share/zsh/vendor-completions", config: "/usr/share/barograph/barograph.yml", flags: "/usr/share/barograph/flags",
			depends: []string{"passwd"}, recommends: []string{"ca-certificates"},
			scripts: nfpm.Scripts{PostInstall: "deb/postinst", PreRemove: "deb/prerm", PostRemove: "deb/postrm"},
		},
		{
			name: "rpm", zsh: "/usr/share/zsh/site-functions", config: "/etc/barograph/barograph.yml", flags: "/etc/sysconfig/barograph",
			depends: []string{"/usr/sbin/useradd"}, recommends: []string{"ca-certificates"},
			scripts: nfpm.Scripts{PostInstall: "rpm/post", PreRemove: "rpm/preun", PostRemove: "rpm/postun"},
		},
	} {
		f.scripts.PreInstall = "preinstall"
		for _, s := range []*string{&f.scripts.PreInstall, &f.scripts.PostInstall, &f.scripts.PreRemove, &f.scripts.PostRemove} {
			staged, err := stage("scripts/"+*s, 0o755, ownFile(*s))
			if err != nil {
				return err
			}
			*s = staged
		}
		contents := files.Contents{
			{Destination: "/var/lib/barograph", Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Owner: "barograph", Group: "barograph", Mode: 0o750, MTime: r.time}},
			{Destination: "/etc/barograph/rules", Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Owner: "root", Group: "root", Mode: 0o755, MTime: r.time}},
		}
		for _, c := range append([]file{{path: f.flags, mode: 0o644, body: ownFile("flags")}}, content...) {
			to, err := c.path, error(nil)
			if !filepath.IsAbs(c.path) {
				to, err = place(c.path)
			}
			if err != nil {
				return err
			}
			to = strings.NewReplacer("{zsh}", f.zsh, "{config}", f.config).Replace(to)
			staged, err := stage("files/"+c.path, c.mode, c.body)
			if err != nil {
				return err
			}
			kind, info := files.TypeFile, &files.ContentFileInfo{Owner: "root", Group: "root", Mode: c.mode, MTime: r.time}
			if strings.HasPrefix(to, "/etc/") { // These files may get passwords.
				kind, info.Group, info.Mode = files.TypeConfigNoReplace, "barograph", 0o640
			}
			contents = append(contents, &files.Content{Source: staged, Destination: to, Type: kind, FileInfo: info})
		}
		contents = append(contents, r.ownDirectories(contents)...)
		if err := r.systemPackage(out, arch, f, contents); err != nil {
			return fmt.Errorf("write the %s package: %w", f.name, err)
		}
	}
	return nil
}

// ownDirectories returns the parents of some files that belong to Barograph alone. rpm removes only those that a package lists.
func (r *release) ownDirectories(contents files.Contents) (dirs files.Contents) {
	listed := map[string]bool{}
	for _, c := range contents {
		for dir := filepath.Dir(c.Destination); strings.Contains(dir, "/barograph") && !listed[dir]; dir = filepath.Dir(dir) {
			listed[dir] = true
			dirs = append(dirs, &files.Content{
				Destination: dir, Type: files.TypeDir,
				FileInfo: &files.ContentFileInfo{Owner: "root", Group: "root", Mode: 0o755, MTime: r.time},
			})
		}
	}
	return dirs
}

func (r *release) systemPackage(out, arch string, f format, contents files.Contents) error {
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "barograph", Arch: arch, Platform: "linux", Version: r.version, Release: "1", Section: "database", Priority: "optional",
		Maintainer: "The Barograph authors <https://github.com/barograph-db/barograph>", Vendor: "Barograph", License: "Apache-2.0",
		Homepage: "https://github.com/barograph-db/barograph", MTime: r.time, DisableGlobbing: true,
		Description: "Prometheus-compatible time-series database\n" +
			"Barograph scrapes targets, takes remote write, OpenTelemetry and pushes,\n" +
			"evaluates rules, and answers PromQL. It runs alone or as a cluster.",
		Overridables: nfpm.Overridables{
			Depends: f.depends, Recommends: f.recommends, Contents: contents, Scripts: f.scripts,
			RPM: nfpm.RPM{BuildHost: "localhost", Group: "Applications/Databases", Summary: "Prometheus-compatible time-series database"},
		},
	})
	if err := nfpm.PrepareForPackager(info, f.name); err != nil {
		return err
	}
	packager, err := nfpm.Get(f.name)
	if err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(out, packager.ConventionalFileName(info)))
	if err != nil {
		return err
	}
	defer file.Close()
	if err := packager.Package(info, file); err != nil {
		return err
	}
	return file.Close()
}
