package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// validFor is how long a request is valid. Later it would be a surprise.
const validFor = time.Hour

// Options of Perform. All but Prepare and Reseed are required.
type Options struct {
	Self  placement.NodeID
	Group *consensus.Group
	// Prepare may change the states before the new group is saved.
	Prepare func() error
	// Reseed is called for each state that is lost. Some states number their entries, and must continue after the numbers that
	// nodes, standbys and backups remember.
	Reseed func(state string, r Request)

	// Dir is the data directory, in FS.
	Dir    string
	FS     vfs.FS
	Logger *slog.Logger
}

// Perform replaces the Raft group if the data directory has a request. The group must not run yet.
func Perform(o Options) error {
	path := o.FS.PathJoin(o.Dir, requestFile)
	line, err := durable.Read(o.FS, path, maxRequestBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the request to replace the Raft group: %w", err)
	}
	request, err := parseRequest(string(line))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if time.Since(request.At) > validFor {
		o.Logger.Error("Not replacing the Raft group: `cluster recover` ran more than an hour ago. Run it again", "at", request.At)
		return Cancel(o.FS, o.Dir)
	}

	lost := LostStates(o.Group, request.Reset)
	self := consensus.Server{ID: o.Self, Addr: request.Addr, Voter: true}
	err = o.Group.Rebootstrap(self, request.Reset, func() error { return o.prepare(request, lost) })
	switch {
	case err == nil:
		o.Logger.Warn("Replaced the Raft group: this node is its only member, and adds the remaining nodes")
		for _, loss := range Losses(lost) {
			o.Logger.Warn("The recovery has reset a replicated state", "consequence", loss)
		}
	case errors.As(err, new(*consensus.StateError)) && o.Group.Halted() != nil: // The node can still serve writes and queries.
		o.Logger.Error("Not replacing the Raft group: a replicated state has failed, and `cluster recover` did not name it in --reset-state", "err", err)
	default:
		return err
	}
	return Cancel(o.FS, o.Dir)
}

func (o *Options) prepare(request Request, lost []string) error {
	if o.Reseed != nil {
		for _, state := range lost {
			o.Reseed(state, request)
		}
	}
	if o.Prepare == nil {
		return nil
	}
	return o.Prepare()
}
