package coveragetest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

const (
	homeRegion = "home"
	// seriesCount is the number of series of the metric "some" in a region. Each has one sample, with the value 1.
	seriesCount = 64

	day = 24 * time.Hour
	// timeout ends the wait for something that must happen.
	timeout      = 3 * time.Minute
	pollInterval = 250 * time.Millisecond
)

// Process describes one run of a node.
type Process struct {
	Name string
	// Old asks for the previous release.
	Old bool
	// Clustered is set unless the node is standalone.
	Clustered bool
	// Flags has those of barograph serve, except for the name, the data directory and the node's own addresses.
	Flags []string
}

// Machines run nodes. A machine keeps its addresses and its data between processes.
type Machines interface {
	// Add creates a machine, and returns its HTTP and gossip addresses.
	Add(name string) (web, gossip string)
	Start(Process)
	Stop(name string)
	Kill(name string)
}

// Options of a test. All but Mixed are required.
type Options struct {
	Machines Machines
	// Client reaches the machines, and Backups is a directory that they share.
	Client  *http.Client
	Backups bucket.Config
	// Patience is how long a reader is watched that is expected to wait.
	Patience time.Duration
	// Mixed runs the previous release on one node of each cluster, at the other site, and in other regions.
	Mixed bool
}

type node struct {
	Process
	url, gossip string
	running     bool
	hasRules    bool
	keys        []string // under barograph in its configuration file
}

// world has the nodes of one scenario.
type world struct {
	t    *testing.T
	opts Options
	dir  string
	// old is the time of the samples that go missing.
	old time.Time

	// members are the nodes of the site under test, and home is the one that is read. It runs this release.
	members  []*node
	home     *node
	follower *node // the standby
	// global is set if there is a second region with the same samples.
	global bool
}

func newWorld(t *testing.T, opts Options) *world {
	w := &world{t: t, opts: opts, dir: t.TempDir(), old: time.Now().Truncate(day).Add(-5*day + 12*time.Hour)}

	text := fmt.Sprintf("groups: [{name: g, interval: 2s, rules: [{record: recorded, expr: %q}]}]", w.sum())
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "rules.yml"), []byte(text), 0o600))
	return w
}

// sum returns an expression that counts the old samples, whenever it is evaluated.
func (w *world) sum() string { return fmt.Sprintf("sum(some @ %d)", w.old.Unix()) }

func (w *world) newNode(name, region string) *node {
	web, gossip := w.opts.Machines.Add(name)
	n := &node{Name: name, url: "http://" + web, gossip: gossip}
	n.Flags = []string{
		"--config.file=" + w.configFile(n), "--cluster.region=" + region, "--web.enable-admin-api", "--web.enable-lifecycle",
		"--storage.retention=7d",
		"--query.lookback-delta=7d", // Federation reads no further back.
		"--rules.alert.grace=1s",    // There are no senders to wait for after a restart.
	}
	w.configure(n)
	return n
}

func (w *world) newMember(name string, flags ...string) *node {
	n := w.newNode(name, homeRegion)
	n.Flags = slices.Concat(n.Flags, flags, []string{"--cluster.name=test", "--cluster.shards=16"})
	n.Old, n.Clustered = w.opts.Mixed, true
	return n
}

func (w *world) configFile(n *node) string { return filepath.Join(w.dir, n.Name+".yml") }

// configure adds keys to the configuration file of a node.
func (w *world) configure(n *node, keys ...string) {
	n.keys = append(n.keys, keys...)
	text := "barograph: {self_scrape: {enabled: false}, " + strings.Join(n.keys, ", ") + "}\n"
	if n.hasRules {
		text += "rule_files: [rules.yml]\n"
	}
	require.NoError(w.t, os.WriteFile(w.configFile(n), []byte(text), 0o600))
}

func regionKey(name string, at *node) string {
	return fmt.Sprintf("regions: [{name: %s, urls: [%q], timeout: 1m}]", name, at.url)
}

func (w *world) start(nodes ...*node) {
	for _, n := range nodes {
		w.opts.Machines.Start(n.Process)
		n.running = true
	}
	for _, n := range nodes {
		w.await(n.Name+" is ready", func() error { return w.send(http.MethodGet, n.url+"/-/ready", "").err })
	}
}

func (w *world) stop(n *node) {
	w.opts.Machines.Stop(n.Name)
	n.running = false
	w.opts.Client.CloseIdleConnections()
}

func (w *world) kill(nodes ...*node) (restart func()) {
	for _, n := range nodes {
		w.opts.Machines.Kill(n.Name)
		n.running = false
	}
	return func() { w.start(nodes...) }
}

// startSharded starts two nodes with half of the shards each. The home node is the only voter, so it always leads.
func (w *world) startSharded() (peer *node) {
	w.startCluster(2, "--cluster.replication-factor=1")
	return w.members[1]
}

