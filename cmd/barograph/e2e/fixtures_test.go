//go:build !race

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var writeFixtures = flag.Bool("fixtures.write", false, "build the releases whose fixtures are missing, and let them write these")

// needsWriting reports whether the fixture is missing, and this run is to write it.
func (r release) needsWriting() bool {
	_, err := os.Stat(r.fixture())
	return err != nil && *writeFixtures
}

// A fixture has the data directories of three nodes that were killed, of which the third has missed the last writes, or that of a
// standalone node. From release 0.3.0 on, they also have downsampled days, pushed groups and a destination of remote write, and
// come with their backup. fixtures04_test.go to fixtures08_test.go have what later releases add.
type fixture struct {
	// Answers has the release's responses to requests for samples, by path.
	Answers map[string]json.RawMessage
	// Rules are the groups that were put through the API.
	Rules string
	// Silences is the response of the built-in Alertmanager, if the release has one.
	Silences json.RawMessage `json:",omitempty"`
	// UsageSince is when the release began to count queries.
	UsageSince time.Time `json:",omitzero"`
}

// A fixtureSource is what has written a fixture.
type fixtureSource struct {
	release    release
	standalone bool
	// trialOf is a later release that has run on the data, and has not been finalized.
	trialOf release
}

// name takes the place of the release in the name of the archive.
func (s fixtureSource) name() release {
	switch {
	case s.standalone:
		return s.release + "-standalone"
	case s.trialOf != "":
		return s.trialOf + "-trial"
	}
	return s.release
}

// String returns the name of the subtest.
func (s fixtureSource) String() string {
	switch {
	case s.standalone:
		return s.release.version() + "/standalone"
	case s.trialOf != "":
		return s.trialOf.version() + "/trial"
	}
	return s.release.version() + "/cluster"
}

// plan returns nodes like those of the fixture, which have not been started.
func (s fixtureSource) plan(t *testing.T, args ...string) *region {
	if s.release.since(release05) {
		args = append(args, "--cluster.region=home") // as at the other site
	}
	if !s.standalone {
		return planRegion(t, 3, args...)
	}
	return &region{
		t: t, dir: t.TempDir(), program: binary, args: append(args, "--web.enable-admin-api"),
		nodes: []*regionNode{{name: "n1", web: loopback.Address()}},
	}
}

const (
	fixtureFile = "fixture.json"
	// fixtureRetention keeps the samples of a fixture as they are.
	fixtureRetention = "--storage.retention=99y,5m:100y"
	// unreachable is a destination of remote write that refuses connections.
	unreachable = "remote_write: [{url: 'http://127.0.0.1:1/write'}]\n"
)

// fixtureSources have written a fixture each. Those of 0.2.0, and of a standalone 0.1.0, are in released_test.go.
var fixtureSources = []fixtureSource{
	{release: release01},
	{release: release03},
	{release: release04},
	{release: release04, standalone: true},
	{release: release05},
	{release: release05, standalone: true},
	{release: release06},
	{release: release06, standalone: true},
	{release: release07},
	{release: release07, standalone: true},
	{release: release07, trialOf: release08},
	{release: release08},
	{release: release08, standalone: true},
}

// unpack returns nodes with the data directories of the fixture, which have not been configured or started.
func (s fixtureSource) unpack(t *testing.T) (*region, fixture) {
	r := s.plan(t, fixtureRetention)
	s.name().unpack(t, r.dir)
	if !s.standalone && s.release != previousRelease {
		r.confirmUpgrade()
	}
	return r, readFixture(t, r.dir)
}

func readFixture(t *testing.T, dir string) (f fixture) {
	text, err := os.ReadFile(filepath.Join(dir, fixtureFile))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &f))
	return f
}

func (f fixture) save(t *testing.T, dir string) {
	text, err := json.Marshal(f)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, fixtureFile), text, 0o600))
}

// ownBackup returns the backup in the directory of a fixture.
func (r *region) ownBackup() bucket.Config {
	return bucket.Config{URL: "file://" + filepath.Join(r.dir, "backup")}
}

// configureForFixture configures nodes that are to open the fixture of a release, and to continue its backup.
func (r *region) configureForFixture(rel release, backupEvery string) {
	settings := rel.retentionRules()
	if rel.since(release05) {
		settings += settingsOf05(loopback.Address(), "")
	}
	// A loaded group is first repeated up to an interval later.
	r.configure(rel.backupSettings(r.ownBackup(), backupEvery, shorterKeep) + "  push: {interval: 1s}\n" + settings + unreachable)
	r.enableFeaturesOf(rel)
}

