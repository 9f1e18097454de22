//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// spreadGroups is a number of groups of which each node owns some.
const spreadGroups = 40

// pushedRegion is a cluster or a standalone node that has pushed groups, and changes its release.
type pushedRegion struct {
	*region
	configFile string
	ports      []string // the push port of each node
}

// Pushed groups, including a shared one, survive an upgrade and its rollback, whichever release has written their lists. While the
// releases are mixed, each forwards pushes and deletions to the other.
func TestPushesAcrossReleases(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	for name, size := range rollbackSizes {
		t.Run(name, func(t *testing.T) {
			r := newPushedRegion(t, size, previous)
			r.pushGroups("old")
			r.switchTo(binary)
			r.requireRepeats("old")

			r.pushGroups("new")
			r.switchTo(previous)
			r.requireRepeats("old")
			r.requireRepeats("new")
			r.requireOthersEnd("new")

			r.switchTo(binary)
			r.requireRepeats("old")
			r.requireOthersEnd("old")
		})
	}
}

func newPushedRegion(t *testing.T, size int, program string) *pushedRegion {
	r := &pushedRegion{region: planRegion(t, size), configFile: filepath.Join(t.TempDir(), "barograph.yml")}
	if size == 1 {
		r.args, r.join = nil, nil
		r.nodes = []*regionNode{{name: "standalone", web: loopback.Address()}}
	}
	for _, n := range r.nodes {
		port := loopback.Address()
		r.ports, n.args = append(r.ports, port), append(n.args, "--push.listen-address="+port)
	}
	r.program = program
	r.args = append(r.args, "--config.file="+r.configFile, "--web.enable-lifecycle")
	r.writeInterval("1s")
	r.start()
	return r
}

// writeInterval sets barograph.push.interval for the next start or reload.
func (r *pushedRegion) writeInterval(interval string) {
	require.NoError(r.t, os.WriteFile(r.configFile, []byte("barograph: {push: {interval: "+interval+"}}"), 0o600))
}

// reloadInterval changes barograph.push.interval on all nodes.
func (r *pushedRegion) reloadInterval(interval string) {
	r.writeInterval(interval)
	for _, n := range r.nodes {
		status, response := r.send(n, http.MethodPost, "/-/reload", "", "")
		require.Equal(r.t, http.StatusOK, status, response)
	}
}

func (r *pushedRegion) push(n *regionNode, method, group, text string) {
	r.t.Helper()
	status, response := r.send(n, method, "/metrics/job/"+group, "text/plain", text)
	require.Less(r.t, status, http.StatusMultipleChoices, response)
}

// pushAsTaskManager pushes the series of one process to the shared group of a job.
func (r *pushedRegion) pushAsTaskManager(job string, id, value int) {
	r.push(r.nodes[id%len(r.nodes)], http.MethodPut, job, fmt.Sprintf("flink_records{tm_id=\"%d\"} %d\n", id, value))
}

// awaitOwners waits until every node repeats its groups, which it does only once all agree on the owners. Until then, two nodes may
// each get some of the pushes to a shared group, and neither sees its processes take turns.
func (r *pushedRegion) awaitOwners() {
	for i := range spreadGroups {
		r.push(r.nodes[0], http.MethodPut, fmt.Sprint("probe/instance/", i), "probe_value 1\n")
	}
	r.allReturn(map[string]int{fmt.Sprintf("count(timestamp(probe_value) > %d)", time.Now().Unix()+1): spreadGroups})
}

// deleteProbes deletes the groups of awaitOwners.
func (r *pushedRegion) deleteProbes() {
	for i := range spreadGroups {
		r.push(r.nodes[0], http.MethodDelete, fmt.Sprint("probe/instance/", i), "")
	}
}

// pushGroups pushes groups of several kinds for a job. None of them is repeated until the nodes restart.
func (r *pushedRegion) pushGroups(job string) {
	r.awaitOwners()

	// With a short interval, the series that a process leaves out would end before the restart.
	r.reloadInterval("1h")
	r.writeInterval("1s")

	// After the second round, the group's list has the series of all processes.
	for round := range 2 {
		for id := 1; id <= taskManagers; id++ {
			r.pushAsTaskManager(job, id, 100*id+round)
		}
	}
	n := r.nodes[0]
	r.push(n, http.MethodPost, job+"/host/a", "agent_files 11\n")
	r.push(n, http.MethodPost, job+"/host/a", "agent_queued 12\n")
	r.push(n, http.MethodPut, job+"/host/gone", "agent_files 1000\n")
	r.push(n, http.MethodDelete, job+"/host/gone", "")
}

// switchTo does a rolling restart with another program. After the first node of a cluster, it checks the forwarding of pushes.
func (r *pushedRegion) switchTo(program string) {
	for i, n := range r.nodes {
		r.restartWith(n, program)
		eventually(r.t, time.Minute, n.name+" has caught up", r.complete)
		if i == 0 && len(r.nodes) > 1 {
			r.requireForwarding(n, r.nodes[1])
			r.requireForwarding(r.nodes[1], n)
		}
	}
}

// requireRepeats requires that the groups of pushGroups go on with their last values, and that the deleted one does not.
func (r *pushedRegion) requireRepeats(job string) {
	sumOfNew := func(metric string) string {
		return fmt.Sprintf("sum(%s{job=%q} and timestamp(%[1]s{job=%[2]q}) > %d)", metric, job, time.Now().Unix()+1)
	}
	r.allReturn(map[string]int{sumOfNew("flink_records"): 101 + 201 + 301, sumOfNew("agent_files"): 11, sumOfNew("agent_queued"): 12})
}

// requireOthersEnd has one process push to the shared group of a job, and requires that the series of the others end.
func (r *pushedRegion) requireOthersEnd(job string) {
	const id, value = 1, 102
	r.pushAsTaskManager(job, id, value)
	r.allReturn(map[string]int{fmt.Sprintf("sum(flink_records{job=%q})", job): value})
}

// requireForwarding pushes and deletes groups on one node, and requires that another one has handled some of each as their owner.
func (r *pushedRegion) requireForwarding(from, owner *regionNode) {
	each := func(method, text string) {
		for i := range spreadGroups {
			r.push(from, method, fmt.Sprint("forwarded/instance/", i), text)
		}
	}

	// A node that has just restarted may not own any groups yet.
	value := 0
	eventually(r.t, time.Minute, from.name+" forwards pushes to "+owner.name, func() bool {
		before := r.handledPushes(owner, http.StatusOK)
		value++
		each(http.MethodPut, fmt.Sprintln("forwarded_value", value))
		return r.handledPushes(owner, http.StatusOK) > before
	})
	r.allReturn(map[string]int{"sum(forwarded_value)": spreadGroups * value})

	before := r.handledPushes(owner, http.StatusAccepted)
	each(http.MethodDelete, "")
	require.Greater(r.t, r.handledPushes(owner, http.StatusAccepted), before, "%s forwards deletions to %s", from.name, owner.name)
	r.allReturn(map[string]int{"absent(forwarded_value)": 1})
}

// handledPushes returns the number of pushes or deletions that a node has answered with a status, without forwarding them.
func (r *pushedRegion) handledPushes(n *regionNode, status int) int {
	pattern := fmt.Sprintf(`(?m)^barograph_ingest_requests_total\{code="%d",protocol="push"\} (\d+)$`, status)
	match := regexp.MustCompile(pattern).FindStringSubmatch(r.metrics(n))
	if match == nil {
		return 0
	}
	count, err := strconv.Atoi(match[1])
	require.NoError(r.t, err)
	return count
}
