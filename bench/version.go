package main

import (
	"context"
	"os/exec"
	"regexp"
	"strings"
)

// version returns the version that the binary prints, or else the version of its Debian package.
func version(ctx context.Context, t target) string {
	arg := "--version"
	if t.isBarograph() {
		arg = "version"
	}
	out, _ := exec.CommandContext(ctx, t.binary, arg).CombinedOutput()
	if v := firstVersion(string(out)); v != "" {
		return v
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
