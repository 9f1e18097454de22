//go:build !race

package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
)

// This file has the data that the fixtures of release 0.5.0 are the first to have: a recorded version, size limit and scope, the
// term of a promoted site, and a merged month. Their WAL also has the change log.

const (
	fixtureToken     = "the-token-of-the-fixture"
	fixtureSizeLimit = "--storage.retention-size=100GB"
)

// mergedMonthQueries read what writeOldMonth has written.
var mergedMonthQueries = []string{
	`temperature{instance="1"}[100d] offset 20d`, `increase(requests_total[100d] offset 20d)`, `count_over_time(temperature[100d] offset 20d)`,
}

// writeOldMonth writes two hours of three days of the month before last, which is over for long enough to be merged.
func (r *region) writeOldMonth(now time.Time) {
	const twoHours = int(2 * time.Hour / historyInterval)
	year, month, _ := now.UTC().Date()
	end := time.Date(year, month-2, 20, 1, 0, 1, 0, time.UTC)
	for _, from := range []int{0, samplesPerDay, 5 * samplesPerDay} {
		r.writeHistory(end, from, from+twoHours)
	}
}

// settingsOf05 returns the lines under the key barograph that name another site, and a user with further keys.
func settingsOf05(otherSite, userKeys string) string {
	return fmt.Sprintf(`  follow: {urls: ['http://%s'], every: 1s}
  access: {anonymous: {roles: [admin]}, users: [{name: team, token_sha256: %x, roles: [read], %s}]}
`, otherSite, sha256.Sum256([]byte(fixtureToken)), userKeys)
}

// startFormerPrimary starts the site from which the region will take over.
func (r *region) startFormerPrimary() *switchSite {
	former := newSwitchSite(r.t, r.program)
	former.args = []string{longBackupRetention()}
	former.start(fmt.Sprintf("follow: {urls: ['http://%s'], every: 1s, start_as: primary}", r.nodes[0].web))
	return former
}

// takeOverFrom promotes the region, and then kills its former primary.
func (r *region) takeOverFrom(former *switchSite) {
	out, err := exec.Command(r.program, "cluster", "promote", "--url=http://"+r.nodes[0].web).CombinedOutput()
	require.NoError(r.t, err, "%s", out)
	r.awaitPrimary()
	former.kill()
}

func (r *region) awaitPrimary() {
	for _, n := range r.nodes {
		r.ready(n)
		status, text := r.send(n, http.MethodGet, "/-/primary", "", "")
		require.Equal(r.t, http.StatusOK, status, text)
	}
}

// checkRecordsOf05 checks what the nodes know only from their data directories, since their settings now leave it out.
func (r *region) checkRecordsOf05() {
	r.awaitPrimary()
	for _, n := range r.nodes {
		require.Equal(r.t, previousRelease.version(), nodesStatus(r.t, n).Upgrade.Version)
		require.Contains(r.t, r.text(n, "/api/v1/status/runtimeinfo"), "100GiB")

		asTeam := "team:" + fixtureToken + "@" + n.web
		require.JSONEq(r.t, `["1"]`, string(dataOf(r.t, asTeam, "/api/v1/label/instance/values")))
	}
}

// longBackupRetention is backupRetention with room for writeOldMonth.
func longBackupRetention() string { return strings.Replace(backupRetention, "5m:60d", "5m:1y", 1) }

// nodesStatus also works on a standalone node.
func nodesStatus(t *testing.T, n *regionNode) (status cluster.Status) {
	require.NoError(t, json.Unmarshal(dataOf(t, n.web, "/api/v1/status/nodes"), &status))
	return status
}
