package repair

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	stateFile    = "repair.json"
	stateVersion = 1
	// checkedVersion is that of the file if it wraps the state with a checksum.
	checkedVersion = 2
	maxState       = 1 << 20 // bytes
	// maxGaps is how many gaps are saved; with more, neighbours are joined.
	maxGaps = 256
)

// Gap is a time range for which this node knows that it lacks samples.
type Gap struct {
	// From and To are inclusive, in milliseconds.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Forgot is set if the node had acknowledged samples of that time and lost them. Otherwise it may have missed some.
	Forgot bool `json:"forgot,omitempty"`
	// Parts are the corrupt parts that had the samples.
	Parts []string `json:"parts,omitempty"`
}

// state is the content of the file.
type state struct {
	Version int   `json:"version"`
	Gaps    []Gap `json:"gaps,omitempty"`
	// Compared has the compared days, sorted.
	Compared []compared `json:"compared,omitempty"`
}

func decodeState(text []byte) (*state, error) {
	s := &state{}
	if err := durable.DecodeMaybeChecked(text, checkedVersion, s); err != nil {
		return nil, fmt.Errorf("decode the repair state: %w", err)
	}
	if s.Version != stateVersion {
		return nil, fmt.Errorf("decode the repair state: unknown version %d", s.Version)
	}
	if slices.ContainsFunc(s.Gaps, func(g Gap) bool { return g.From > g.To }) || len(s.Gaps) > maxGaps {
		return nil, errors.New("decode the repair state: invalid gaps")
	}
	for i, c := range s.Compared {
		if c.First > c.Last || i > 0 && s.Compared[i-1].Last >= c.First {
			return nil, errors.New("decode the repair state: the days are not in order")
		}
	}
	return s, nil
}

// ReadGaps returns the gaps that a stopped node has saved in its data directory. There are none without the file.
func ReadGaps(fs vfs.FS, dir string) ([]Gap, error) {
	text, err := durable.Read(fs, fs.PathJoin(dir, stateFile), maxState)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s, err := decodeState(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", stateFile, err)
	}
	return s.Gaps, nil
}

// load reads the state.
func (r *Repairer) load() (*state, error) {
	text, err := durable.Read(r.opts.FS, r.path(), maxState)
	if errors.Is(err, os.ErrNotExist) && !r.opts.ExpectsFile {
		return &state{Version: stateVersion}, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeState(text)
}

func (r *Repairer) path() string { return r.opts.FS.PathJoin(r.opts.Dir, stateFile) }

// withGap returns the gaps with a new one. It joins gaps of the same kind that overlap, and neighbours if there are too
// many.
func withGap(gaps []Gap, g Gap) []Gap {
	var rest []Gap
	for _, o := range gaps {
		if o.Forgot == g.Forgot && o.From <= g.To && g.From <= o.To {
			g = joined(o, g)
		} else {
			rest = append(rest, o)
		}
	}
	if len(rest) == maxGaps {
		g = joined(rest[0], g)
		rest = rest[1:]
	}
	rest = append(rest, g)
	slices.SortFunc(rest, func(a, b Gap) int { return slices.Compare([]int64{a.From, a.To}, []int64{b.From, b.To}) })
	return rest
}

// joined returns one gap that covers two.
func joined(a, b Gap) Gap {
	parts := append(slices.Clone(a.Parts), b.Parts...)
	slices.Sort(parts)
	return Gap{
		From: min(a.From, b.From), To: max(a.To, b.To), Forgot: a.Forgot || b.Forgot, Parts: slices.Compact(parts),
	}
}

// equalGaps reports whether two gaps are the same.
func equalGaps(a, b Gap) bool {
	return a.From == b.From && a.To == b.To && a.Forgot == b.Forgot && slices.Equal(a.Parts, b.Parts)
}
