package deletions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	historyMethod  = "deletions.history"
	historyTimeout = 10 * time.Second
)

// Replay lets a Deleter carry out deletions that are no longer in the list, from the histories of other nodes.
type Replay struct {
	Peers peers.Peers
	// Empty is set if this node has started without samples.
	Empty bool
	// Dir is the data directory, in FS.
	Dir string
	FS  vfs.FS
}

// historyRequest asks for the deletions after a number. The response is a list of them.
type historyRequest struct {
	After uint64 `json:"after"`
}

var errNobodyToAsk = errors.New("this node has missed deletions, and no other node is up to name them")

// serveHistory opens this node's history, and offers it to the others.
func (d *Deleter) serveHistory() {
	r := d.opts.Replay
	h, err := openHistory(r.FS, r.Dir, d.opts.Replica.Done())
	if err != nil {
		d.opts.Logger.Warn("Could not read the history of deletions; beginning a new one", "err", err)
	}
	d.history = h

	serve := func(_ context.Context, _ rpc.Identity, message []byte) ([]byte, error) {
		var request historyRequest
		if err := json.Unmarshal(message, &request); err != nil {
			return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		return json.Marshal(h.after(request.After))
	}
	r.Peers.Handle(rpc.Method{Name: historyMethod, Class: rpc.Bulk, MaxMessage: maxHistoryBytes}, rpc.Unary(serve))
}

// remember adds those deletions to the history that this node has carried out.
func (d *Deleter) remember(list []Deletion) error {
	if d.history == nil {
		return nil
	}
	for _, deletion := range list {
		if deletion.Number <= d.opts.Replica.Done() {
			d.history.add(deletion)
		}
	}
	return d.history.save()
}

// replay carries out the deletions up to forgotten that other nodes remember, and reports whether none was missing.
func (d *Deleter) replay(ctx context.Context, forgotten uint64) (complete bool, err error) {
	if d.history == nil {
		return false, nil
	}
	// What a rollback has undone must be gone from the file before this node's number passes it again.
	if err := d.history.save(); err != nil {
		return false, err
	}
	done := d.opts.Replica.Done()
	if d.opts.Replay.Empty && done == 0 {
		return true, nil
	}

	missed, err := d.fetchHistory(ctx, done, forgotten)
	if err != nil {
		return false, err
	}
	for _, deletion := range missed {
		if err := d.carryOutOne(ctx, deletion); err != nil {
			return false, fmt.Errorf("deletion %d: %w", deletion.Number, err)
		}
		d.history.add(deletion)
	}
	return uint64(len(missed)) == forgotten-done, nil
}

// fetchHistory returns the deletions after done up to forgotten, in order. It leaves one out only if no living node has it.
func (d *Deleter) fetchHistory(ctx context.Context, done, forgotten uint64) ([]Deletion, error) {
	others := peers.Others(d.opts.Replay.Peers)
	if len(others) == 0 && len(d.opts.Cluster.Placement().Nodes) > 1 {
		return nil, errNobodyToAsk
	}

	found := map[uint64]Deletion{}
	var failure error
	for _, id := range others {
		list, err := d.askHistory(ctx, id, done)
		if err != nil {
			failure = fmt.Errorf("ask %s for earlier deletions: %w", peers.Name(d.opts.Replay.Peers, id), err)
			continue
		}
		for _, deletion := range list {
			if done < deletion.Number && deletion.Number <= forgotten {
				found[deletion.Number] = deletion
			}
		}
		if uint64(len(found)) == forgotten-done {
			failure = nil
			break
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Deletion) int { return cmp.Compare(a.Number, b.Number) }), failure
}

func (d *Deleter) askHistory(ctx context.Context, id placement.NodeID, after uint64) (list []Deletion, err error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	response, err := d.opts.Replay.Peers.Call(ctx, id, historyMethod, durable.Encode(historyRequest{After: after}))
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(response, &list)
	return list, err
}
