package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	stateVersion = 1
	// maxStateBytes is enough for half a million blocks.
	maxStateBytes = 16 << 20
	// maxNames is how many metrics a note names.
	maxNames = 10
)

// state is the content of barograph-export.json.
type state struct {
	Version    int        `json:"version"`
	Parameters parameters `json:"parameters"`
	// End is the last millisecond to export. Like AggregatesBefore, it is fixed by the first run.
	End int64 `json:"end"`
	// AggregatesBefore is the time before which all floats get aggregates, because they may have been downsampled.
	AggregatesBefore int64 `json:"aggregatesBefore"`

	Cursor  cursor      `json:"cursor"`
	Blocks  []ulid.ULID `json:"blocks"`
	Samples int64       `json:"samples"`
	Notes   notes       `json:"notes"`
}

func (s *state) complete() bool { return s.Cursor.Time > s.End }

// period returns the time range at the cursor.
func (s *state) period(blockDuration time.Duration) series.Span {
	return series.Aligned(s.Cursor.Time, blockDuration.Milliseconds()).Intersect(series.Span{Mint: s.Cursor.Time, Maxt: s.End})
}

func decodeState(text []byte) (*state, error) {
	var s state
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, err
	}
	if s.Version != stateVersion {
		return nil, fmt.Errorf("unknown version %d", s.Version)
	}
	if s.Cursor.Shard < 0 || s.Cursor.Shard >= api.MaxExportShards {
		return nil, errors.New("the cursor is invalid")
	}
	return &s, nil
}

// parameters decide what an export contains, and must be the same in all its runs.
type parameters struct {
	URL            string   `json:"url"`
	User           string   `json:"user"`
	Scope          string   `json:"scope"`
	Selectors      []string `json:"selectors"`
	Start          string   `json:"start"`
	End            string   `json:"end"`
	BlockDuration  string   `json:"blockDuration"`
	SkipAggregates bool     `json:"skipAggregates"`
}

func newParameters(o *Options, user userStatus) parameters {
	optional := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return exportapi.FormatTime(t.UnixMilli())
	}
	return parameters{
		URL: o.URL.String(), User: user.Name, Scope: user.Scope,
		Selectors: slices.Sorted(slices.Values(o.Selectors)),
		Start:     optional(o.Start), End: optional(o.End),
		BlockDuration: fmt.Sprintf("%.0fh", o.BlockDuration.Hours()), SkipAggregates: o.SkipAggregates,
	}
}

// describe returns each parameter with its name.
func (p parameters) describe() []string {
	return []string{
		fmt.Sprintf("--url=%q", p.URL),
		fmt.Sprintf("the user %q", p.User),
		fmt.Sprintf("the scope %q", p.Scope),
		fmt.Sprintf("--match=%q", p.Selectors),
		fmt.Sprintf("--start=%q", p.Start),
		fmt.Sprintf("--end=%q", p.End),
		fmt.Sprintf("--block-duration=%s", p.BlockDuration),
		fmt.Sprintf("--skip-aggregates=%t", p.SkipAggregates),
	}
}

// difference describes the first parameter that a later run has changed, or returns "".
func (p parameters) difference(later parameters) string {
	now := later.describe()
	for i, was := range p.describe() {
		if was != now[i] {
			return was + " instead of " + now[i]
		}
	}
	return ""
}

// notes say in what an export differs from the samples that were written to the server.
type notes struct {
	// Downsampled is set if any exported data was downsampled.
	Downsampled bool `json:"downsampled"`
	// Deltas are the metrics that are left out because they have deltas.
	Deltas metricNames `json:"deltas"`
	// Estimated are the counters whose increase is estimated.
	Estimated metricNames `json:"estimated"`
	// Missing is the server's first report of lost samples.
	Missing string `json:"missing"`
}

// metricNames is the first few names of a set, and whether it has more.
type metricNames struct {
	Names []string `json:"names"`
	More  bool     `json:"more"`
}

func (m *metricNames) add(name string) {
	i, known := slices.BinarySearch(m.Names, name)
	switch {
	case known:
	case len(m.Names) >= maxNames:
		m.More = true
	default:
		m.Names = slices.Insert(m.Names, i, name)
	}
}

// String returns the names as a list.
func (m metricNames) String() string {
	list := strings.Join(m.Names, ", ")
	if m.More {
		list += " and others"
	}
	return list
}

// Unfinished reports whether a directory has an export that was interrupted.
func Unfinished(dir string) bool {
	text, err := textfile.Read(filepath.Join(dir, stateName), maxStateBytes)
	if err != nil {
		return false
	}
	s, err := decodeState(text)
	return err == nil && !s.complete()
}
