package oidc

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// leeway allows for a difference between the clocks of the provider and the node.
	leeway = 30 * time.Second
	// fetchTimeout covers both discovery and the key set.
	fetchTimeout = 10 * time.Second
	// retryInterval is the time after a failed fetch, unless a token needs the keys sooner.
	retryInterval = 30 * time.Second
	// maxWait is how long a request waits for keys, and maxWaiting how many requests do. The others get ErrUnavailable.
	maxWait    = 6 * time.Second
	maxWaiting = 256
	// maxTokenBytes leaves room for a few hundred groups.
	maxTokenBytes = 16 << 10
	// maxCached is the number of verified tokens that are remembered. A new one then replaces an arbitrary one.
	maxCached = 10_000
)

// Options configures a Verifier. The zero value works.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// RefreshInterval is how long a key that the provider has withdrawn may still be accepted. Default: 5 minutes.
	RefreshInterval time.Duration
	// FetchPause is the shortest time between two fetches. Default: 3 seconds.
	FetchPause time.Duration
}

func (o *Options) ensureDefaults() {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.RefreshInterval = cmp.Or(o.RefreshInterval, 5*time.Minute)
	o.FetchPause = cmp.Or(o.FetchPause, 3*time.Second)
}
