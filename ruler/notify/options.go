package notify

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// Options of a Notifier.
type Options struct {
	// QueueSize is the maximum number of alerts queued for an Alertmanager; default 10,000. Beyond it the oldest of
	// the most frequent alert name are dropped.
	QueueSize int
	// BatchSize is the maximum number of alerts in a request; default 256, as in Prometheus.
	BatchSize int
	// MaxAlertmanagers limits the Alertmanagers that get alerts; default 1,000. Others that discovery finds are counted and
	// ignored.
	MaxAlertmanagers int
	// UserAgent of requests; default Barograph.
	UserAgent string
	// Dial connects to Alertmanagers and service discoveries; default a net.Dialer's.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Discovery has the metrics of service discovery; nil for none.
	Discovery *discover.Metrics
	// Logger defaults to one that discards.
	Logger *slog.Logger
	// Registerer takes the metrics; nil leaves them unregistered.
	Registerer prometheus.Registerer

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

const (
	// firstDelay is the delay after a failed request. It doubles with each further failure, up to longestDelay.
	firstDelay   = 500 * time.Millisecond
	longestDelay = 15 * time.Second
	// lastTry is how long a sender continues at shutdown.
	lastTry = 2 * time.Second
	// linger is how long an Alertmanager that discovery no longer finds keeps its queue.
	linger = 10 * time.Second
)

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	for _, d := range []struct {
		v   *int
		def int
	}{{&o.QueueSize, 10_000}, {&o.BatchSize, 256}, {&o.MaxAlertmanagers, 1000}} {
		if *d.v == 0 {
			*d.v = d.def
		}
	}
	if o.UserAgent == "" {
		o.UserAgent = "Barograph"
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	if o.QueueSize < 0 || o.BatchSize < 0 || o.MaxAlertmanagers < 0 {
		return errors.New("sizes of the notifier must not be negative")
	}
	return nil
}
