//go:build !race

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// region is a cluster of processes, each with its own loopback address.
type region struct {
	t    *testing.T
	dir  string
	args []string // flags of all nodes
	// program is the one that nodes start with from now on.
	program string
	env     []string // variables that they get besides those of the test
	join    []string // addresses
	nodes   []*regionNode
}

type regionNode struct {
	*process
	name string
	web  string
	args []string
	// machine is the zero value for that of the test.
	machine machine
}

// newRegion starts n nodes that expect each other.
func newRegion(t *testing.T, n int) *region {
	t.Helper()
	r := planRegion(t, n)
	r.start()
	return r
}

// planRegion returns a region of n nodes that expect each other, and does not start them. All nodes have these flags.
func planRegion(t *testing.T, n int, args ...string) *region {
	t.Helper()
	r := &region{t: t, dir: t.TempDir(), program: binary, args: append([]string{"--cluster.name=e2e", "--web.enable-admin-api"}, args...)}
	for range n {
		r.add(fmt.Sprint("--cluster.bootstrap-expect=", n))
	}
	return r
}

func (r *region) start() {
	r.t.Helper()
	for _, node := range r.nodes {
		r.launch(node)
	}
	for _, node := range r.nodes {
		r.ready(node)
	}
}

// add adds a node to the region, and does not start it.
func (r *region) add(args ...string) *regionNode {
	r.t.Helper()
	number := len(r.join) + 1
	host := loopback.Host()
	gossip := loopback.At(host)
	r.join = append(r.join, gossip)
	n := &regionNode{
		name: fmt.Sprint("n", number),
		web:  loopback.At(host),
		args: append(args, "--cluster.advertise-host="+host, "--cluster.gossip-address="+gossip,
			"--cluster.rpc-address="+loopback.At(host)),
	}
	r.nodes = append(slices.Clip(r.nodes), n)
	return n
}

// launch starts a node, which keeps the data of its last run.
func (r *region) launch(n *regionNode) {
	r.t.Helper()
	args := slices.Concat([]string{r.program, "serve", "--node.name=" + n.name, "--storage.path=" + filepath.Join(r.dir, n.name)}, n.args, r.args)
	if n.machine.host == "" {
		args = append(args, "--web.listen-address="+n.web)
	}
	if len(r.join) > 0 { // Otherwise the node is standalone.
		args = append(args, "--cluster.join="+strings.Join(r.join, ","))
	}
	cmd := n.machine.command(args...)
	cmd.Env = append(os.Environ(), r.env...)
	logTo(r.t, cmd, filepath.Join(r.dir, n.name+".log"))
	require.NoError(r.t, cmd.Start())
	n.process = adopt(r.t, cmd)
}

func (r *region) ready(n *regionNode) {
	r.t.Helper()
	eventually(r.t, time.Minute, n.name+" is ready", func() bool { return r.isReady(n) })
}

