package node

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/storage/series"
)

// monthBackups is the bucket of a month.
type monthBackups struct {
	disk     vfs.FS
	checked  map[string]bool // by the key of the manifest
	restored time.Time       // when the last restore ended
}

// requestBackup is backUp, unless backups may rightly wait. If one is listed as complete even then, checkBackups reads it.
func (m *month) requestBackup() {
	if !m.backupsMayWait() {
		m.backUp()
		return
	}
	m.note("a backup beside stranded days: %v", m.byRole()[0].request(http.MethodPost, "/api/v1/admin/backup", "", nil))
}

// backUp runs `barograph backup now`, and checks that the backup has all that was acknowledged before.
func (m *month) backUp() *restore.Backup {
	began := time.Now()
	n := m.byRole()[0]
	m.await("a complete backup", procedureTimeout, func() error {
		var response struct{ Data struct{ Complete bool } }
		err := n.request(http.MethodPost, "/api/v1/admin/backup", "", &response)
		if err == nil && !response.Data.Complete {
			return errors.New("it is incomplete")
		}
		return err
	})

	backups := m.listBackups()
	if backups == nil {
		m.must("list the backups", errors.New("this cluster has none"))
	}
	backup, got := readBackup(m.t, backups, math.MaxInt64, series.Always())
	m.failAll("the requested backup", m.ledger.compareBackup(got.samples, began))
	m.checkBackups()
	m.abortIfWrong()
	return backup
}

// checkBackups checks that each new backup that is listed as complete has all that was acknowledged before it began.
func (m *month) checkBackups() {
	backups := m.listBackups()
	if backups == nil {
		return
	}
	for _, entry := range backups.Entries {
		if !entry.Complete || m.backups.checked[entry.Key] {
			continue
		}
		m.backups.checked[entry.Key] = true

		backup, got := readBackup(m.t, backups, entry.Time, series.Always())
		began := time.UnixMilli(backup.Manifest.CompleteAt)
		if began.Before(m.backups.restored) { // The new cluster had not been given the samples yet.
			continue
		}
		subject := fmt.Sprintf("the backup that began at %.3f", began.Sub(m.began).Seconds())
		m.note("%s has %d samples", subject, len(got.samples))
		m.failAll(subject, m.ledger.compareBackup(got.samples, began))
		m.checkAgedBackup(subject, got.aged, began)
	}
}

// listBackups returns the backups of the running cluster, or nil if it has none yet.
func (m *month) listBackups() *restore.Cluster {
	store, err := bucket.Open(bucket.Config{URL: monthBackupDir, FS: m.backups.disk})
	m.must("open the backups", err)
	clusters, err := restore.NewSource(store, restore.Options{}).Clusters(m.t.Context())
	if !errors.Is(err, restore.ErrNoBackups) {
		m.must("list the backups", err)
	}

	for _, c := range clusters {
		if c.ID == m.nodes[0].member().cluster.ID().String() {
			return c
		}
	}
	return nil
}
