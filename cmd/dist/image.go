package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/pem"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the ID of the user in images. Kubernetes compares it with runAsNonRoot, so it is no name.
const imageUser = "65532"

// imageFiles returns the root file system of an image: the programs, what they need, and the folder for data.
func imageFiles(content []file) []file {
	var authorities bytes.Buffer
	for root := range bundle.Roots() {
		_ = pem.Encode(&authorities, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})
	}
	all := []file{
		{path: "data/", mode: 0o750, owner: 65532},
		{path: "etc/passwd", mode: 0o644, body: []byte("root:x:0:0:root:/:/sbin/nologin\nbarograph:x:65532:65532:Barograph:/data:/sbin/nologin\n")},
		{path: "etc/group", mode: 0o644, body: []byte("root:x:0:\nbarograph:x:65532:\n")},
		{path: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, body: authorities.Bytes()},
	}
	for _, f := range content {
		switch f.path {
		case "barograph", "barotool":
			f.path = "usr/bin/" + f.path
		case "LICENSE", "THIRD-PARTY.txt":
			f.path = "usr/share/doc/barograph/" + f.path
		default:
			continue
		}
		all = append(all, f)
	}
	return all
}

// image writes an image as an archive of an OCI layout. As in one that Docker has saved, manifest.json is beside it for
// engines that know no such layout.
func (r *release) image(name, work, arch string, content []file) error {
	var zipped bytes.Buffer
	w, err := gzip.NewWriterLevel(&zipped, gzip.BestCompression)
	if err != nil {
		return err
	}
	if err := writeTar(w, imageFiles(content), r.time); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(zipped.Bytes())), nil
	}, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return err
	}
	image, err := r.configured(arch, layer)
	if err != nil {
		return err
	}
	dir := filepath.Join(work, "image", arch)
	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	tag := "barograph:" + r.tag()
	err = path.AppendImage(image, layout.WithAnnotations(map[string]string{
		"io.containerd.image.name": "docker.io/library/" + tag, "org.opencontainers.image.ref.name": r.tag(),
	}))
	if err != nil {
		return err
	}
	if err := writeDockerManifest(dir, image, tag); err != nil {
		return err
	}
	return r.archive(name, dir)
}

// tag is the version as a tag, which can't have a plus sign.
func (r *release) tag() string { return strings.ReplaceAll(r.version, "+", "-") }

// configured returns an image of one layer that runs a node as an ordinary user.
func (r *release) configured(arch string, layer v1.Layer) (v1.Image, error) {
	image, err := mutate.Append(empty.Image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.time}, CreatedBy: "make dist"}})
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created = "linux", arch, v1.Time{Time: r.time}
	config.Config = r.containerConfig()
	if image, err = mutate.ConfigFile(image, config); err != nil {
		return nil, err
	}
	return mutate.ConfigMediaType(mutate.MediaType(image, types.OCIManifestSchema1), types.OCIConfigJSON), nil
}

// containerConfig says how an engine runs the image.
func (r *release) containerConfig() v1.Config {
	return v1.Config{
		User:         imageUser + ":" + imageUser,
		Env:          []string{"PATH=/usr/bin", "TMPDIR=/data"}, // Only the volume is writable.
		Entrypoint:   []string{"/usr/bin/barograph"},
		Cmd:          []string{"serve"}, // Its data are in ./data.
		WorkingDir:   "/",
		Volumes:      map[string]struct{}{"/data": {}},
		ExposedPorts: map[string]struct{}{"11013/tcp": {}, "11014/tcp": {}, "11015/tcp": {}, "11015/udp": {}},
		Labels: map[string]string{
			"org.opencontainers.image.title": "Barograph", "org.opencontainers.image.version": r.version, "org.opencontainers.image.revision": r.revision,
			"org.opencontainers.image.source": "https://github.com/barograph-db/barograph", "org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
}

func writeDockerManifest(dir string, image v1.Image, tag string) error {
	manifest, err := image.Manifest()
	if err != nil {
		return err
	}
	blob := func(d v1.Descriptor) string { return "blobs/" + d.Digest.Algorithm + "/" + d.Digest.Hex }
	var layers []string
	for _, l := range manifest.Layers {
		layers = append(layers, blob(l))
	}
	text, err := json.Marshal([]map[string]any{{"Config": blob(manifest.Config), "RepoTags": []string{tag}, "Layers": layers}})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "manifest.json"), text, 0o644)
}

// archive writes all files of a folder as a tar.
func (r *release) archive(name, dir string) error {
	var files []file
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		body, err := os.ReadFile(filepath.Join(dir, path))
		files = append(files, file{path: path, mode: 0o644, body: body})
		return err
	})
	if err != nil {
		return err
	}
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := writeTar(out, files, r.time); err != nil {
		return err
	}
	return out.Close()
}
