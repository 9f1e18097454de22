package main

import (
	"context"
	"debug/buildinfo"
	"os/exec"
	"regexp"
	"strings"
)

// version returns the version that the binary prints, or else that of its Debian package or of its Go module.
func version(ctx context.Context, t target) string {
	arg := "--version"
	if t.isBarograph() {
		arg = "version"
	}
	out, _ := exec.CommandContext(ctx, t.binary, arg).CombinedOutput()
	if v := firstVersion(string(out)); v != "" {
		return v
	}
	if !strings.HasPrefix(t.binary, "/usr/bin/") { // Debian's package may be installed too.
		if info, err := buildinfo.ReadFile(t.binary); err == nil {
			return info.Main.Version
		}
		return ""
	}
	out, _ = exec.CommandContext(ctx, "dpkg-query", "-W", "-f", "${Version}", t.name).Output()
	return firstVersion(string(out))
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// firstVersion returns the first version number in the first line of s.
func firstVersion(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return versionNumber.FindString(line)
}
