//go:build !race

package e2e

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const (
	binaryEnv    = "BAROGRAPH_E2E_BINARY"    // the barograph to test, so that it is built only once
	programsEnv  = "BAROGRAPH_E2E_PROGRAMS"  // the programDir of the first process
	localhostEnv = "BAROGRAPH_E2E_LOCALHOST" // the test that has its own localhost
)

// ownLocalhost runs the test again in a process with a network of its own. There the test and its programs can use the
// ports that users' files and our pages name. It reports whether this is that process.
func ownLocalhost(t *testing.T) bool {
	t.Helper()
	if os.Getenv(localhostEnv) == t.Name() {
		raiseLoopback(t)
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	if end, ok := t.Deadline(); ok {
		cmd.Args = append(cmd.Args, "-test.timeout="+time.Until(end).String())
	}
	cmd.Env = append(os.Environ(), localhostEnv+"="+t.Name(), binaryEnv+"="+binary, programsEnv+"="+programDir)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig:   syscall.SIGKILL,
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Skipf("no process can have its own network here: %v", err)
	}
	err := cmd.Wait()
	if err == nil && strings.Contains(out.String(), "--- SKIP: "+t.Name()) {
		t.Skip(out.String())
	}
	require.NoError(t, err, out.String())
	return false
}

// raiseLoopback enables 127.0.0.1 in the new network.
func raiseLoopback(t *testing.T) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	require.NoError(t, err)
	lo.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	if err := unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo); err != nil {
		t.Skipf("localhost can't be enabled in a new network: %v", err)
	}
}
