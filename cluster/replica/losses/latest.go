package losses

import (
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	latestFile     = "latest-loss"
	latestVersion  = 1
	maxLatestBytes = 4 << 10
)

// Latest remembers when this node last noticed a loss that its site cannot repair. That outlasts the acknowledgement, since the
// site may later become the standby of one that still has the samples.
type Latest struct {
	fs     vfs.FS
	dir    string
	logger *slog.Logger

	mu struct {
		sync.Mutex
		latestRecord
	}
}

type latestRecord struct {
	// Noticed is in Unix ms.
	Noticed int64 `json:"noticed"`
	// Reported is zero once the node has seen that the loss is no longer reported.
	Reported extent `json:"reported,omitzero"`
}

// extent tells one loss from the next.
type extent struct {
	Before int64 `json:"before"`
	Shards int   `json:"shards,omitempty"`
}

// OpenLatest reads the record in a data directory.
func OpenLatest(fs vfs.FS, dir string, logger *slog.Logger) *Latest {
	l := &Latest{fs: fs, dir: dir, logger: logger}
	text, err := durable.Read(fs, fs.PathJoin(dir, latestFile), maxLatestBytes)
	if err == nil {
		err = durable.DecodeChecked(text, latestVersion, &l.mu.latestRecord)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Warn("Could not read the time of the latest loss; an unacknowledged loss counts as new", "err", err)
	}
	return l
}

// Noticed returns when the latest loss was noticed, in Unix ms, or 0 if there has been none.
func (l *Latest) Noticed() int64 { return l.record().Noticed }

// ReportedBefore returns the end of the unacknowledged loss that was last observed, in Unix ms, or 0 if there is none.
func (l *Latest) ReportedBefore() int64 { return l.record().Reported.Before }

func (l *Latest) record() latestRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.latestRecord
}

// ObserveCluster records the loss that the cluster reports, which may be none. It writes to disk only after a change.
func (l *Latest) ObserveCluster(lost placement.Loss, now time.Time) {
	var reported extent
	if lost.Shards != nil {
		reported = extent{Before: lost.Before, Shards: lost.Shards.Len()}
	}
	l.observe(reported, now)
}

func (l *Latest) observe(reported extent, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reported == l.mu.Reported {
		return
	}

	l.mu.Reported = reported
	if reported != (extent{}) {
		l.mu.Noticed = now.UnixMilli()
	}
	l.saveLocked()
}

// Notice records a loss that this node has found itself. The cluster's report does not change if an earlier loss covers it.
func (l *Latest) Notice(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.Noticed = now.UnixMilli()
	l.saveLocked()
}

func (l *Latest) saveLocked() {
	text := durable.EncodeChecked(latestVersion, l.mu.latestRecord)
	if err := durable.Replace(l.fs, l.fs.PathJoin(l.dir, latestFile), text); err != nil {
		l.logger.Error("Could not save the time of the latest loss", "err", err)
	}
}
