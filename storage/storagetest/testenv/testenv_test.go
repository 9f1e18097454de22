package testenv

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// recorder notes how a test would have ended.
type recorder struct {
	testing.TB
	skipped, failed string
}

func (r *recorder) Skip(args ...any)                  { r.skipped = fmt.Sprint(args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.failed = fmt.Sprintf(format, args...) }

func TestMissingProgramFailsInCI(t *testing.T) {
	for ci, fails := range map[string]bool{"": false, "false": false, "true": true, "1": true} {
		t.Setenv("CI", ci)
		r := &recorder{TB: t}
		Program(r, "no-such-program", "nor-this-one")
		require.Contains(t, r.skipped+r.failed, "no-such-program or nor-this-one is not installed")
		require.Equal(t, fails, r.failed != "", "CI=%s", ci)
		require.Equal(t, fails, r.skipped == "", "CI=%s", ci)
	}
}

func TestProgramReturnsFirstInstalled(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	require.Equal(t, self, Program(t, "no-such-program", self))
}

func TestSkipUnderRaceDetector(t *testing.T) {
	for setting, skips := range map[string]bool{"": race, "all": false} {
		t.Setenv("BAROGRAPH_TEST_RACE", setting)
		r := &recorder{TB: t}
		NoRace(r)
		require.Equal(t, skips, r.skipped != "")
	}
}
