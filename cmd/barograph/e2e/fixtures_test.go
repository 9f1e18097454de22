//go:build !race

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/feed/backup/bucket"
)

var writeFixtures = flag.Bool("fixtures.write", false, "build the releases whose fixtures are missing, and let them write these")

// A fixture has the data directories of three nodes that were killed, of which the third has missed the last writes. Those of
// release 0.3.0 also have downsampled days, pushed groups and a destination of remote write, and come with their backup.
type fixture struct {
	// Answers has the release's responses to requests for samples, by path.
	Answers map[string]json.RawMessage
	// Rules are the groups that were put through the API.
	Rules string
}

const (
	fixtureFile = "fixture.json"
	// fixtureRetention keeps the samples of a fixture as they are.
	fixtureRetention = "--storage.retention=99y,5m:100y"
	// unreachable is a destination of remote write that refuses connections.
	unreachable = "remote_write: [{url: 'http://127.0.0.1:1/write'}]\n"
)

// A cluster that is started on the data directories of a release answers as that did, and so does one that its backup is restored into.
func TestFixturesOfReleases(t *testing.T) {
	releases := []release{release01, release03}
	for _, rel := range releases {
		if _, err := os.Stat(rel.fixture()); err != nil && *writeFixtures {
			rel.writeFixture(t)
		}
	}
	beside(t)
	for _, rel := range releases {
		t.Run(string(rel), func(t *testing.T) {
			r := planRegion(t, 3, fixtureRetention)
			rel.unpack(t, r.dir)
			var f fixture
			text, err := os.ReadFile(filepath.Join(r.dir, fixtureFile))
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(text, &f))
			if rel == release01 {
				r.configure(unreachable)
				r.start()
				f.check(r)
				requireNotSending(t, r.nodes[0].web)
				return
			}
			backup := bucket.Config{URL: "file://" + filepath.Join(r.dir, "backup")}
			restore := func() {
				target := planRegion(t, 1, fixtureRetention)
				target.start()
				mustRun(t, backup, "restore", "--from="+backup.URL, "--url=http://"+target.nodes[0].web)
				f.check(target)
				target.killAll()
			}
			restore()
			r.configure(backupConfig(backup) + "  push: {interval: 1s}\n" + unreachable) // A loaded group is first repeated up to an interval later.
			r.start()
			f.check(r)
			require.Contains(t, ask(t, r.nodes[0].web, "/api/v1/status/remote_write"), `"state":"sending"`)
			r.allReturn(map[string]int{"sum(batch_rows and timestamp(batch_rows) > time() - 60)": 7})
			r.backUp(backup) // It continues the release's backup.
			r.killAll()
			restore()
		})
	}
}

// check compares the responses of all nodes with those of the release.
func (f fixture) check(r *region) {
	r.t.Helper()
	eventually(r.t, 2*time.Minute, "all nodes have all samples", r.complete)
	require.NotEmpty(r.t, f.Answers)
	for _, n := range r.nodes {
		for path, want := range f.Answers {
			require.JSONEq(r.t, string(want), string(dataOf(r.t, n.web, path)), "%s: %s", n.name, path)
		}
		eventually(r.t, time.Minute, n.name+" has the rules", func() bool { return strings.Contains(r.text(n, "/config/v1/rules"), "Warm") })
		require.YAMLEq(r.t, f.Rules, r.text(n, "/config/v1/rules"), n.name)
	}
}

// dataOf returns the data in a response of the API.
func dataOf(t *testing.T, addr, path string) json.RawMessage {
	t.Helper()
	var response struct{ Data json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(ask(t, addr, path)), &response))
	return response.Data
}

// writeFixture runs the release, and stores what it leaves behind.
func (rel release) writeFixture(t *testing.T) {
	r, begin := planRegion(t, 3), time.Now()
	backup, contents := bucket.Config{URL: "file://" + filepath.Join(r.dir, "backup")}, []string{fixtureFile, "n1", "n2", "n3"}
	if rel == release01 {
		r.configure("barograph: {self_scrape: {enabled: false}}")
	} else {
		require.NoError(t, os.Mkdir(filepath.Join(r.dir, "backup"), 0o755))
		r.configure(fmt.Sprintf("barograph: {self_scrape: {enabled: false}, backup: {url: %q, every: 1h}}\n%s", backup.URL, unreachable))
		r.args, contents = append(r.args, backupRetention), append(contents, "backup")
	}
	r.program = rel.build(t)
	r.start()
	post := func(n *regionNode, path, body string) {
		status, text := r.send(n, http.MethodPost, path, "text/plain", body)
		require.Less(t, status, http.StatusMultipleChoices, text)
	}

	// Two hours of each day are sealed or flushed, an hour is only in the WAL, and another one also in hints.
	const hour, end = 60, historyDays * samplesPerDay
	for _, from := range []int{0, 2 * samplesPerDay, end - 4*hour} {
		r.writeHistory(begin, from, from+2*hour)
	}
	eventually(t, time.Minute, "all nodes have all samples", r.whole)
	for _, n := range r.nodes {
		post(n, "/api/v1/admin/storage/flush", "")
		post(n, "/api/v1/admin/storage/seal", "")
	}
	if rel != release01 {
		r.downsample()
		post(r.nodes[0], "/metrics/job/batch", fmt.Sprintf(backedUpPush, 7))
	}
	post(r.nodes[0], "/config/v1/rules/team", backedUpRules)
	r.writeHistory(begin, end-2*hour, end-hour)
	eventually(t, time.Minute, "all nodes have all samples", r.whole)
	r.nodes[2].kill()
	r.nodes = r.nodes[:2]
	r.writeHistory(begin, end-hour, end)

	f := fixture{Answers: map[string]json.RawMessage{}, Rules: r.text(r.nodes[0], "/config/v1/rules")}
	require.Contains(t, f.Rules, "Warm")
	for _, expr := range []string{
		`{__name__=~"requests_total|temperature|latency_seconds",instance="1"}[1d]`,
		`count_over_time(temperature[7d])`, `max_over_time(temperature[7d])`, `sum_over_time(requests_total[7d])`,
		`histogram_count(sum_over_time(latency_seconds[1d]))`,
	} {
		path := fmt.Sprintf("/api/v1/query?time=%d&query=%s", begin.Unix(), url.QueryEscape(expr))
		f.Answers[path] = dataOf(t, r.nodes[0].web, path)
		require.Contains(t, string(f.Answers[path]), `"instance"`, expr)
	}
	if rel != release01 {
		r.backUp(backup)
	}
	r.killAll()

	text, err := json.Marshal(f)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, fixtureFile), text, 0o600))
	out, err := exec.Command("tar", append([]string{"-czSf", rel.fixture(), "--numeric-owner", "-C", r.dir}, contents...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
