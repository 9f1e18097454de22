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
func (r *recorder) Skipf(format string, args ...any)  { r.skipped = fmt.Sprintf(format, args...) }

func setShort(t *testing.T, isShort bool) {
	short = func() bool { return isShort }
	t.Cleanup(func() { short = testing.Short })
}

func TestLongNeedsItsVariable(t *testing.T) {
	for _, c := range []struct {
		short          bool
		value, skipped string
	}{
		{false, "", "set BAROGRAPH_TEST_LONG=1"},
		{false, "0", "set BAROGRAPH_TEST_LONG=1"},
		{false, "1", ""},
		{true, "1", "-short"},
	} {
		setShort(t, c.short)
		t.Setenv(longVariable, c.value)
		r := &recorder{TB: t}
		Long(r)
		require.Contains(t, r.skipped, c.skipped, c)
		require.Equal(t, c.skipped == "", r.skipped == "", c)
	}
}

func TestQuickTestsNeedNoProgramInCI(t *testing.T) {
	setShort(t, true)
	t.Setenv("CI", "true")
	r := &recorder{TB: t}
	Program(r, "no-such-program")
	require.NotEmpty(t, r.skipped)
	require.Empty(t, r.failed)
}

func TestMissingProgramFailsInCI(t *testing.T) {
	setShort(t, false)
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
