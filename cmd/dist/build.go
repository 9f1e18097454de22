package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// goCommand returns a command of Go for a platform. No setting of the user changes what it builds.
func (r *release) goCommand(ctx context.Context, platform string, args ...string) *exec.Cmd {
	goos, arch, _ := strings.Cut(platform, "/")
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = r.root
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+arch, "CGO_ENABLED=0", "GOFLAGS=", "GOEXPERIMENT=", "GOWORK=off",
		"GOAMD64=v1", "GOARM64=v8.0", "GOFIPS140=off")
	return cmd
}

// build returns the programs for a platform.
func (r *release) build(ctx context.Context, work, platform string) ([]file, error) {
	const info = " -X github.com/prometheus/common/version."
	dir := filepath.Join(work, "programs", platform) + "/"
	err := r.goCommand(ctx, platform, "build", "-trimpath", "-buildvcs=false", "-tags", r.tags, "-o", dir, "-ldflags",
		"-s -w"+info+"Version="+r.version+info+"Revision="+r.revision+info+"Branch=HEAD"+info+"BuildDate="+r.time.Format("20060102-15:04:05"),
		"./cmd/barograph", "./cmd/barotool").Run()
	if err != nil {
		return nil, fmt.Errorf("build for %s: %w", platform, err)
	}
	var programs []file
	for _, name := range []string{"barograph", "barotool"} {
		body, err := os.ReadFile(dir + name)
		if err != nil {
			return nil, err
		}
		programs = append(programs, file{path: name, mode: 0o755, body: body})
	}
	return programs, nil
}

// printed returns what the programs print about themselves: completions of the command line for shells, and manual pages.
func (r *release) printed(ctx context.Context, work string) ([]file, error) {
	programs, err := r.build(ctx, work, runtime.GOOS+"/"+runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	for _, p := range programs {
		if err := os.WriteFile(filepath.Join(work, p.path), p.body, 0o755); err != nil {
			return nil, err
		}
	}
	var all []file
	for _, s := range []struct{ program, flag, path string }{
		{"barograph", "--completion-script-bash", "completions/bash/barograph"},
		{"barograph", "--completion-script-zsh", "completions/zsh/_barograph"},
		{"barograph", "--completion-script-fish", "completions/fish/barograph.fish"},
		{"barograph", "--help-man", "man/barograph.1.gz"},
		{"barotool", "--help-man", "man/barotool.1.gz"},
	} {
		out, err := exec.CommandContext(ctx, filepath.Join(work, s.program), s.flag).Output()
		if err == nil && s.flag == "--help-man" {
			out, err = r.manual(s.program, string(out))
		}
		if err != nil {
			return nil, fmt.Errorf("run %s %s: %w", s.program, s.flag, err)
		}
		all = append(all, file{path: s.path, mode: 0o644, body: out})
	}
	return all, nil
}
