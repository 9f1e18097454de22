package buildversion

import (
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/prometheus/common/version"
)

// release is the content of the file VERSION.
const release = "0.9.0"

// Set sets the version, unless the linker has.
func Set() {
	if version.Version == "" {
		info, _ := debug.ReadBuildInfo()
		version.Version = builtVersion(info)
	}
}

// builtVersion returns the version of a tag. For any other commit, it returns the release with the commit's time and revision.
func builtVersion(info *debug.BuildInfo) string {
	if info == nil || !strings.HasPrefix(info.Main.Version, "v") {
		return release
	}
	if commit := pseudoVersion.FindString(info.Main.Version); commit != "" {
		return release + "+" + strings.ReplaceAll(commit, "+", ".")
	}
	return info.Main.Version[1:]
}

// pseudoVersion matches the end of the version that Go makes up for a commit without a tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-[0-9a-f]{12}(\+dirty)?$`)
