package move

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	stateFile    = "fill.json"
	stateVersion = 1
	// checkedVersion is that of the file if it wraps the state with a checksum.
	checkedVersion = 2
	maxState       = 1 << 20 // bytes
)

// state is the saved progress of a batch.
type state struct {
	Version  int       `json:"version"`
	Replicas []replica `json:"replicas"` // by shard
	Before   int64     `json:"before"`
	Lost     []Gap     `json:"lost,omitempty"`
	// Within is nil unless some series of the next time range are copied.
	Within *position `json:"within,omitempty"`
}

func decodeState(text []byte) (*state, error) {
	s := &state{}
	if err := durable.DecodeMaybeChecked(text, checkedVersion, s); err != nil {
		return nil, fmt.Errorf("decode the progress of a move: %w", err)
	}
	switch {
	case s.Version != stateVersion:
		return nil, fmt.Errorf("decode the progress of a move: unknown version %d", s.Version)
	case len(s.Replicas) > 1<<placement.MaxBits || !slices.IsSortedFunc(s.Replicas, byShard):
		return nil, errors.New("decode the progress of a move: its shards are not in order")
	case s.Within != nil && (s.Within.Mint >= s.Before || s.Within.Prefix < 0 || s.Within.Prefix >= series.Prefixes):
		return nil, errors.New("decode the progress of a move: its position is invalid")
	}
	return s, nil
}

func byShard(a, b replica) int { return cmp.Compare(a.Shard, b.Shard) }

// load returns the saved progress, or nil if there is none.
func (m *Mover) load() (*state, error) {
	text, err := durable.Read(m.opts.FS, m.path(), maxState)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeState(text)
}

// save saves the progress atomically.
func (m *Mover) save(s *state) error {
	text := durable.EncodeChecked(checkedVersion, s)
	if err := durable.Replace(m.opts.FS, m.path(), text); err != nil {
		return fmt.Errorf("save the progress of a move: %w", err)
	}
	return nil
}

func (m *Mover) path() string { return m.opts.FS.PathJoin(m.opts.Dir, stateFile) }