// startReplicated starts three nodes that have all shards.
func (w *world) startReplicated(flags ...string) (second, last *node) {
	w.startCluster(3, append(flags, "--cluster.replication-factor=3")...)
	return w.members[1], w.members[2]
}

// startCluster starts and fills a cluster. With Options.Mixed, it is in the middle of an upgrade, with the last member to go.
func (w *world) startCluster(size int, flags ...string) {
	var join []string
	for i := range size {
		n := w.newMember(fmt.Sprint("n", i), flags...)
		w.members, join = append(w.members, n), append(join, n.gossip)
	}
	for _, n := range w.members {
		n.Flags = append(n.Flags, "--cluster.join="+strings.Join(join, ","), fmt.Sprint("--cluster.bootstrap-expect=", size))
	}
	w.start(w.members...)

	leader := w.settle()
	first := slices.IndexFunc(w.members, func(n *node) bool { return n.Name == leader })
	w.members[0], w.members[first] = w.members[first], w.members[0]
	w.home = w.members[0]

	for _, n := range w.members[:size-1] {
		if n.Old {
			w.stop(n)
			n.Old = false
			w.start(n)
			w.settle()
		}
	}

	w.fill(w.home)
	w.settle()
	for _, n := range w.members {
		reading{world: w, node: n}.awaitCause()
	}
}

// fill writes the old samples, and a newer day that a size limit spares.
func (w *world) fill(n *node) {
	var text strings.Builder
	for i := range seriesCount {
		fmt.Fprintf(&text, "some{i=\"%d\"} 1 %d\n", i, w.old.UnixMilli())
		fmt.Fprintf(&text, "newer{i=\"%d\"} 1 %d\n", i, w.old.Add(3*day).UnixMilli())
	}
	w.post(n, "/api/v1/import/prometheus", text.String())
}

// startObserver starts a node of another region, which reads this one through the given node.
func (w *world) startObserver(through *node, old bool) *node {
	name := "observer-of-" + through.Name
	if old {
		name = "old-" + name
	}
	n := w.newNode(name, "outside")
	n.Old = old
	w.configure(n, regionKey(homeRegion, through))
	w.start(n)
	return n
}

// loadRule reloads the members with the rule file. A new group goes to the leader.
func (w *world) loadRule() {
	for _, n := range w.members {
		n.hasRules = !w.global // The file is under global_rules then.
		w.configure(n)
		if n.running {
			w.post(n, "/-/reload", "")
		}
	}
}

// startKeepers starts the rule, backups and a standby. Had the last two run before the fault, they would have all samples.
func (w *world) startKeepers() {
	for _, n := range w.members {
		w.configure(n, fmt.Sprintf("backup: {url: %q}", w.opts.Backups.URL))
	}
	w.loadRule()

	w.follower = w.newNode("standby", homeRegion)
	w.configure(w.follower, fmt.Sprintf("follow: {every: 2s, urls: [%q]}", w.home.url))
	w.start(w.follower)
}

func (w *world) status(n *node) (status cluster.Status, _ error) {
	err := w.send(http.MethodGet, n.url+"/api/v1/cluster/status", "").decode(&status)
	return status, err
}

// settle waits until all members see a cluster at rest, and returns the name of its leader.
func (w *world) settle() (leader string) {
	for _, n := range w.members {
		w.await(n.Name+" sees the cluster at rest", func() error {
			status, err := w.status(n)
			if err != nil {
				return err
			}
			if !atRest(status, len(w.members)) {
				return fmt.Errorf("its status is %+v", status)
			}
			for _, member := range status.Nodes {
				if member.ID == status.Leader {
					leader = member.Name
				}
			}
			return nil
		})
	}
	return leader
}

func atRest(status cluster.Status, size int) bool {
	serving, voters := 0, 0
	for _, n := range status.Nodes {
		if n.Health == "alive" && n.Replicas > 0 && len(n.Gaps) == 0 {
			serving++
		}
		if n.Voter {
			voters++
		}
	}

	oddSize := size - (size+1)%2
	hasQuorum := status.Leader != "" && voters == oddSize
	return hasQuorum && serving == size && status.Moving+status.Waiting == 0
}

// post sends a request until it is accepted.
func (w *world) post(n *node, path, body string) {
	w.await(n.Name+" accepts "+path, func() error { return w.send(http.MethodPost, n.url+path, body).err })
}

// await ends the test unless a condition returns nil in time.
func (w *world) await(what string, condition func() error) {
	began := time.Now()
	var err error
	poll(timeout, func() bool {
		err = condition()
		return err == nil
	})
	require.NoError(w.t, err, what)
	w.t.Logf("%s after %s", what, time.Since(began).Round(time.Millisecond))
}

// poll reports whether a condition has become true within a time.
func poll(within time.Duration, condition func() bool) bool {
	for began := time.Now(); !condition(); time.Sleep(pollInterval + time.Since(began)/8) {
		if time.Since(began) > within {
			return false
		}
	}
	return true
}
