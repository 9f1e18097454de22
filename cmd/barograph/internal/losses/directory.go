package losses

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/durable"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/repair"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// These files of a member are described in docs/formats.
const (
	repairFile    = "repair.json"
	identityFile  = "node-id"
	placementFile = "placement"
	maxFileBytes  = 16 << 20
)

// Directory is the data directory of a stopped node, which knows what that node has lost.
type Directory struct {
	fs   vfs.FS
	path string
	// previousVerdict is the VerdictTime from before the storage was opened.
	previousVerdict time.Time
}

// OpenDirectory must be called before the storage is opened. Both write to fs, so that should be an overlay.
func OpenDirectory(fs vfs.FS, path string) Directory {
	return Directory{fs: fs, path: path, previousVerdict: VerdictTime(fs, path)}
}

// Losses returns what the cluster has lost and nobody has acknowledged, and what this replica has lost and not repaired. verdict is
// that of its storage.
func (d Directory) Losses(verdict storage.Loss, now time.Time) (cluster, replica coverage.Coverage, _ error) {
	latest := OpenLatest(d.fs, d.path, slog.New(slog.DiscardHandler))
	if reported := latest.record().Reported; reported.Shards > 0 {
		cluster = coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Span{Mint: math.MinInt64, Maxt: reported.Before - 1}})
	}
	latest.ObserveStandalone(d.previousVerdict, now)
	replica = coverage.Lacking(latest.Standalone(verdict)...)

	// A member forgets the verdict once repair has saved its gaps.
	var saved struct{ Gaps []repair.Gap }
	text, err := d.read(repairFile)
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return cluster, replica, fmt.Errorf("read %s: %w", repairFile, err)
	}
	return cluster, replica.Merge(OfGaps(saved.Gaps)), nil
}

// OfGaps returns the samples that a replica has lost, according to its gaps.
func OfGaps(gaps []repair.Gap) (lost coverage.Coverage) {
	for _, g := range gaps {
		if g.Forgot {
			lost = lost.Merge(coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Span{Mint: g.From, Maxt: g.To}}))
		}
	}
	return lost
}

// Member is the place of a node in its cluster.
type Member struct {
	ClusterID, NodeID placement.NodeID
	Placement         *placement.Placement
}

// Member returns the place that the node last knew it had. It returns false for a standalone node, and if that is unknown.
func (d Directory) Member() (m Member, ok bool) {
	// The placement follows a version and the cluster ID.
	const version, headerBytes = 1, 1 + len(placement.NodeID{})
	data, err := d.read(placementFile)
	if err != nil || len(data) < headerBytes || data[0] != version {
		return m, false
	}
	m.ClusterID = placement.NodeID(data[1:headerBytes])
	if m.Placement, err = placement.Decode(data[headerBytes:]); err != nil {
		return m, false
	}

	id, _ := d.read(identityFile) // Without the file, parsing fails.
	m.NodeID, err = placement.ParseNodeID(strings.TrimSpace(string(id)))
	return m, err == nil
}

func (d Directory) read(name string) ([]byte, error) {
	return durable.Read(d.fs, d.fs.PathJoin(d.path, name), maxFileBytes)
}
