package recovery

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	requestFile     = "recover"
	maxRequestBytes = 1 << 10
)

// Request makes a node replace its Raft group at its next start.
type Request struct {
	At time.Time
	// Addr is the node's address in the new group.
	Addr string
	// Reset is the name of the state to empty, if any.
	Reset string
	// Deleted is the number of the last deletion that any node has carried out. It is only set if states will be lost.
	Deleted uint64
}

// Save writes the request to a data directory.
func (r Request) Save(fs vfs.FS, dir string) error {
	line := r.At.UTC().Format(time.RFC3339) + " " + r.Addr
	if r.Reset != "" {
		line += " reset=" + r.Reset
	}
	if r.Deleted > 0 {
		line += " deleted=" + strconv.FormatUint(r.Deleted, 10)
	}
	if err := durable.Replace(fs, fs.PathJoin(dir, requestFile), []byte(line)); err != nil {
		return fmt.Errorf("save the request to replace the Raft group: %w", err)
	}
	return nil
}

func parseRequest(line string) (r Request, err error) {
	words := strings.Fields(line)
	if len(words) < 2 {
		return r, errors.New("the time or the address is missing")
	}
	if r.At, err = time.Parse(time.RFC3339, words[0]); err != nil {
		return r, err
	}
	r.Addr = words[1]

	for _, word := range words[2:] {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "reset":
			r.Reset = value
		case "deleted":
			if r.Deleted, err = strconv.ParseUint(value, 10, 64); err != nil {
				return r, err
			}
		default:
			return r, fmt.Errorf("unknown field %q", key)
		}
	}
	return r, nil
}

// Cancel deletes the request, if there is one.
func Cancel(fs vfs.FS, dir string) error {
	if err := fs.Remove(fs.PathJoin(dir, requestFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("delete the request to replace the Raft group: %w", err)
	}
	return diskfull.SyncDir(fs, dir)
}
