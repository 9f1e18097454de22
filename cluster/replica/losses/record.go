package losses

import (
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	recordFile     = "stamps"
	recordVersion  = 1
	maxRecordBytes = 16 << 20
)

// stamp says what a node had on disk at some moment. Life is 0 if that is not known.
type stamp struct {
	Incarnation int64 `json:"incarnation,omitempty"`
	// Life and Count are a changes.Stamp.
	Life  uint64 `json:"life,omitempty"`
	Count uint64 `json:"count,omitempty"`
	// Hinted has the IDs of the nodes that had a gap in its outbox.
	Hinted []string `json:"hinted,omitempty"`
}

func (s stamp) equal(o stamp) bool {
	return s.Incarnation == o.Incarnation && s.Life == o.Life && s.Count == o.Count && slices.Equal(s.Hinted, o.Hinted)
}

// record is what a node saves.
type record struct {
	Incarnation int64 `json:"incarnation,omitempty"`
	// Restoring is set from the start on a snapshot until its gaps are repaired.
	Restoring bool `json:"restoring,omitempty"`
	// Stamps has the last stamps of other nodes, by their IDs.
	Stamps map[string]stamp `json:"stamps,omitempty"`
}

func (d *Detector) path() string { return d.opts.FS.PathJoin(d.opts.Dir, recordFile) }

// load returns the saved record, or an empty one.
func (d *Detector) load() record {
	var r record
	text, err := durable.Read(d.opts.FS, d.path(), maxRecordBytes)
	if err == nil {
		err = durable.DecodeChecked(text, recordVersion, &r)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		d.opts.Logger.Warn("Could not read the stamps of other nodes; they will send new ones", "err", err)
		r = record{}
	}

	if r.Stamps == nil {
		r.Stamps = map[string]stamp{}
	}
	return r
}

// save writes the record, without the nodes that have left the cluster. It must not be called concurrently.
func (d *Detector) save() error {
	p := d.opts.Peers.Placement()
	d.mu.Lock()
	maps.DeleteFunc(d.mu.Stamps, func(node string, _ stamp) bool {
		_, ok := placedNode(p, node)
		return p != nil && !ok
	})
	text := durable.EncodeChecked(recordVersion, d.mu.record)
	d.mu.Unlock()

	return durable.Replace(d.opts.FS, d.path(), text)
}

// placedNode parses an ID, and reports whether the placement has that node.
func placedNode(p *placement.Placement, text string) (placement.NodeID, bool) {
	id, err := placement.ParseNodeID(text)
	if err != nil || p == nil {
		return id, false
	}
	_, ok := p.Node(id)
	return id, ok
}
