package overview

import (
	"context"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage/base/envelope"
)

const replicationMethod = "overview.Replication"

// ReplicationOptions are the options of a Replication.
type ReplicationOptions struct {
	Peers   peers.Peers
	Regions *regions.Regions
	// Source and Backup are nil on a standby.
	Source *source.Source
	Backup *backup.Backup
}

// Replication serves /api/v1/status/replication.
type Replication struct{ opts ReplicationOptions }

// replicationPart is what only one node knows.
type replicationPart struct {
	// Standbys are those that have read from the node.
	Standbys []source.Standby `json:"standbys"`
	// BackupError is only set by the leader, which runs the backups.
	BackupError string `json:"backupError"`
}

type standbyStatus struct {
	Name           string    `json:"name"`
	LastSeen       time.Time `json:"lastSeen"`
	Until          time.Time `json:"until,omitzero"`
	LagSeconds     *float64  `json:"lagSeconds,omitempty"`
	BacklogSeconds int64     `json:"backlogSeconds"`
}

// NewReplication returns a Replication, and registers its method for other nodes.
func NewReplication(opts ReplicationOptions) *Replication {
	r := &Replication{opts}
	opts.Peers.Handle(rpc.Method{Name: replicationMethod}, peers.ServeJSON(func(context.Context, struct{}) (replicationPart, error) {
		return r.part(), nil
	}))
	return r
}

func (r *Replication) part() (p replicationPart) {
	if r.opts.Source != nil {
		p.Standbys = r.opts.Source.Standbys()
	}
	if r.opts.Backup != nil {
		p.BackupError = r.opts.Backup.LastError()
	}
	return p
}

// ServeHTTP implements http.Handler.
func (r *Replication) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	ctx, cancel := context.WithTimeout(req.Context(), peersTimeout)
	defer cancel()
	var warnings []string
	parts, err := peers.GatherJSON[replicationPart](ctx, r.opts.Peers, replicationMethod, struct{}{})
	if err != nil {
		warnings = []string{"standbys and backup errors may be missing: " + err.Error()}
	}
	status := struct {
		Regions  []regions.Status `json:"regions"`
		Standbys []standbyStatus  `json:"standbys"`
		Backup   *backup.Status   `json:"backup,omitempty"`
	}{Regions: r.opts.Regions.Status(), Standbys: []standbyStatus{}}
	if r.opts.Backup != nil {
		status.Backup = r.opts.Backup.Status()
	}
	var seen []source.Standby
	for _, p := range append(parts, r.part()) {
		seen = append(seen, p.Standbys...)
		if p.BackupError != "" && status.Backup != nil {
			status.Backup.LastError = p.BackupError
		}
	}
	for _, s := range source.MergeStandbys(seen) {
		one := standbyStatus{Name: s.Name, LastSeen: s.LastSeen, Until: s.Until, BacklogSeconds: s.BacklogSeconds}
		if !s.Until.IsZero() {
			one.LagSeconds = new(max(time.Since(s.Until).Seconds(), 0))
		}
		status.Standbys = append(status.Standbys, one)
	}
	envelope.Respond(w, status, warnings...)
}
