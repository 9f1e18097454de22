package node

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/storage/base/form"
)

var (
	errStandbyBackup   = errors.New("this cluster is a standby, which writes no backups until it is promoted")
	errSecondaryBackup = errors.New("this site is the secondary, and only the primary writes backups")
)

// openBackup prepares this node's part in the backup, and the route that requests one.
func (s *stack) openBackup(*scope) error {
	s.routes = append(s.routes, route{"POST /api/v1/admin/backup", http.HandlerFunc(s.serveBackup)})
	if !s.duties.Exports {
		return nil
	}
	opts := backup.Options{
		Now: s.clock.Now, Clock: s.clock, Board: s.settings,
		Peers: s.peers, State: s.states.backup, ClusterID: s.clusterID, Name: s.cfg.Name, Region: s.cfg.Cluster.Region,
		Followed: func() []string { return site.Followed(s.states.standby.Cursor()) },
		Drill:    func() bool { return s.states.standby.Cursor().Site.Drill },
		Changes:  s.changes, Store: s.feedStore(), Catalog: s.readCatalog,
		Retention: s.feedRetention, Corrections: s.states.merge.Corrections, Deleting: s.isDeleting,
		KeptFrom: s.db.KeptFrom, Expired: s.states.retention.History, Slowdown: s.admission.Slowdown, Logger: s.logger, Registerer: s.registry,
	}
	if s.member != nil {
		opts.Name = s.cfg.Cluster.Name
	}
	s.backup = backup.New(opts)
	s.sources.Backup = s.backup
	s.watchDuties(func(f *config.File) { s.backup.Set(s.backupSettings(f)) })
	return nil
}

func (n *Node) backupSettings(f *config.File) *backup.Settings {
	c := f.Backup()
	if c == nil || n.isSecondary() {
		return nil
	}
	settings := &backup.Settings{Bucket: c.Bucket(os.Getenv), Interval: c.Interval(), Keep: time.Duration(c.Keep), RegexLimits: f.DeletionLimits()}
	settings.Bucket.FS = n.cfg.backupDisk
	return settings
}

func (s *stack) runBackup(c *scope) error {
	c.run(s.backup.Run)
	return nil
}

func (s *stack) serveBackup(w http.ResponseWriter, r *http.Request) {
	cluster.Task(s.cfg.Web.EnableAdminAPI, func(ctx context.Context) (any, error) {
		if err := form.Parse(r); err != nil {
			return nil, cluster.Refusal(err)
		}
		return s.backUpNow(ctx, backup.Request{ResolveFork: r.Form.Get("resolve_fork") == "true", StartOver: r.Form.Get("start_over") == "true"})
	}).ServeHTTP(w, r)
}

func (s *stack) backUpNow(ctx context.Context, request backup.Request) (any, error) {
	if !s.duties.Exports {
		return nil, cluster.Refusal(errStandbyBackup)
	}
	if s.isSecondary() {
		return nil, cluster.Refusal(errSecondaryBackup)
	}
	summary, err := s.backup.Now(ctx, request)
	if errors.Is(err, backup.ErrNotConfigured) {
		err = cluster.Refusal(err)
	}
	return summary, err
}
