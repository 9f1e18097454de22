//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func (s *switchSite) send(method, path, body string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.addr+path, strings.NewReader(body))
	require.NoError(s.t, err)
	resp, err := client.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	require.Less(s.t, resp.StatusCode, http.StatusMultipleChoices, path)
}

// add stores an old sample and a rule group under a name.
func (s *switchSite) add(name string) {
	s.t.Helper()
	write(s.t, s.addr, fmt.Sprintf("%s 1 %d\n", name, time.Now().Add(-8*time.Hour).UnixMilli()))
	s.send(http.MethodPost, "/config/v1/rules/team", fmt.Sprintf("{name: %s, rules: [{record: r:%[1]s, expr: vector(1)}]}", name))
}

// awaitAdded waits until the sites have merged their histories, and have what add has stored.
func awaitAdded(name string, sites ...*switchSite) {
	for _, s := range sites {
		s.t.Helper()
		s.await("last_over_time(" + name + "[1d])")
		eventually(s.t, time.Minute, "the merge has ended", func() bool {
			status := s.get("/api/v1/status/nodes")
			return status != "" && !strings.Contains(status, "unmerged")
		})
	}
	for _, s := range sites {
		eventually(s.t, time.Minute, "the site has the group "+name, func() bool { return s.get("/config/v1/rules/team/"+name) != "" })
	}
}

// Each slip begins with a primary and a standby that name each other.
func TestSlipsWithSites(t *testing.T) {
	testenv.Long(t)
	const first = "start_as: primary"
	for name, slip := range map[string]func(t *testing.T, a, b *switchSite){
		"the primary returns empty": func(t *testing.T, a, b *switchSite) {
			a.kill()
			require.NoError(t, os.RemoveAll(a.data()))
			a.start(following(first, b))
			require.False(t, a.isPrimary())
			b.run(0, "cluster", "promote")
		},
		"it returns empty while the standby is down": func(t *testing.T, a, b *switchSite) {
			a.kill()
			b.kill()
			require.NoError(t, os.RemoveAll(a.data()))
			a.start(following(first, b))
			b.start(following("", a))
			b.run(0, "cluster", "promote")
		},
		"it returns from an older copy": func(t *testing.T, a, b *switchSite) {
			a.kill()
			older := a.data() + ".older"
			require.NoError(t, os.CopyFS(older, os.DirFS(a.data())))
			a.start(following(first, b))
			a.add("later")
			awaitAdded("later", b)
			a.kill()
			b.run(0, "cluster", "promote")

			require.NoError(t, os.RemoveAll(a.data()))
			require.NoError(t, os.Rename(older, a.data()))
			a.start(following(first, b))
			awaitAdded("later", a, b)
		},
		"the standby runs without follow for a while": func(_ *testing.T, a, b *switchSite) {
			b.kill()
			b.start("")
			b.add("stray")
			b.kill()
			b.start(following("", a))
			awaitAdded("stray", a, b)
		},
		"a drill becomes a failover": func(_ *testing.T, a, b *switchSite) {
			b.kill()
			b.start("notifications: {enabled: false}, " + following("", a))
			b.run(0, "cluster", "promote")
			b.send(http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=history", "")
			b.send(http.MethodDelete, "/config/v1/rules/team/history", "")
			a.kill()
			b.kill()
			b.start(following("", a))
			b.run(0, "cluster", "promote")
			a.start(following(first, b))
		},
		"the standby is a copy of the primary": func(t *testing.T, a, b *switchSite) {
			a.kill()
			b.kill()
			require.NoError(t, os.RemoveAll(b.data()))
			require.NoError(t, os.CopyFS(b.data(), os.DirFS(a.data())))
			a.start(following(first, b))
			b.start(following("", a))
			eventually(t, time.Minute, "the rival is reported", func() bool { return strings.Contains(b.get("/api/v1/status/problems"), "two-primaries") })
			b.run(0, "cluster", "demote")
			a.add("later")
			awaitAdded("later", b)
		},
		"the promoted node becomes a cluster": func(t *testing.T, a, b *switchSite) {
			b.run(0, "cluster", "promote")
			require.Zero(t, b.terminate())
			plan := planRegion(t, 1)
			b.args = append(plan.nodes[0].args, "--cluster.name=b")
			b.start(following("", a))

			// The new primary may have stopped before the old one has seen it take over.
			eventually(t, time.Minute, "the handover has ended", func() bool {
				status := a.get("/api/v1/status/nodes")
				return status != "" && !strings.Contains(status, "handing-over")
			})
			a.run(0, "cluster", "promote")
			require.False(t, b.isPrimary())
		},
	} {
		t.Run(name, func(t *testing.T) {
			beside(t)
			a, b := newSwitchSite(t, binary), newSwitchSite(t, binary)
			a.start(following(first, b))
			a.add("history")
			b.start(following("", a))
			awaitAdded("history", b)
			awaitRoles(a, b)

			slip(t, a, b)
			awaitAdded("history", a, b)
		})
	}
}

// A primary that gets start_as after an empty site has started with it yields, but hands over all that it has.
func TestEmptySiteStartsFirst(t *testing.T) {
	testenv.Long(t)
	beside(t)
	a, b := newSwitchSite(t, binary), newSwitchSite(t, binary)
	a.start("")
	a.add("history")
	a.kill()

	both := following("start_as: primary", a, b)
	b.start(both)
	a.start(both)
	awaitAdded("history", b, a)
	require.NotEqual(t, a.isPrimary(), b.isPrimary())
}

// After a failback, the backups of the first site take neither the other site's deletions nor its own superseded repeats for a loss.
func TestBackupsAfterAFailback(t *testing.T) {
	testenv.Long(t)
	beside(t)
	a, b := newSwitchSite(t, binary), newSwitchSite(t, binary)
	bucket := "file://" + t.TempDir()
	backup := fmt.Sprintf("backup: {url: %q}, push: {interval: 1s}, ", bucket)
	a.start(backup + following("start_as: primary", b))
	a.add("deleted")
	a.send(http.MethodPut, "/metrics/job/j", "pushed_total 1\n")
	b.start("push: {interval: 1s}, " + following("", a))
	awaitAdded("deleted", b)
	awaitRoles(a, b)

	// Both are primaries for a while.
	a.kill()
	b.run(0, "cluster", "promote")
	b.send(http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=deleted", "")
	b.send(http.MethodPut, "/metrics/job/j", "pushed_total 2\n")
	pushed := time.Now().Unix()
	a.start(backup)
	eventually(t, time.Minute, "the old value is repeated", func() bool {
		b.send(http.MethodPut, "/metrics/job/j", "pushed_total 2\n")
		return a.has(fmt.Sprintf("timestamp(pushed_total) > %d", pushed+4))
	})
	a.run(0, "backup", "now")
	a.kill()

	a.start(backup + following("", b))
	a.run(0, "cluster", "promote")
	a.run(0, "backup", "now")

	restored := newSwitchSite(t, binary)
	restored.start("")
	restored.run(0, "restore", "--from="+bucket)
	require.False(t, restored.has("last_over_time(deleted[1d])"))
	require.True(t, restored.has("changes(pushed_total[1h]) == 1"))
}
