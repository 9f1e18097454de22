package export

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	day = 24 * time.Hour
	// headDuration is how far back the samples may reach that Prometheus has not yet written to a block.
	headDuration = 3 * time.Hour
)

// Options of an export. Dir, URL, Client and Out are required.
type Options struct {
	// Dir gets the blocks. It must be empty, not exist, or have an earlier run of the same export.
	Dir string
	// URL is the server's address, without credentials. Client adds those.
	URL    *url.URL
	Client *http.Client
	// Out gets a line for each block, and a summary.
	Out io.Writer

	// Selectors are alternatives. Without any, all series are exported.
	Selectors []string
	// Start and End are inclusive. By default they are the time of the oldest sample, and the time of the first run.
	Start, End time.Time
	// BlockDuration is the period of a block; default 24 hours, the most that Mimir accepts.
	BlockDuration time.Duration
	// SkipAggregates leaves out the minimum, maximum, sum and count of downsampled data.
	SkipAggregates bool
	// AllowMissing continues where the server reports that it lacks samples.
	AllowMissing bool

	// BlockMemory is the estimated memory in bytes at which a block is finished; default 192 MiB.
	BlockMemory int64
	// Retry has the delays after temporary errors; by default from 1 to 30 seconds.
	Retry backoff.Policy
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	o.BlockDuration = cmp.Or(o.BlockDuration, day)
	o.BlockMemory = cmp.Or(o.BlockMemory, 192<<20)
	o.Retry = cmp.Or(o.Retry, backoff.Policy{Initial: time.Second, Max: 30 * time.Second})
}

// Validate returns an error that names the flag of an invalid option.
func (o *Options) Validate(now time.Time) error {
	for _, text := range o.Selectors {
		if _, err := parser.NewParser(parser.Options{}).ParseMetricSelector(text); err != nil {
			return fmt.Errorf(`--match: %q is not a series selector (like up{job="node"}): %w`, text, err)
		}
	}
	switch {
	case o.BlockDuration < time.Hour || o.BlockDuration%time.Hour != 0 || day%o.BlockDuration != 0:
		return errors.New("--block-duration must be 1h, 2h, 3h, 4h, 6h, 8h, 12h or 24h")
	case o.Start.After(now):
		return errors.New("--start is in the future")
	case o.End.After(now):
		return errors.New("--end is in the future; leave it out to export everything up to now")
	case !o.End.IsZero() && o.Start.After(o.End):
		return errors.New("--start is after --end")
	}
	return nil
}
