package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// problem is an entry in the API's list of problems.
type problem struct{ ID, Severity, Node, Text, Mend, Command string }

// The budgets for the time until a problem is named, and until a solved problem is gone.
var (
	naming   = budget{"naming the problem", 15 * time.Second}
	clearing = budget{"clearing the problem", time.Minute}
)

// recoveryPatience limits the wait for a cluster to recover from a problem.
const recoveryPatience = 3 * time.Minute

func (n *node) problems() []problem {
	n.t.Helper()
	var told struct{ Problems []problem }
	n.get("/api/v1/status/problems", nil, &told)
	return told.Problems
}

// problem waits until the node reports a problem.
func (n *node) problem(id, of string) (found problem) {
	n.t.Helper()
	began := time.Now()
	eventually(n.t, patience, fmt.Sprintf("%s tells of %s of %q", n.name, id, of), func() bool {
		for _, p := range n.problems() {
			if p.ID == id && p.Node == of {
				found = p
				return true
			}
		}
		return false
	})
	naming.report(n.t, time.Since(began))
	return found
}

// well waits until all problems are gone, except for those that end by themselves.
func (n *node) well() {
	n.t.Helper()
	var list []problem
	defer func() {
		if n.t.Failed() {
			n.t.Logf("wrong: %+v", list)
		}
	}()
	eventually(n.t, recoveryPatience, "nothing is wrong any more", func() bool {
		list = slices.DeleteFunc(n.problems(), func(p problem) bool { return p.Severity == "info" })
		return len(list) == 0
	})
}

// shell runs a command exactly as written, with the barograph under test.
func shell(t *testing.T, command string) string {
	t.Helper()
	cmd := exec.Command("sh", "-c", command)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", command, out)
	return string(out)
}

// statuses returns the status codes of a write, and of a query of the last minutes.
func (n *node) statuses() (write, query int) {
	n.t.Helper()
	resp, err := client.Post(n.url+"/api/v1/import/prometheus", "text/plain", strings.NewReader("a 1\nb 2\nc 3\n"))
	require.NoError(n.t, err)
	resp.Body.Close()
	write = resp.StatusCode
	resp, err = client.Get(n.url + "/api/v1/query?" + url.Values{"query": {"count({__name__!=''})"}}.Encode())
	require.NoError(n.t, err)
	resp.Body.Close()
	return write, resp.StatusCode
}

// smallDisk gives a node that was not started yet a disk of its own for its data, with this number of MiB. While the
// node runs, the test reaches the disk by path.
func (n *node) smallDisk(size int) (path func() string, err error) {
	n.t.Helper()
	data := filepath.Join(n.dir, "data")
	require.NoError(n.t, os.MkdirAll(data, 0o755))
	if out, err := exec.Command("unshare", "-rm", "mount", "-t", "tmpfs", "tmpfs", data).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("no file systems can be mounted here: %w %s", err, out)
	}
	script := fmt.Sprintf("#!/bin/sh\nexec unshare -rm sh -c 'mount -t tmpfs -o size=%dm tmpfs \"$0\" && exec \"$@\"' %s %s \"$@\"\n", size, data, binary)
	n.program = filepath.Join(n.dir, "barograph")
	require.NoError(n.t, os.WriteFile(n.program, []byte(script), 0o755))
	return func() string { return filepath.Join("/proc", strconv.Itoa(n.cmd.Process.Pid), "root", data) }, nil
}

// TestProblems has problems that can be solved while all nodes run. An open page names each of them, and the page's
// instructions solve it.
func TestProblems(t *testing.T) {
	t.Parallel()
	nodes := prepareCluster(t, 3, "")
	disk, noDisk := nodes[1].smallDisk(256)
	clock := filepath.Join(nodes[2].dir, "clock")
	nodes[2].env = []string{clockEnv + "=" + clock}
	startCluster(nodes)
	nodes[0].well()
	of := func(t *testing.T) (all []*node) {
		for _, n := range nodes {
			all = append(all, n.of(t))
		}
		return all
	}
	t.Run("full disk", func(t *testing.T) {
		if noDisk != nil {
			t.Skip(noDisk)
		}
		fullDisk(t, of(t), disk())
	})
	t.Run("wrong clock", func(t *testing.T) {
		if os.Getenv(binaryEnv) != "" {
			t.Skip(binaryEnv + " names a node whose clock can't be set")
		}
		wrongClock(t, of(t), clock)
	})
	t.Run("commands", func(t *testing.T) { commands(t, of(t)) })
	nodes[0].well()
}

