package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	cyclonedx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
)

// part is software of others that the programs contain: a Go module, the Go standard library, or a package of npm.
type part struct {
	name, version, purl string
	licenses            []string // SPDX identifiers
	texts               []string // of its licences and notices
}

// licenceFile matches the names of files with licences and notices.
var licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents|copyright)([.-].*)?$`)

// parts returns the parts of the programs for all given platforms, sorted.
func (r *release) parts(ctx context.Context, platforms []string) ([]part, error) {
	modules, dirs := map[string]*part{}, map[string]map[string]bool{}
	for _, platform := range platforms {
		if err := r.listPackages(ctx, platform, modules, dirs); err != nil {
			return nil, err
		}
	}
	var all []part
	for path, m := range modules {
		found := map[string]bool{}
		for dir := range dirs[path] {
			if err := m.readLicences(dir, found); err != nil {
				return nil, err
			}
		}
		if len(m.texts) == 0 {
			return nil, fmt.Errorf("%s has no licence", path)
		}
		slices.Sort(m.texts)
		all = append(all, *m)
	}
	all = append(all, pageParts(string(ownFile("page-licences.md")))...)
	slices.SortFunc(all, func(a, b part) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.version, b.version)) })
	return all, nil
}

// listPackages adds the modules of all linked packages, and their folders from the packages' up to the modules'.
func (r *release) listPackages(ctx context.Context, platform string, modules map[string]*part, dirs map[string]map[string]bool) error {
	cmd := r.goCommand(ctx, platform, "list", "-deps", "-tags", r.tags, "-json=ImportPath,Dir,Standard,Module", "./cmd/barograph", "./cmd/barotool")
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("list the packages for %s: %w", platform, err)
	}
	toolchain, err := r.goCommand(ctx, platform, "env", "GOVERSION", "GOROOT").Output()
	if err != nil {
		return err
	}
	goVersion, goRoot, _ := strings.Cut(strings.TrimSpace(string(toolchain)), "\n")
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			Dir      string
			Standard bool
			Module   *struct {
				Path, Version, Dir string
				Main               bool
			}
		}
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var m part
		root := ""
		switch {
		case p.Standard:
			m = part{name: "std", version: goVersion, purl: "pkg:golang/std@" + strings.TrimPrefix(goVersion, "go")}
			p.Dir, root = goRoot, goRoot
		case p.Module == nil || p.Module.Main:
			continue
		default:
			m = part{name: p.Module.Path, version: p.Module.Version, purl: "pkg:golang/" + p.Module.Path + "@" + p.Module.Version}
			root = p.Module.Dir
		}
		if modules[m.name] == nil {
			modules[m.name], dirs[m.name] = &m, map[string]bool{}
		}
		for dir := p.Dir; ; dir = filepath.Dir(dir) {
			dirs[m.name][dir] = true
			if dir == root {
				break
			}
		}
	}
}

// readLicences adds the licences and notices in a folder, if found does not have their texts.
func (p *part) readLicences(dir string, found map[string]bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() || !licenceFile.MatchString(e.Name()) || strings.HasSuffix(e.Name(), ".go") {
			continue
		}
		body, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		text := strings.TrimSpace(strings.ReplaceAll(string(body), "\r\n", "\n"))
		if text == "" || found[text] {
			continue
		}
		found[text] = true
		p.texts = append(p.texts, text)
		for _, m := range licensecheck.Scan(body).Match {
			if !slices.Contains(p.licenses, m.ID) && !strings.HasPrefix(m.ID, "GooglePatent") { // That is no identifier of SPDX.
				p.licenses = append(p.licenses, m.ID)
			}
		}
		slices.Sort(p.licenses)
	}
	return nil
}

// pageHeading begins the licence of a package in Vite's list.
var pageHeading = regexp.MustCompile(`(?m)^## (\S+) - (\S+) \((.+)\)\n`)

// pageParts returns the npm packages that the web page contains.
func pageParts(list string) []part {
	var all []part
	headings := pageHeading.FindAllStringSubmatchIndex(list, -1)
	for i, h := range headings {
		end := len(list)
		if i+1 < len(headings) {
			end = headings[i+1][0]
		}
		name, version := list[h[2]:h[3]], list[h[4]:h[5]]
		all = append(all, part{
			name: name, version: version, purl: "pkg:npm/" + strings.Replace(name, "@", "%40", 1) + "@" + version,
			licenses: []string{list[h[6]:h[7]]}, texts: []string{strings.TrimSpace(list[h[1]:end])},
		})
	}
	return all
}

// thirdParty returns the licences of all parts. Parts with the same text share it.
func thirdParty(parts []part) []byte {
	var (
		out   strings.Builder
		texts []string
		users = map[string][]string{}
	)
	out.WriteString("Barograph contains the software below.\n")
	for _, p := range parts {
		for _, t := range p.texts {
			if users[t] == nil {
				texts = append(texts, t)
			}
			users[t] = append(users[t], p.name+" "+p.version)
		}
	}
	for _, t := range texts {
		fmt.Fprintf(&out, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), strings.Join(users[t], "\n"), t)
	}
	return []byte(out.String())
}

// sbom writes a list of all parts in the format CycloneDX.
func (r *release) sbom(name string, parts []part) error {
	bom := cyclonedx.NewBOM()
	main := "pkg:golang/github.com/barograph-db/barograph@v" + r.version
	bom.Metadata = &cyclonedx.Metadata{
		Timestamp: r.time.Format("2006-01-02T15:04:05Z"),
		Component: &cyclonedx.Component{
			BOMRef: main, Type: cyclonedx.ComponentTypeApplication, Name: "barograph", Version: r.version, PackageURL: main,
			Licenses: &cyclonedx.Licenses{{License: &cyclonedx.License{ID: "Apache-2.0"}}},
		},
	}
	var (
		components []cyclonedx.Component
		refs       []string
	)
	for _, p := range parts {
		var licenses cyclonedx.Licenses
		for _, id := range p.licenses {
			licenses = append(licenses, cyclonedx.LicenseChoice{License: &cyclonedx.License{ID: id}})
		}
		components = append(components, cyclonedx.Component{
			BOMRef: p.purl, Type: cyclonedx.ComponentTypeLibrary, Name: p.name, Version: p.version, PackageURL: p.purl, Licenses: &licenses,
		})
		refs = append(refs, p.purl)
	}
	bom.Components = &components
	bom.Dependencies = &[]cyclonedx.Dependency{{Ref: main, Dependencies: &refs}}
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := cyclonedx.NewBOMEncoder(out, cyclonedx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cyclonedx.SpecVersion1_6); err != nil {
		return err
	}
	return out.Close()
}
