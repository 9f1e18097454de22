//go:build !race

package e2e

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// succeed runs a command of barograph, and returns its output.
func succeed(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(binary, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// firstCount returns the first answer that a node gives, which may still be starting.
func firstCount(t *testing.T, load *regionLoad, n *regionNode) (batches float64) {
	t.Helper()
	eventually(t, time.Minute, n.name+" answers", func() bool {
		var err error
		batches, err = load.countOver(t.Context(), n, "30d")
		return err == nil
	})
	return batches
}

// Series that were deleted by mistake are restored while one node is down. That node has missed both the deletion and the
// restore, but answers correctly as soon as it is back. The series survive its repair, and are in later backups.
func TestUndoingADeletion(t *testing.T) {
	testenv.Long(t)
	beside(t)
	r := planRegion(t, 3)
	backups := filepath.Join(r.dir, "backups")
	r.configure("barograph: {backup: {url: '" + backups + "'}}")
	r.start()
	eventually(t, time.Minute, "there are three voters", func() bool { return r.voters() == 3 })
	n1, followers := r.roles() // A deletion that is forwarded to a leader that has just died fails.
	n2, n3 := followers[0], followers[1]
	url, from := "--url=http://"+n1.web, "--from="+backups
	load := &regionLoad{t: t, first: time.Now().UnixMilli()}
	load.nodes.Store(&r.nodes)
	all := float64(load.history())
	load.mustWrite(n1, (&sender{id: 7}).request(load.first)) // This batch stays in the head.
	all++
	r.backUpThrough(bucket.Config{}, n1)

	n3.kill()
	status, text := r.send(n1, http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=kill_test", "", "")
	require.Equal(t, http.StatusNoContent, status, text)
	r.backUpThrough(bucket.Config{}, n1)
	out := succeed(t, "restore", from, url, "--cluster=e2e")
	require.Zero(t, firstCount(t, load, n1), "a plain restore leaves out deleted samples")

	flags := regexp.MustCompile(`restore with (--as-of=\S+) --match='(.*)'`).FindStringSubmatch(out)
	require.NotNil(t, flags, out)
	succeed(t, "restore", from, url, flags[1], "--match="+flags[2])
	require.Equal(t, all, firstCount(t, load, n1))
	r.launch(n3)
	require.Equal(t, all, firstCount(t, load, n3))

	eventually(t, 2*time.Minute, "the node has repaired what it missed", func() bool {
		require.Equal(t, all, firstCount(t, load, n3))
		return r.metric(n3, "barograph_repair_samples_total") >= all*seriesPerSender && r.metric(n3, "barograph_repair_gaps") == 0 && r.whole()
	})
	for _, n := range r.nodes {
		require.Equal(t, all, firstCount(t, load, n), n.name)
	}

	r.backUpThrough(bucket.Config{}, n2)
	spare := &regionNode{name: "spare", web: loopback.Address()}
	barograph(t, filepath.Join(r.dir, spare.name), spare.web)
	succeed(t, "restore", from, "--url=http://"+spare.web)
	require.Equal(t, all, firstCount(t, load, spare))
}

// The commands in docs/operations/backup.md work as typed.
func TestBackupManual(t *testing.T) {
	testenv.Long(t)
	beside(t)
	testenv.Program(t, "curl")
	if !ownLocalhost(t) {
		return
	}
	const ready = "http://localhost:11013/-/ready"
	p := openPage(t, "operations/backup.md")
	p.run("cat > barograph.yml")
	node := p.serve("barograph serve", ready)
	eventually(t, time.Minute, "the node stores its own metrics", func() bool { return len(now(t, newAPI(t, "localhost:11013"), "up")) > 0 })
	scraped := time.Now()
	hasFirstScrape := func(addr string) bool {
		return strings.Contains(ask(t, addr, "/api/v1/query?query=up&time="+scraped.UTC().Format(time.RFC3339Nano)), `"job":"barograph"`)
	}
	require.Regexp(t, `(?s)is complete.*TIME +STATE.*No problems were found`, p.run("barograph backup now"))

	p.serve("barograph serve", "http://localhost:12013/-/ready")
	p.run("barograph restore")
	require.True(t, hasFirstScrape("localhost:12013"))

	p.run("before=")
	require.True(t, hasFirstScrape("localhost:11013"))
	succeed(t, "backup", "now")

	node.kill()
	p.serve("barograph serve", ready)
	require.False(t, hasFirstScrape("localhost:11013"))
	p.run("barograph restore")
	require.True(t, hasFirstScrape("localhost:11013"))
	require.Empty(t, p.left)
}