func (r *region) isReady(n *regionNode) bool {
	resp, err := client.Get("http://" + n.web + "/-/ready")
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// status returns a node's view of the cluster.
func (r *region) status(n *regionNode) (s cluster.Status, err error) {
	resp, err := client.Get("http://" + n.web + "/api/v1/cluster/status")
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	answer := struct{ Data *cluster.Status }{&s}
	return s, json.NewDecoder(resp.Body).Decode(&answer)
}

// versions counts the living nodes by version, according to a node.
func (r *region) versions(n *regionNode) map[string]int {
	r.t.Helper()
	s, err := r.status(n)
	require.NoError(r.t, err)
	count := map[string]int{}
	for _, o := range s.Nodes {
		require.False(r.t, o.Incompatible, o.Name)
		if o.Health == "alive" {
			count[o.Software]++
		}
	}
	return count
}

// whole reports whether no node buffers anything for another one.
func (r *region) whole() bool {
	if len(r.join) == 0 { // A standalone node has no outbox.
		return true
	}
	for _, n := range r.nodes {
		if !strings.Contains(r.metrics(n), "\nbarograph_outbox_peers 0\n") {
			return false
		}
	}
	return true
}

// metrics returns a node's own metrics, or nothing if it does not answer.
func (r *region) metrics(n *regionNode) string { return r.text(n, "/metrics") }

// text returns a node's answer, or nothing if there is none.
func (r *region) text(n *regionNode, path string) string {
	resp, err := client.Get("http://" + n.web + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return ""
	}
	return string(text)
}

// regionLoad writes batches with one timestamp each to any node that accepts them, and counts those that were
// acknowledged.
type regionLoad struct {
	t          *testing.T
	nodes      atomic.Pointer[[]*regionNode] // for writes and queries
	pause      time.Duration                 // after each batch
	onClock    atomic.Bool                   // Batches get the current time, instead of the millisecond after the last batch.
	standalone bool                          // Acknowledgements come from no quorum.
	patient    bool                          // Writes wait for slow nodes instead of going to the next one.
	sent       atomic.Int64                  // batches that may exist
	acked      atomic.Int64                  // batches that must exist
	failed     atomic.Int64                  // writes and queries without a good answer
	refused    time.Duration                 // the longest time in which no batch was accepted
	first      int64                         // timestamp of the first batch, in milliseconds

	mu struct {
		sync.Mutex
		times []int64 // of the acknowledged batches
	}
}

// maxRefusal is how long writes may be refused while a node of a cluster dies, restarts, joins or drains.
const maxRefusal = 5 * time.Second

// run writes one batch after the other until ctx ends. If a node rejects a batch, it goes to the next node.
func (l *regionLoad) run(ctx context.Context) {
	s := &sender{id: 7}
	for i, at := 0, l.first; ctx.Err() == nil; i, at = i+1, at+1 {
		if l.onClock.Load() {
			at = max(at, time.Now().UnixMilli())
		}
		body := s.request(at)
		l.sent.Add(1)
		begin := time.Now()
		for n := i; !l.write(l.node(n), body); n++ {
			l.failed.Add(1)
			select { // Like a sender that was told to retry.
			case <-time.After(20 * time.Millisecond):
			case <-ctx.Done():
				return
			}
		}
		l.mu.Lock()
		l.mu.times = append(l.mu.times, at)
		l.mu.Unlock()
		l.acked.Add(1)
		l.refused = max(l.refused, time.Since(begin))
		time.Sleep(l.pause)
	}
}

// start runs the load until the returned function is called, which may be done more than once.
func (l *regionLoad) start() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// acknowledged returns the samples that run has had acknowledged so far.
func (l *regionLoad) acknowledged() sampleSet {
	l.mu.Lock()
	defer l.mu.Unlock()
	return sampleSet{metric: "kill_test", times: slices.Clone(l.mu.times)}
}

// node returns the node for a turn.
func (l *regionLoad) node(turn int) *regionNode {
	nodes := *l.nodes.Load()
	return nodes[turn%len(nodes)]
}

// history writes batches some hours apart, from before the load begins, and returns their number.
func (l *regionLoad) history() (batches int) {
	s := &sender{id: 7}
	for at := l.first - 20*24*time.Hour.Milliseconds(); at < l.first-time.Hour.Milliseconds(); at += 5 * time.Hour.Milliseconds() {
		l.mustWrite(l.node(batches), s.request(at))
		batches++
	}
	return batches
}

func (l *regionLoad) write(n *regionNode, body []byte) bool {
	if l.patient {
		return l.writeWithin(client.Timeout, n, body)
	}
	return l.writeWithin(senderTimeout, n, body)
}

// mustWrite requires that a node accepts a request, however slow the machine is.
func (l *regionLoad) mustWrite(n *regionNode, body []byte) {
	l.t.Helper()
	require.True(l.t, l.writeWithin(client.Timeout, n, body), "%s accepts a write", n.name)
}

func (l *regionLoad) writeWithin(timeout time.Duration, n *regionNode, body []byte) bool {
	taken, mode := remoteWriteWithin(timeout, n.web, body)
	if taken && !l.standalone && mode != "quorum; wal=batch" {
		l.t.Errorf("an acknowledgement has the mode %q", mode)
	}
	return taken
}

// senderTimeout is how long a sender waits before it tries again. A busy machine may exceed it.
const senderTimeout = 3 * time.Second

// remoteWrite sends a request that the caller can repeat, and returns whether it was accepted, and the guarantee of the
// acknowledgement.
func remoteWrite(addr string, body []byte) (taken bool, mode string) {
	return remoteWriteWithin(senderTimeout, addr, body)
}

func remoteWriteWithin(timeout time.Duration, addr string, body []byte) (taken bool, mode string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/api/v1/write", bytes.NewReader(body))
	if err != nil {
		panic(err)
	}
	req.Header.Set("Content-Encoding", "snappy")
	req.Header.Set("Content-Type", "application/x-protobuf")
	resp, err := client.Do(req)
	if err != nil {
		return false, ""
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	resp.Body.Close()
	return resp.StatusCode/100 == 2, resp.Header.Get("X-Barograph-Ack")
}

// count queries a node for the number of batches that all series have together.
func (l *regionLoad) count(ctx context.Context, n *regionNode) (batches float64, err error) {
	return l.countOver(ctx, n, "1h")
}

func (l *regionLoad) countOver(ctx context.Context, n *regionNode, times string) (batches float64, err error) {
	a := newAPI(l.t, n.web)
	v, _, _, err := a.Query(ctx, `sum(count_over_time(kill_test[`+times+`]))`, time.UnixMilli(l.first+int64(30*time.Minute/time.Millisecond)))
	if err != nil {
		return 0, err
	}
	if vector := v.(model.Vector); len(vector) > 0 {
		return float64(vector[0].Value) / seriesPerSender, nil
	}
	return 0, nil
}

// ask queries all living nodes in turn until ctx ends. No answer may lack batches acknowledged a second or more before,
// or have more than were sent.
func (l *regionLoad) ask(ctx context.Context) (answers int) {
	type mark struct {
		at    time.Time
		acked int64
	}
	var marks []mark
	for i := 0; ctx.Err() == nil; i++ {
		marks = append(marks, mark{time.Now(), l.acked.Load()})
		for len(marks) > 1 && time.Since(marks[1].at) >= time.Second {
			marks = marks[1:]
		}
		least := int64(0)
		if time.Since(marks[0].at) >= time.Second {
			least = marks[0].acked
		}
		n := l.node(i)
		got, err := l.count(ctx, n)
		if err == nil {
			answers++
			if most := l.sent.Load(); got < float64(least) || got > float64(most) {
				l.t.Errorf("%s has %g batches; %d were acknowledged, %d sent", n.name, got, least, most)
			}
		} else if ctx.Err() == nil {
			l.failed.Add(1)
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	return answers
}

// nextVersion builds the program with another version number.
func nextVersion(t *testing.T) (path, version string) {
	t.Helper()
	path, version = filepath.Join(t.TempDir(), "barograph"), "99.0.0"
	build := exec.Command("go", "build", "-o", path, "-ldflags=-s -w -X github.com/prometheus/common/version.Version="+version,
		"github.com/barograph-db/barograph/cmd/barograph")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path, version
}

// Three nodes continue under load when any one of them is killed. They also do when they are upgraded one after the
// other, and one is downgraded. No acknowledged sample is lost, and no answer is ever wrong.
func TestClusterUnderLoad(t *testing.T) {
	testenv.Long(t)
	beside(t)
	later, version := nextVersion(t)
	r := newRegion(t, 3)
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli()}
	load.nodes.Store(&r.nodes)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var loading sync.WaitGroup
	loading.Go(func() { load.run(ctx) })
	answers := 0
	loading.Go(func() { answers = load.ask(ctx) })
	progress := func(what string) {
		from := load.acked.Load()
		eventually(t, time.Minute, what+": writes go on", func() bool { return load.acked.Load() >= from+50 })
	}
	progress("all live")

	victim := r.nodes[1]
	victim.kill()
	progress(victim.name + " is dead")
	eventually(t, time.Minute, "the cluster notices that the node is dead", func() bool {
		s, err := r.status(r.nodes[0])
		return err == nil && s.Thin > 0
	})
	progress("its death is known")
	r.launch(victim)
	r.ready(victim)
	progress(victim.name + " is back")
	eventually(t, time.Minute, "the node has the samples that it missed", r.whole)

	restart := func(n *regionNode, upgraded int) {
		require.Zero(t, n.terminate(), "%s shuts down in order", n.name)
		r.launch(n)
		r.ready(n)
		progress(n.name + " was restarted")
		eventually(t, time.Minute, "all nodes have the samples that they missed", r.whole)
		for _, from := range r.nodes {
			eventually(t, time.Minute, "the node sees the versions of all nodes", func() bool {
				seen := r.versions(from)
				return seen[version] == upgraded && len(seen) <= 2
			})
		}
	}
	r.program = later
	for i, n := range r.nodes {
		restart(n, i+1)
	}
	r.program = binary
	restart(r.nodes[2], 2)
	stop()
	loading.Wait()
	eventually(t, time.Minute, "all nodes have all samples", r.whole)

	t.Logf("%d batches of %d series acknowledged, %d answers", load.acked.Load(), seriesPerSender, answers)
	checkTiming(t, "the longest refusal of writes", load.refused, maxRefusal)
	for _, n := range r.nodes {
		got, err := load.count(t.Context(), n)
		require.NoError(t, err)
		require.GreaterOrEqual(t, got, float64(load.acked.Load()), n.name)
		require.LessOrEqual(t, got, float64(load.sent.Load()), n.name)
	}
}
