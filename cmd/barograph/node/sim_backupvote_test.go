package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup"
)

// wrongBackup gives one node another section, or none.
func (m *simulation) wrongBackup(section string) {
	dir, odd := m.t.TempDir(), m.nodes[1]
	configure := func(n *simNode, section string) {
		n.cfg.ConfigFile = filepath.Join(dir, n.name+".yml")
		require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, fmt.Appendf(nil, "barograph: {%s, %s}", quiet, section), 0o600))
	}
	inOther := func() []string {
		names, err := odd.cfg.backupDisk.List("/other")
		require.NoError(m.t, err)
		return names
	}
	source := shareBackupDisk(m.t, m.nodes...)
	require.NoError(m.t, odd.cfg.backupDisk.MkdirAll("/other", 0o700))
	for _, n := range m.nodes {
		configure(n, "backup: {url: /backup, every: 7s, keep: 1y}")
	}
	configure(odd, section)
	m.startWithFewShards()
	time.Sleep(overRollout)
	if section == "" {
		m.requireDifferences(odd)
	} else {
		m.requireDifferences(odd, backup.DestinationSetting, backup.KeepSetting)
	}

	m.killInTurn(odd, func(living []*simNode) {
		clusters, err := source.Clusters(m.t.Context())
		require.NoError(m.t, err)
		entries := clusters[0].Entries
		require.WithinDuration(m.t, time.Now(), time.UnixMilli(entries[len(entries)-1].Time), 30*time.Second)
		require.Empty(m.t, inOther())
		for _, n := range living {
			require.Empty(m.t, m.problemsWithID(n, "backup-keep-shortened"))
			if n != odd {
				require.NoError(m.t, n.request(http.MethodPost, "/api/v1/admin/backup", "", nil))
			}
		}
	})

	for _, n := range m.nodes {
		configure(n, "backup: {url: /other, every: 7s, keep: 1h}")
	}
	m.rollOut(func(*Config) {})
	time.Sleep(overRollout)
	m.requireDifferences(odd)
	require.NotEmpty(m.t, inOther())
	found := m.problemsWithID(odd, "backup-keep-shortened")
	require.Len(m.t, found, 1)
	require.Contains(m.t, found[0].Text, "from 1y to 1h")
}
