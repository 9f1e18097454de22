package urlsource

import (
	"cmp"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/coverage"
)

// Options configure a Source. URL and Client are required.
type Options struct {
	// URL is the prefix of the source's /api/v1. It has no credentials.
	URL    *url.URL
	Client *http.Client
	// Tenant is the one that Client sends in the header X-Scope-OrgID, if any.
	Tenant string

	// Selectors choose the series. By default these are all that have a metric name.
	Selectors [][]*labels.Matcher
	// KeepExternalLabels leaves the external labels that remote read adds.
	KeepExternalLabels bool
	// ReadChunks reads a Barograph by its chunk API, which has windows and deltas.
	ReadChunks bool
	// Policy says which incomplete responses are accepted. By default, none are.
	Policy coverage.Policy
	// BytesPerSecond limits how fast responses are read. 0 means no limit.
	BytesPerSecond int64

	// RetryTimeout is how long a request is retried after its first failure; default 5 minutes.
	RetryTimeout time.Duration
	// IdleTimeout is how long the source may send nothing; default 5 minutes.
	IdleTimeout time.Duration

	// Warn is called with what the user should know, and Lost with the data that cannot be decoded. Both may be nil.
	Warn func(text string)
	Lost func(error)
}

func (o *Options) ensureDefaults() {
	if len(o.Selectors) == 0 {
		o.Selectors = [][]*labels.Matcher{namedSeries()}
	}
	o.RetryTimeout = cmp.Or(o.RetryTimeout, 5*time.Minute)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 5*time.Minute)
	if o.Warn == nil {
		o.Warn = func(string) {}
	}
	if o.Lost == nil {
		o.Lost = func(error) {}
	}
}

// namedSeries selects all series that have a metric name.
func namedSeries() []*labels.Matcher {
	return []*labels.Matcher{labels.MustNewMatcher(labels.MatchNotEqual, model.MetricNameLabel, "")}
}
