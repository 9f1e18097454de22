package buildversion

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

// A program that `go install` or `go build` has made names its version.
func TestVersionWithoutMakefile(t *testing.T) {
	for noted, want := range map[string]string{
		"v0.1.0": "0.1.0",
		"v0.1.1-0.20261224101657-7a346cb0f3c1+dirty": release + "+20261224101657-7a346cb0f3c1.dirty",
		"v0.0.0-20261224101657-7a346cb0f3c1":         release + "+20261224101657-7a346cb0f3c1",
		"(devel)":                                    release,
		"":                                           release,
	} {
		require.Equal(t, want, builtVersion(&debug.BuildInfo{Main: debug.Module{Version: noted}}))
	}
	require.Equal(t, release, builtVersion(nil))
}

func TestReleaseIsThatOfTheFile(t *testing.T) {
	text, err := os.ReadFile("../../../VERSION")
	require.NoError(t, err)
	require.Equal(t, release+"\n", string(text))
}
