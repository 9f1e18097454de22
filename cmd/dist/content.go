package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"embed"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// file is a file of a package.
type file struct {
	path  string
	mode  fs.FileMode
	owner int // the ID of its user and group
	body  []byte
}

// own are the files that only packages have.
//
//go:embed files
var own embed.FS

func ownFile(name string) []byte {
	body, err := own.ReadFile("files/" + name)
	if err != nil {
		panic(err) // They are embedded.
	}
	return body
}

// shared returns the files that all platforms have, by their paths in the tarball.
func (r *release) shared(ctx context.Context, work string) ([]file, error) {
	license, err := os.ReadFile(filepath.Join(r.root, "LICENSE"))
	if err != nil {
		return nil, err
	}
	all := []file{
		{path: "LICENSE", mode: 0o644, body: license},
		{path: "barograph.yml", mode: 0o644, body: ownFile("barograph.yml")},
		{path: "barograph.service", mode: 0o644, body: ownFile("barograph.service")},
	}
	manual, err := r.manualFiles()
	if err != nil {
		return nil, err
	}
	printed, err := r.printed(ctx, work)
	return slices.Concat(all, manual, printed), err
}

// manualFiles returns the manual, to which messages refer, and the pages beside it. The examples and dashboards are also at
// the top, since they are meant to be used.
func (r *release) manualFiles() (all []file, _ error) {
	checkout := os.DirFS(r.root)
	add := func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) == ".go" { // A Go file embeds the dashboards.
			return err
		}
		body, err := fs.ReadFile(checkout, path)
		all = append(all, file{path: path, mode: 0o644, body: body})
		isForUse := strings.HasPrefix(path, "docs/examples/") || strings.HasPrefix(path, "docs/grafana/")
		if isForUse && filepath.Ext(path) != ".md" {
			all = append(all, file{path: strings.TrimPrefix(path, "docs/"), mode: 0o644, body: body})
		}
		return err
	}

	for _, top := range []string{"CHANGELOG.md", "CONTRIBUTING.md", "README.md", "SECURITY.md", "docs"} {
		if err := fs.WalkDir(checkout, top, add); err != nil {
			return nil, err
		}
	}
	unlinkSources(all)
	return all, nil
}

// relativeLink matches a link to another file. Its groups are the text and the path.
var relativeLink = regexp.MustCompile(`\[([^][]*)\]\(([\w./-]+)(?:#[^)]*)?\)`)

// unlinkSources replaces the links to files that only a checkout has with their text.
func unlinkSources(files []file) {
	packed := map[string]bool{}
	for _, f := range files {
		for name := f.path; name != "."; name = path.Dir(name) {
			packed[name] = true
		}
	}

	for i, f := range files {
		if path.Ext(f.path) != ".md" {
			continue
		}
		files[i].body = relativeLink.ReplaceAllFunc(f.body, func(link []byte) []byte {
			parts := relativeLink.FindSubmatch(link)
			if packed[path.Join(path.Dir(f.path), string(parts[2]))] {
				return link
			}
			return parts[1]
		})
	}
}

// tarball writes files below a folder that is named after the tarball.
func (r *release) tarball(name string, files []file) error {
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	defer out.Close()
	zipped, err := gzip.NewWriterLevel(out, gzip.BestCompression)
	if err != nil {
		return err
	}
	top := strings.TrimSuffix(filepath.Base(name), ".tar.gz")
	below := make([]file, len(files))
	for i, f := range files {
		below[i] = f
		below[i].path = top + "/" + f.path
	}
	if err := writeTar(zipped, below, r.time); err != nil {
		return err
	}
	if err := zipped.Close(); err != nil {
		return err
	}
	return out.Close()
}

// writeTar writes files, sorted, and the folders that they are in. A file whose path ends with a slash is a folder.
func writeTar(w io.Writer, files []file, t time.Time) error {
	files = slices.Clone(files)
	seen := map[string]bool{}
	for _, f := range files {
		seen[f.path] = true
	}
	for _, f := range files {
		for dir := path.Dir(strings.TrimSuffix(f.path, "/")); dir != "." && !seen[dir+"/"]; dir = path.Dir(dir) {
			seen[dir+"/"] = true
			files = append(files, file{path: dir + "/", mode: 0o755})
		}
	}
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.path, b.path) })
	out := tar.NewWriter(w)
	for _, f := range files {
		h := &tar.Header{Name: f.path, Mode: int64(f.mode.Perm()), Size: int64(len(f.body)), ModTime: t, Typeflag: tar.TypeReg, Uid: f.owner, Gid: f.owner}
		if strings.HasSuffix(f.path, "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := out.Write(f.body); err != nil {
			return err
		}
	}
	return out.Close()
}
