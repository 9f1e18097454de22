package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("dist: ")
	root := flag.String("root", "../..", "the checkout")
	out := flag.String("out", "", "folder for the packages; default: bin/dist of the checkout")
	version := flag.String("version", "", "version of the release; default: that in the file VERSION")
	platforms := flag.String("platforms", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64", "platforms to build for")
	tags := flag.String("tags", "all_sd", "build tags; all_sd is for service discovery of all clouds")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	r, err := newRelease(ctx, *root, *version)
	if err == nil {
		r.tags = *tags
		err = r.write(ctx, cmp.Or(*out, filepath.Join(r.root, "bin/dist")), strings.Split(*platforms, ","))
	}
	if err != nil {
		log.Fatal(err)
	}
}

// release is what all packages have in common.
type release struct {
	root              string // of the checkout
	version, revision string
	tags              string // for the build
	time              time.Time
}

// newRelease reads version, revision and time from a checkout. Without git the time is $SOURCE_DATE_EPOCH.
func newRelease(ctx context.Context, root, version string) (*release, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	r := &release{root: root, version: version, revision: "unknown"}
	if version == "" {
		text, err := os.ReadFile(filepath.Join(root, "VERSION"))
		if err != nil {
			return nil, err
		}
		r.version = strings.TrimSpace(string(text))
	}
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, "git", append([]string{"-C", root}, args...)...).Output()
		return strings.TrimSpace(string(out)), err
	}
	seconds := os.Getenv("SOURCE_DATE_EPOCH")
	if head, err := git("log", "-1", "--format=%H %ct"); err == nil {
		r.revision, seconds, _ = strings.Cut(head, " ")
		if changed, err := git("status", "--porcelain"); err != nil || changed != "" {
			log.Print("the checkout has changes: these packages can't be made again from the commit")
			r.revision += "-modified"
		}
	}
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("read the time of the release: this is no git checkout, and SOURCE_DATE_EPOCH is %q", seconds)
	}
	r.time = time.Unix(unix, 0).UTC()
	return r, nil
}

// write replaces the folder out by the packages for the given platforms, such as linux/amd64.
func (r *release) write(ctx context.Context, out string, platforms []string) error {
	work, err := os.MkdirTemp("", "barograph-dist-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := os.RemoveAll(out); err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	shared, err := r.shared(ctx, work)
	if err != nil {
		return err
	}
	for _, p := range platforms {
		log.Printf("%s: %s", r.version, p)
		goos, arch, _ := strings.Cut(p, "/")
		programs, err := r.build(ctx, work, p)
		if err != nil {
			return err
		}
		parts, err := r.parts(ctx, []string{p}) // A package is the same whatever else is built.
		if err != nil {
			return err
		}
		content := slices.Concat(programs, shared, []file{{path: "THIRD-PARTY.txt", mode: 0o644, body: thirdParty(parts)}})
		if err := r.tarball(filepath.Join(out, fmt.Sprintf("barograph-%s.%s-%s.tar.gz", r.version, goos, arch)), content); err != nil {
			return err
		}
		if goos != "linux" {
			continue
		}
		if err := r.systemPackages(out, work, arch, content); err != nil {
			return err
		}
		if err := r.image(filepath.Join(out, fmt.Sprintf("barograph-%s.image-%s.tar", r.version, arch)), work, arch, content); err != nil {
			return err
		}
	}
	parts, err := r.parts(ctx, platforms)
	if err != nil {
		return err
	}
	if err := r.sbom(filepath.Join(out, fmt.Sprintf("barograph-%s.sbom.cdx.json", r.version)), parts); err != nil {
		return err
	}
	return checksums(out)
}

// checksums writes the hashes of all files of a folder, for sha256sum -c.
func checksums(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, e := range entries {
		body, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(body), e.Name())
	}
	return os.WriteFile(filepath.Join(dir, "sha256sums.txt"), []byte(sums.String()), 0o644)
}
