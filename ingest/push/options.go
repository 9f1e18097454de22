package push

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/grafana/regexp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/expose"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Gateway. Appender, Intake, Lists and Select must be given.
type Options struct {
	Appender ingest.Appender
	// Intake reads bodies; the clock is that of its limits.
	Intake *intake.Intake
	Lists  grouping.Lists
	// Gate admits the pushes that must be parsed in full. Nil: none waits.
	Gate *admission.Gate
	// Select calls each for all series of storage that have these labels and samples between the times, both inclusive, with the
	// newest of these.
	Select func(ctx context.Context, mint, maxt int64, common series.Labels, each func(Last)) error
	// AllowPartial returns a context with which Select reads what the reachable replicas have, even if some are missing. Optional.
	AllowPartial func(context.Context) context.Context
	// Temporary reports whether a retry may resolve an error of Select. If it is nil, all errors are temporary.
	Temporary func(error) bool
	// Metadata of all metrics. Optional.
	Metadata func(context.Context) ([]frame.Metadata, error)
	// Mine says whether the group with this hash is this node's, to store it again and to end its series, and whether the nodes agree
	// on that. While they don't, nothing is stored again, and then read from storage anew, since others may have taken pushes. It is
	// asked often, by any goroutine. Nil: all groups are.
	Mine func(hash uint64) (mine, agreed bool)
	// Confirm is called before groups are repeated or ended. It reports whether they were still this node's at the time of
	// the call, and whether another node may have changed them since the last call. Nil: nobody else changes them.
	Confirm func(context.Context) (ok, reload bool)
	// JobIsGone is PortTarget.JobIsGone, which Cluster.Configure extends to all nodes. Without it, loaded groups in a cluster keep their
	// target labels until there is another target.
	JobIsGone func() bool
	// Paused reports whether stored values are being corrected, during which no group is repeated or ended. Groups and lists
	// are reloaded when the revision has changed. It may be nil.
	Paused func() (paused bool, revision uint64)
	// ListsTurns reports whether all nodes can read lists with grouping.Turns. By default they can.
	ListsTurns func() bool
	// MarkPuts is set at an active site. See grouping.MarksPut.
	MarkPuts bool
	// otherParts returns what writePart writes on the other nodes, compressed. By default there are none.
	otherParts func(context.Context, Listing) ([]*expose.Spool, error)
	// RegexLimits apply to the scopes of groups, which may come from a catalog.
	RegexLimits series.RegexLimits
	// Account opens the account for a response that lists groups, or for the scopes of an import. By default there is no limit.
	Account func(context.Context) Account
	// clusterMaxBytes is the limit of Raft on the lists. It is 0 on a standalone node.
	clusterMaxBytes int
	// catchUp waits until Lists has what other nodes have saved so far. It is nil on a standalone node.
	catchUp func(context.Context) error
	// replace is replicatedLists.replace. It is nil on a standalone node.
	replace func(ctx context.Context, g grouping.Group, list []byte, old uint64) error

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

func (o *Options) ensureDefaults() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.ListsTurns == nil {
		o.ListsTurns = func() bool { return true }
	}
	if o.otherParts == nil {
		o.otherParts = func(context.Context, Listing) ([]*expose.Spool, error) { return nil, nil }
	}
}

// Last is the newest sample of a series.
type Last struct {
	Labels labels.Labels
	T      int64
	V      float64
	H      *histogram.Histogram // with FH, one of the two for a native histogram
	FH     *histogram.FloatHistogram
}

// Settings may change while the gateway runs.
type Settings struct {
	// Interval after which a group without a push is stored again; default 1m.
	Interval time.Duration
	// TTLs end groups that are not pushed any more. The first that matches counts.
	TTLs []TTL
	// UTF8Names takes any characters in names of metrics and labels.
	UTF8Names bool

	// MaxGroups bounds the groups; default 100,000.
	MaxGroups int
	// MaxSeries bounds the series of one group; default 100,000.
	MaxSeries int
	// MaxBytes bounds what the lists of all groups take; default 64 MiB.
	MaxBytes int
}

// TTL is how long groups of some jobs last without a push.
type TTL struct {
	// Job is a pattern of the whole name, as in relabelling.
	Job   string
	After time.Duration

	pattern *regexp.Regexp
}

// EnsureDefaults replaces zero values.
func (s *Settings) EnsureDefaults() {
	if s.Interval == 0 {
		s.Interval = time.Minute
	}
	if s.MaxGroups == 0 {
		s.MaxGroups = 100_000
	}
	if s.MaxSeries == 0 {
		s.MaxSeries = 100_000
	}
	if s.MaxBytes == 0 {
		s.MaxBytes = 64 << 20
	}
}

// minInterval keeps repeats from being most of what is stored.
const minInterval = time.Second

// Validate returns an error that names the setting it finds wrong, as the configuration file has it.
func (s *Settings) Validate() error {
	switch {
	case s.Interval < minInterval:
		return fmt.Errorf("interval must be at least %s", minInterval)
	case s.MaxGroups < 0:
		return errors.New("max_groups must not be negative")
	case s.MaxSeries < 0:
		return errors.New("max_series must not be negative")
	case s.MaxBytes < 0:
		return errors.New("max_bytes must not be negative")
	}
	for i := range s.TTLs {
		t := &s.TTLs[i]
		if t.After <= 0 {
			return fmt.Errorf("ttl of job %q must be more than 0", t.Job)
		}
		var err error
		if t.pattern, err = regexp.Compile("^(?s:" + t.Job + ")$"); err != nil {
			return fmt.Errorf("ttl: job %q: %w", t.Job, err)
		}
	}
	return nil
}

// names says which names of metrics and labels are valid.
func (s *Settings) names() model.ValidationScheme {
	if s.UTF8Names {
		return model.UTF8Validation
	}
	return model.LegacyValidation
}

// Expires reports whether the groups of a job have a TTL. The settings must have been validated.
func (s *Settings) Expires(job string) bool { return s.ttl(job) > 0 }

// ttl returns after how many milliseconds without a push a group of the job ends; 0: never.
func (s *Settings) ttl(job string) int64 {
	for _, t := range s.TTLs {
		if t.pattern.MatchString(job) {
			return t.After.Milliseconds()
		}
	}
	return 0
}