// names checks that an open page names a problem. Nodes and pages poll each other, which a busy machine may delay, so
// with -budgets the best of three attempts counts. The problem is solved between attempts.
func (w *tab) names(text string, wrong, right func()) {
	w.t.Helper()
	for try := 1; ; try++ {
		wrong()
		began := time.Now()
		w.shows(text)
		if took := time.Since(began); !naming.exceeded(took) || try == 3 {
			naming.report(w.t, took)
			return
		}
		right()
		w.until(fmt.Sprintf("!document.body.innerText.includes(%q)", text))
	}
}

// gone waits until the node no longer reports a problem.
func (n *node) gone(id string, b budget) {
	n.t.Helper()
	began := time.Now()
	eventually(n.t, recoveryPatience, n.name+" does not tell of "+id, func() bool {
		return !slices.ContainsFunc(n.problems(), func(p problem) bool { return p.ID == id })
	})
	b.report(n.t, time.Since(began))
}

// A disk becomes full. The page names the problem and the node, and once there is as much space as the page asks for,
// the problem is gone.
func fullDisk(t *testing.T, nodes []*node, disk string) {
	n1, n2 := nodes[0], nodes[1]
	w := newTab(t, telephone)
	w.open(n1.url + "/alerts")
	file := filepath.Join(disk, "other")
	other, err := os.Create(file)
	require.NoError(t, err)
	defer other.Close()
	free := func() int64 {
		var s syscall.Statfs_t
		require.NoError(t, syscall.Statfs(disk, &s))
		return int64(s.Bavail) * s.Bsize
	}
	w.names("The disk of n2 is full", func() {
		require.NoError(t, syscall.Fallocate(int(other.Fd()), 0, 0, free()-40<<20))
	}, func() {
		require.NoError(t, other.Truncate(0))
	})
	w.looks("disk-full")
	p := n1.problem("disk-full", "n2")
	for _, n := range nodes { // This is what the problem's text says.
		write, query := n.statuses()
		require.Equal(t, n == n2, write == http.StatusServiceUnavailable, "%s answers %d", n.name, write)
		require.Equal(t, http.StatusOK, query)
	}

	enough := regexp.MustCompile(`until (\d+)MiB are free`).FindStringSubmatch(p.Mend)
	require.NotNil(t, enough, p.Mend)
	mib, err := strconv.Atoi(enough[1])
	require.NoError(t, err)
	size, err := other.Seek(0, io.SeekEnd)
	require.NoError(t, err)
	require.NoError(t, other.Truncate(size-int64(mib)<<20+free()-1<<20))
	n1.gone("disk-full", clearing)
	require.NoError(t, os.Remove(file))
}

// The clock of a node is wrong, and is corrected as the page says. The file says how far the clock is ahead.
func wrongClock(t *testing.T, nodes []*node, clock string) {
	n1, n3 := nodes[0], nodes[2]
	w := newTab(t, desk)
	w.open(n1.url + "/rules")
	set := func(ahead string) func() {
		return func() { require.NoError(t, os.WriteFile(clock, []byte(ahead), 0o644)) }
	}
	w.names("The clock of n3 is 1h0m0s behind", set("-1h"), set("0s"))
	require.Equal(t, "timedatectl set-ntp true", n1.problem("clock-wrong", "n3").Command)
	n3.problem("clock-wrong", "n3")
	set("0s")() // NTP does the same.
	n1.gone("clock-wrong", clearing)
}

// A command on the page solves its problem when it is run unchanged, whatever the node's name.
func commands(t *testing.T, nodes []*node) {
	n1, n2 := nodes[0], nodes[1]
	file := filepath.Join(n2.dir, "barograph.yml")
	require.NoError(t, os.WriteFile(file, []byte("global: {scrape_interval: soon}"), 0o644))
	require.NoError(t, n2.cmd.Process.Signal(syscall.SIGHUP))
	p := n1.problem("config-refused", "n2")
	w := newTab(t, telephone)
	w.open(n1.url + "/problems")
	w.shows(p.Command)
	w.looks("problem-command")
	require.NoError(t, os.WriteFile(file, nil, 0o644)) // The file is corrected.
	shell(t, p.Command)
	n1.gone("config-refused", clearing)

	// A machine is lost for good. Its node has a name that is hard to quote.
	host := argument(n1, "--cluster.advertise-host=")
	odd := prepare(t, "it's $(odd)", "", "--cluster.name="+argument(n1, "--cluster.name="), "--cluster.join="+argument(n1, "--cluster.gossip-address="),
		"--cluster.advertise-host="+host, "--cluster.gossip-address="+loopback.At(host), "--cluster.rpc-address="+loopback.At(host))
	odd.start()
	odd.ready()
	odd.kill()
	p = n1.problem("node-dead", odd.name)
	require.Contains(t, p.Command, `'it'\''s $(odd)'`)
	shell(t, p.Command)
	n1.gone("node-dead", budget{"forgetting a removed node", naming.most})
}

