package deletions

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	historyFile = "deletions"
	// maxHistoryBytes is the size of a full history in JSON, with room for the numbers and times.
	maxHistoryBytes = MaxBytes + 1<<20
)

// history has the last deletions that this node has carried out, within MaxPending and MaxBytes. Only after may be called
// concurrently.
type history struct {
	fs      vfs.FS
	path    string
	list    atomic.Pointer[[]Deletion] // by number; replaced, never modified
	unsaved bool
}

// openHistory reads the history up to the deletion done. It returns an empty one with an error.
func openHistory(fs vfs.FS, dir string, done uint64) (*history, error) {
	h := &history{fs: fs, path: fs.PathJoin(dir, historyFile)}
	h.list.Store(new([]Deletion))
	text, err := durable.Read(fs, h.path, maxHistoryBytes)
	if errors.Is(err, os.ErrNotExist) {
		return h, nil
	}

	var saved []Deletion
	if err == nil {
		err = durable.DecodeChecked(text, version, &saved)
	}
	if err != nil {
		return h, fmt.Errorf("%s: %w", h.path, err)
	}

	// The history goes back with the store, so a rollback of all nodes undoes the later deletions.
	list := slices.DeleteFunc(saved, func(d Deletion) bool { return d.Number > done })
	h.list.Store(&list)
	h.unsaved = len(list) < len(saved)
	return h, nil
}

// after returns the deletions with higher numbers. The result is read-only.
func (h *history) after(number uint64) []Deletion {
	list := *h.list.Load()
	for len(list) > 0 && list[0].Number <= number {
		list = list[1:]
	}
	return list
}

// add appends a deletion unless the history has it already, and drops the oldest ones that no longer fit.
func (h *history) add(d Deletion) {
	list := *h.list.Load()
	if len(list) > 0 && d.Number <= list[len(list)-1].Number {
		return
	}

	list = append(slices.Clip(list), d)
	for len(list) > MaxPending || sizeOf(list) > MaxBytes {
		list = list[1:]
	}
	h.list.Store(&list)
	h.unsaved = true
}

// save writes the file if it is out of date.
func (h *history) save() error {
	if !h.unsaved {
		return nil
	}
	if err := durable.Replace(h.fs, h.path, durable.EncodeChecked(version, *h.list.Load())); err != nil {
		return fmt.Errorf("save the history of deletions: %w", err)
	}
	h.unsaved = false
	return nil
}
