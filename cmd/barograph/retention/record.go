package retention

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	recordFile     = "retention"
	recordVersion  = 1
	maxRecordBytes = 64 << 10
	// currentFile exists while the record is current. Release 0.4.0 deletes it when it starts.
	currentFile = storage.MarkerPrefix + "retention"
	// newDataFile is written by release 0.4.0 if it lets storage.tsdb.retention delete data. It has the name of the cluster.
	newDataFile = "new-data"
)

// record is what a data directory remembers of its retention.
type record struct {
	// Times and Size are in force. Times is zero until a new node has joined its cluster.
	Times times                `json:"times,omitzero"`
	Size  config.RetentionSize `json:"size,omitzero"`
	// Cluster is the name of the cluster whose times the node has learned.
	Cluster    string     `json:"cluster,omitempty"`
	Pending    wait       `json:"pending,omitzero"`
	Overridden overridden `json:"overridden,omitempty"`
}

// wait is how long the node has run with shorter times in its settings.
type wait struct {
	Times  times         `json:"times"`
	Waited time.Duration `json:"waited"`
}

// overridden has the last value that each setting had while it was ignored or overridden, until the setting takes effect.
type overridden map[string]string

// The kinds of settings, with which the keys of overridden begin.
const (
	timeKind  = "time"
	tiersKind = "tiers"
	sizeKind  = "size"
)

// entry is a setting in the form of overridden.
type entry struct{ key, value string }

func entryOf[T fmt.Stringer](kind string, s config.Setting[T]) entry {
	return entry{kind + " " + s.Name, s.Value.String()}
}

func (o overridden) add(e entry) { o[e.key] = e.value }

func (o overridden) has(e entry) bool {
	value, ok := o[e.key]
	return ok && value == e.value
}

// addLosers adds the settings that others override.
func (o overridden) addLosers(s *config.RetentionSettings) {
	for _, loser := range s.Time.Overridden {
		o.add(entryOf(timeKind, loser))
	}
	for _, loser := range s.Tiers.Overridden {
		o.add(entryOf(tiersKind, loser))
	}
	for _, loser := range s.Size.Overridden {
		o.add(entryOf(sizeKind, loser))
	}
}

// directory is the data directory.
type directory struct {
	fs   vfs.FS
	root string
}

func (d directory) path(name string) string { return d.fs.PathJoin(d.root, name) }

// load reads the record. It must be called before the storage is opened. The error says why a record is damaged.
func (d directory) load() (record, trust, error) {
	var r record
	text, err := durable.Read(d.fs, d.path(recordFile), maxRecordBytes)
	_, markErr := d.fs.Stat(d.path(currentFile))
	isMarked := markErr == nil

	// The mark is written after the record, so it proves that there was one. The storage reports a path that is no directory.
	if errors.Is(err, os.ErrNotExist) && !isMarked || errors.Is(err, syscall.ENOTDIR) {
		return r, missing, nil
	}
	if err == nil {
		err = durable.DecodeChecked(text, recordVersion, &r)
	}
	if err != nil {
		return record{}, damaged, err
	}

	if !isMarked {
		return r, stale, nil
	}
	return r, current, nil
}

// save writes the record. If that fails, the next start takes the old one for stale.
func (d directory) save(r record) error {
	if err := durable.Replace(d.fs, d.path(recordFile), durable.EncodeChecked(recordVersion, r)); err != nil {
		_ = d.fs.Remove(d.path(currentFile)) // It may not exist, and the first error is reported.
		return err
	}
	return nil
}

// markCurrent notes that the record on disk is the one in force.
func (d directory) markCurrent() error { return durable.Replace(d.fs, d.path(currentFile), nil) }

// markedNew reports whether the directory has newDataFile for a cluster.
func (d directory) markedNew(cluster string) bool {
	text, err := durable.Read(d.fs, d.path(newDataFile), maxRecordBytes)
	return err == nil && string(text) == cluster
}
