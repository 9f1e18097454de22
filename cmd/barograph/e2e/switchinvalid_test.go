//go:build !race

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Nodes restart when their role changes. An edit that was never loaded must not end them, also at the second switch.
func TestSwitchWithInvalidFiles(t *testing.T) {
	testenv.Long(t)
	beside(t)
	rules := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(rules, []byte("groups: [{name: g, rules: [{record: still_loaded, expr: vector(1)}]}]"), 0o600))
	a, b := newSwitchSite(t, binary), newSwitchSite(t, binary)
	a.config = "rule_files: [" + rules + "]"
	a.start(following("start_as: primary", b))
	b.start(following("", a))
	awaitRoles(a, b)

	for _, file := range []string{rules, filepath.Join(b.dir, "barograph.yml")} {
		require.NoError(t, os.WriteFile(file, []byte("unclosed: ["), 0o600))
	}

	switchTo := func(primary, standby *switchSite, metric string) {
		require.Contains(t, primary.run(1, "cluster", "promote"), "its configuration is invalid")
		primary.run(0, "cluster", "promote", "--force")
		write(t, primary.addr, metric+" 1\n")
		standby.await(metric)
		standby.awaitPoll()
		for _, site := range []*switchSite{primary, standby} {
			require.Contains(t, site.get("/metrics"), "config_last_reload_successful 0")
		}
	}
	switchTo(b, a, "after_switch")
	switchTo(a, b, "after_return")
	eventually(t, time.Minute, "the primary has its rules", func() bool { return strings.Contains(a.get("/api/v1/rules"), "still_loaded") })
}