// One of three nodes dies, then a second one, whose page is open. The page names them and the consequences, links to a
// living node, and its instructions solve the problem.
func TestDeadNodes(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, "")
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]
	n1.well()
	w := newTab(t, desk)
	w.open(n1.url + "/problems")
	w.shows("No problems detected.")
	w.open(n1.url + "/cluster")
	w.until("document.querySelectorAll('.cluster tbody tr').length === 3")
	w.until(rowOf("n3") + ".innerText.includes('%)') && " + rowOf("n3") + ".innerText.includes('in sync')")
	w.shows("Any one node can stop without interrupting writes or queries")
	require.NotContains(t, w.eval("document.querySelector('.cluster').innerText"), "unknown")
	w.looks("cluster")

	began := time.Now()
	n3.kill()
	w.shows("n3 is dead")
	w.until("document.querySelector('.cluster tbody tr').innerText.startsWith('n3') && " + rowOf("n3") + ".cells[1].textContent === 'dead'")
	naming.report(t, time.Since(began))
	w.shows("If any node stops now, writes and queries will fail")
	w.looks("cluster-dead")
	require.Equal(t, "critical", n1.problem("node-dead", "n3").Severity)
	write, query := n1.statuses()
	require.Equal(t, []int{200, 200}, []int{write, query}, "writes and queries continue without the node")

	silent := newTab(t, telephone)
	silent.open(n2.url + "/cluster")
	silent.until("document.querySelectorAll('.cluster tbody tr').length === 3")
	began = time.Now()
	n2.kill()
	w.shows("Writes get 503")
	naming.report(t, time.Since(began))
	silent.until("document.querySelector('.living')?.innerText === 'Continue on n1.'")
	silent.looks("cluster-silent")
	silent.tabTo(".living a")
	silent.press(kb.Enter)
	silent.until(rowOf("n1") + "?.innerText.includes('this node') && " + rowOf("n2") + "?.cells[1].textContent === 'dead'")
	silent.shows("too few of their replicas are alive")
	silent.looks("cluster-two-dead")
	silent.forgive() // Requests to the dead node have failed.
	w.open(n1.url + "/problems")
	w.shows("n2 is dead")
	w.looks("problems")
	n1.problem("queries-fail", "")
	n1.problem("voters-no-leader", "")
	write, query = n1.statuses()
	require.Equal(t, []int{503, 503}, []int{write, query})
	require.Contains(t, shell(t, "barograph cluster status --url="+n1.url), "Writes get 503")

	n2.start()
	began = time.Now()
	eventually(t, recoveryPatience, "one of the two is enough", func() bool {
		write, query = n1.statuses()
		return write == http.StatusOK && query == http.StatusOK
	})
	clearing.report(t, time.Since(began))

	began = time.Now()
	eventually(t, recoveryPatience, "only one is dead", func() bool {
		for _, p := range n1.problems() {
			if p.Severity == "critical" && p.ID != "node-dead" {
				return false
			}
		}
		return true
	})
	budget{"clearing the consequences", naming.most}.report(t, time.Since(began))

	n3.start()
	n1.well()
	w.shows("No problems detected.")
	w.forgive() // Some requests have failed.
}

// argument returns the value of a node's flag.
func argument(n *node, flag string) string {
	for _, a := range n.args {
		if value, ok := strings.CutPrefix(a, flag); ok {
			return value
		}
	}
	n.t.Fatalf("%s has no %s", n.name, flag)
	return ""
}

// A page whose own node has died reports that.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	w := newTab(t, telephone)
	w.open(n.url + "/rules")
	n.kill()
	w.shows("This node has not responded since")
	w.looks("silent-node")
	n.start()
	n.ready()
	w.until("!document.body.innerText.includes('has not responded')")
	w.forgive() // Some requests have failed.
}
