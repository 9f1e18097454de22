package client

import (
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/common/config"
)

// Options are the settings of a Client that do not come from the configuration file. The zero value works.
type Options struct {
	// ClusterID returns the ID of the sending cluster, by which that cluster recognizes its own requests.
	ClusterID func() string
	// OnAttempt is called after each HTTP request, possibly concurrently.
	OnAttempt func(Attempt)
	// Grace is how long a request in flight may still take after its context has ended, so that the caller learns its outcome.
	Grace time.Duration
	// Dial opens connections; by default, over TCP.
	Dial config.DialContextFunc
	// Logger gets a warning about samples that the protocol can't carry. Failures are returned, not logged.
	Logger *slog.Logger
}

// Attempt describes one HTTP request.
type Attempt struct {
	// Samples is the number of samples, as counted in the runs. It is 0 for metadata.
	Samples int
	// Bytes is the size of the compressed body.
	Bytes    int
	Duration time.Duration
	// Retry is set if the request repeats one that failed.
	Retry bool
	// Err is the reason why the request failed or was rejected.
	Err error
}

func (o *Options) ensureDefaults() {
	if o.ClusterID == nil {
		o.ClusterID = func() string { return "" }
	}
	if o.OnAttempt == nil {
		o.OnAttempt = func(Attempt) {}
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}