// restoreElsewhere restores the backup of a fixture's nodes into a new node, and returns that.
func (r *region) restoreElsewhere(rel release) *region {
	target := planRegion(r.t, 1, fixtureRetention)
	target.enableFeaturesOf(rel)
	target.configure("barograph: {push: {interval: 1s}}")
	target.start()
	mustRun(r.t, r.ownBackup(), "restore", "--from="+r.ownBackup().URL, "--url=http://"+target.nodes[0].web)
	return target
}

// A cluster that is started on the data directories of a release answers as that did, and so does one that its backup is restored into.
func TestFixturesOfReleases(t *testing.T) {
	testenv.Long(t)
	for _, source := range fixtureSources {
		switch {
		case !source.name().needsWriting():
		case source.trialOf != "":
			source.writeTrial(t)
		default:
			source.write(t)
		}
	}
	beside(t)
	for _, source := range fixtureSources {
		t.Run(source.String(), func(t *testing.T) {
			rel := source.release
			r, f := source.unpack(t)
			if rel == release01 {
				r.configure(unreachable)
				r.start()
				f.check(r)
				requireNotSending(t, r.nodes[0].web)
				return
			}
			restore := func() {
				target := r.restoreElsewhere(rel)
				f.check(target)
				if rel.since(release07) {
					target.requireRepeatedGroups()
				}
				target.killAll()
			}
			restore()

			r.configureForFixture(rel, "2s")
			r.start()
			f.check(r)
			if rel.since(release04) {
				f.checkStatesOutsideBackups(r)
			}
			if rel.since(release05) {
				r.checkRecordsOf05()
			}
			if rel.since(release06) {
				r.checkRecordsOf06()
			}
			require.Regexp(t, `"state":"(sending|failing)"`, ask(t, r.nodes[0].web, "/api/v1/status/remote_write"), "it is enabled, but unreachable")
			r.allReturn(map[string]int{"sum(batch_rows and timestamp(batch_rows) > time() - 60)": 7})
			if rel.since(release07) {
				r.requireRepeatedGroups()
			}
			r.backUp(r.ownBackup()) // It continues the release's backup.
			if rel.since(release08) {
				f.checkRecordsOf08(r)
			}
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
		if f.Rules == "" { // as in released_test.go
			continue
		}
		eventually(r.t, time.Minute, n.name+" has the rules", func() bool { return strings.Contains(r.text(n, "/config/v1/rules"), "Warm") })
		require.YAMLEq(r.t, f.Rules, r.text(n, "/config/v1/rules"), n.name)
		if f.Silences != nil {
			f.checkAlertmanager(r, n)
		}
	}
}

// dataOf returns the data in a response of the API.
func dataOf(t *testing.T, addr, path string) json.RawMessage {
	t.Helper()
	var response struct{ Data json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(ask(t, addr, path)), &response))
	return response.Data
}

// write runs the release, and stores what it leaves behind.
func (s fixtureSource) write(t *testing.T) {
	rel, r, begin := s.release, s.plan(t), time.Now()
	backup, contents := r.ownBackup(), []string{fixtureFile}
	for _, n := range r.nodes {
		contents = append(contents, n.name)
	}
	r.program = rel.build(t)

	settings := rel.retentionRules()
	var former *switchSite
	if rel.since(release05) {
		former = r.startFormerPrimary()
		settings += settingsOf05(former.addr, `scope: {labels: {instance: "1"}}`)
		r.args = append(r.args, fixtureSizeLimit)
	}
	if rel == release01 {
		r.configure("barograph: {self_scrape: {enabled: false}}")
	} else {
		require.NoError(t, os.Mkdir(filepath.Join(r.dir, "backup"), 0o755))
		r.configure(rel.backupSettings(backup, "1h", fixtureKeep) + "  self_scrape: {enabled: false}\n" + settings + unreachable)
		r.args, contents = append(r.args, longBackupRetention()), append(contents, "backup")
	}
	notified := r.enableFeaturesOf(rel)
	r.start()
	if rel.since(release05) {
		r.takeOverFrom(former)
		r.writeOldMonth(begin)
	}
	if rel.since(release06) {
		r.loseWAL()
		r.writeHistogramRuns(begin)
		r.deleteSeries(begin)
	}

	post := func(n *regionNode, path, body string) {
		status, text := r.send(n, http.MethodPost, path, "text/plain", body)
		require.Less(t, status, http.StatusMultipleChoices, text)
	}
	write := func(from, to int) {
		r.writeHistory(begin, from, to)
		if rel.since(release04) {
			r.writeOTLPHistory(begin, from, to)
		}
	}

	// Two hours of each day are sealed or flushed, an hour is only in the WAL, and another one also in hints.
	const hour, end = 60, historyDays * samplesPerDay
	for _, from := range []int{0, 2 * samplesPerDay, end - 4*hour} {
		write(from, from+2*hour)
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
	if rel.since(release08) {
		post(r.nodes[0], "/config/v1/rules/"+url.PathEscape(slashedNamespace), slashedRules)
		r.writeZeroThreshold(begin)
		post(r.nodes[0], "/api/v1/admin/tsdb/snapshot", "")
	}
	if rel.since(release04) {
		r.addStatesOf04(notified)
		r.backUp(backup) // So the last one has a predecessor.
	}
	write(end-2*hour, end-hour)
	eventually(t, time.Minute, "all nodes have all samples", r.whole)
	if !s.standalone {
		if rel.since(release08) { // Only a clean stop records the end of the WAL.
			require.Zero(t, r.nodes[2].terminate())
		}
		r.nodes[2].kill()
		r.nodes = r.nodes[:2]
	}
	write(end-hour, end)

	f := fixture{Answers: map[string]json.RawMessage{}, Rules: r.text(r.nodes[0], "/config/v1/rules")}
	require.Contains(t, f.Rules, "Warm")
	exprs := []string{
		`{__name__=~"requests_total|temperature|latency_seconds",instance="1"}[1d]`,
		`count_over_time(temperature[7d])`, `max_over_time(temperature[7d])`, `sum_over_time(requests_total[7d])`,
		`histogram_count(sum_over_time(latency_seconds[1d]))`,
	}
	if rel.since(release04) {
		exprs = append(exprs, otlpHistoryQueries...)
		f.Silences = json.RawMessage(ask(t, r.nodes[0].web, "/api/v2/silences"))
		f.UsageSince = usageSince(t, r.nodes[0])
		require.NotZero(t, f.UsageSince)
	}
	if rel.since(release05) {
		exprs = append(exprs, mergedMonthQueries...)
	}
	if rel.since(release06) {
		exprs = append(exprs, deletionQuery)
		f.addHistogramAnswers(r, begin)
	}
	if rel.since(release08) {
		exprs = append(exprs, zeroThresholdQuery)
	}
	for _, expr := range exprs {
		path := fmt.Sprintf("/api/v1/query?time=%d&query=%s", begin.Unix(), url.QueryEscape(expr))
		f.Answers[path] = dataOf(t, r.nodes[0].web, path)
		require.Contains(t, string(f.Answers[path]), `"instance"`, expr)
	}
	if rel.since(release07) {
		f.addPushedGroups(r)
	}
	if rel != release01 {
		r.backUp(backup)
	}
	r.killAll()
	if rel.since(release06) {
		r.requireFormatsOf06(begin)
	}
	if rel.since(release07) {
		r.requireFormatsOf07()
	}
	if rel.since(release08) {
		f.requireFormatsOf08(r)
	}

	f.save(t, r.dir)
	s.name().pack(t, r.dir, contents...)
}

// writeTrial runs the later release on the fixture of the earlier one, and stores what it leaves behind.
func (s fixtureSource) writeTrial(t *testing.T) {
	r, f := fixtureSource{release: s.release}.unpack(t)
	r.program = s.trialOf.build(t)
	r.configureForFixture(s.release, "1h")
	r.start()
	f.check(r)

	// One sample is in a part, and one only in the WAL.
	now := time.Now()
	r.importText(r.nodes[0], fmt.Sprintf("on_trial{instance=\"1\"} 1 %d\n", now.Add(-time.Minute).UnixMilli()))
	r.onAllNodes("flush")
	r.importText(r.nodes[0], fmt.Sprintf("on_trial{instance=\"1\"} 2 %d\n", now.UnixMilli()))
	r.allReturn(map[string]int{"sum_over_time(on_trial[1h])": 3})
	path := fmt.Sprintf("/api/v1/query?time=%d&query=on_trial[1h]", now.Unix()+1)
	f.Answers[path] = dataOf(t, r.nodes[0].web, path)
	r.backUp(r.ownBackup())

	require.Equal(t, s.release.version(), nodesStatus(t, r.nodes[0]).Upgrade.Version)
	r.killAll()
	f.save(t, r.dir)
	s.name().pack(t, r.dir, fixtureFile, "backup", "n1", "n2", "n3")
}
