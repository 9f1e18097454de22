//go:build !race

package e2e

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// testHost is the address of the test in its lan.
const testHost = "10.84.0.254"

// lan is a network of machines, with no route out. For each of them, the test is a client on another machine.
type lan struct {
	t        *testing.T
	machines int
}

// machine is a network namespace in a lan. The zero value is that of the test.
type machine struct {
	host string
	// enter is the beginning of a command line that runs there.
	enter []string
}

// ownLAN runs the test again in a process with a lan of its own. It returns nil in the first process.
func ownLAN(t *testing.T) *lan {
	t.Helper()
	testenv.Program(t, "ip")
	testenv.Program(t, "nsenter")
	if !ownLocalhost(t) {
		return nil
	}

	l := &lan{t: t}
	l.ip(nil, "link add name lan type bridge", "link set lan up", "address add "+testHost+"/24 dev lan")
	return l
}

func (l *lan) ip(enter []string, commands ...string) {
	l.t.Helper()
	for _, words := range commands {
		args := slices.Concat(enter, []string{"ip"}, strings.Fields(words))
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		require.NoError(l.t, err, "ip %s: %s", words, out)
	}
}

// add connects another machine.
func (l *lan) add() machine {
	l.t.Helper()
	keeper := exec.Command("sleep", "infinity")
	keeper.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	require.NoError(l.t, keeper.Start())
	adopt(l.t, keeper)

	l.machines++
	pid, cable := keeper.Process.Pid, fmt.Sprint("cable", l.machines)
	m := machine{host: fmt.Sprint("10.84.0.", l.machines), enter: []string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", pid)}}
	l.ip(nil, fmt.Sprintf("link add name %s type veth peer name eth0 netns %d", cable, pid), "link set "+cable+" master lan up")
	l.ip(m.enter, "link set lo up", "link set eth0 up", "address add "+m.host+"/24 dev eth0")
	return m
}

func (m machine) command(args ...string) *exec.Cmd {
	args = slices.Concat(m.enter, args)
	return exec.Command(args[0], args[1:]...)
}

// planCluster returns a cluster whose nodes have a machine each, and listen on the default ports.
func (l *lan) planCluster(size int, args ...string) *region {
	r := &region{t: l.t, dir: l.t.TempDir(), program: binary, args: append([]string{"--cluster.name=e2e", "--web.enable-admin-api"}, args...)}
	for range size {
		n := l.addNode(fmt.Sprint("--cluster.bootstrap-expect=", size))
		r.nodes, r.join = append(r.nodes, n), append(r.join, n.machine.host+":11015")
	}
	return r
}

// addNode returns a node on a new machine.
func (l *lan) addNode(args ...string) *regionNode {
	m := l.add()
	return &regionNode{name: fmt.Sprint("n", l.machines), web: m.host + ":11013", args: args, machine: m}
}
