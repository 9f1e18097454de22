package discover

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/file"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	_ "github.com/barograph-db/barograph/cluster/discover/kinds" // needed to decode configurations
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Options of a discovery.
type Options struct {
	// Set names the user of the discovery, such as a job, in the log and in metrics.
	Set string
	// Jobs returns the scrape jobs that use the discovery at the moment, for Metrics.Failures. It is nil for Alertmanagers.
	Jobs func() []string
	// UserAgent of requests; default that of the library.
	UserAgent string
	// Dial connects to the source of targets, if the kind of discovery supports that; default a net.Dialer's.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Logger defaults to one that discards.
	Logger *slog.Logger
	// Metrics of all discoveries; nil shows none.
	Metrics *Metrics
}

// startBackoff is the delay after a failed start.
var startBackoff = backoff.Policy{Initial: time.Second, Max: time.Minute}

// New returns a discovery. It starts with Run, sends all groups that it finds first, and then changed groups. A group
// without targets was removed.
//
// Don't wait for Run to return after the context has ended: some libraries can't interrupt a look-up or a pause. They
// send nothing more.
func New(c discovery.Config, o Options) discovery.Discoverer {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Name() == "kubernetes" {
		kubernetes.setUp(o.Logger.With("discovery", c.Name()))
	}
	o.Logger = o.Logger.With("discovery", c.Name(), "config", o.Set)
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if files, ok := c.(*file.SDConfig); ok {
		return &targetFiles{patterns: files.Files, logger: o.Logger, metrics: o.Metrics, known: map[string]*targetFile{}}
	}
	return &starter{config: c, options: o, health: newHealth(c)}
}

// starter starts a discovery of the library. It retries, since a discovery may need files that don't exist yet.
type starter struct {
	config  discovery.Config
	options Options
	health  *health
}

// Run implements discovery.Discoverer.
func (s *starter) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	metrics, end := s.options.Metrics.use(s.config, s.options.Set)
	defer end()

	// A library may take long to return, but its failure ends when it is no longer wanted.
	untrack := s.options.Metrics.track(s)
	context.AfterFunc(ctx, untrack)

	for failures := 1; ; failures++ {
		d, err := s.start(metrics)
		if err == nil {
			s.health.resolved(startError)
			err = s.forward(ctx, d, updates)
		}
		if err == nil {
			return
		}
		s.health.failed(startError, err.Error())
		delay := startBackoff.Delay(failures)
		s.options.Logger.Error("Could not start a service discovery; retrying", "err", s.health.describe(err.Error()), "in", delay)
		if !backoff.Sleep(ctx, delay) {
			return
		}
	}
}

// forward runs a discovery, and notes each of its updates before it passes it on. It returns an error if the discovery panics,
// as some do on an empty entry in a list of filters.
func (s *starter) forward(ctx context.Context, d discovery.Discoverer, updates chan<- []*targetgroup.Group) error {
	ctx, cancel := context.WithCancel(ctx) // It ends the goroutines that a panic leaves behind.
	defer cancel()
	ctx, end := kubernetes.track(ctx, s.health)
	defer end()

	found, stopped := make(chan []*targetgroup.Group), make(chan struct{})
	var panicked error
	go func() {
		defer close(stopped)
		defer func() {
			if p := recover(); p != nil {
				panicked = fmt.Errorf("the discovery has panicked; check its settings for empty values: %v", p)
			}
		}()
		d.Run(ctx, found)
	}()

	for {
		select {
		case <-stopped:
			return panicked
		case groups, ok := <-found:
			if !ok {
				close(updates)
				<-stopped
				return nil
			}
			s.health.updated()
			select {
			case updates <- groups:
			case <-ctx.Done():
			}
		}
	}
}

func (s *starter) start(metrics discovery.DiscovererMetrics) (discovery.Discoverer, error) {
	var client []config.HTTPClientOption
	if s.options.UserAgent != "" {
		client = append(client, config.WithUserAgent(s.options.UserAgent))
	}
	if s.options.Dial != nil {
		client = append(client, config.WithDialContextFunc(s.options.Dial))
	}
	logger := slog.New(errorLog{s.options.Logger.Handler(), s.health})
	return s.withSafeClient().NewDiscoverer(discovery.DiscovererOptions{
		Logger: logger, HTTPClientOptions: client, SetName: s.options.Set, Metrics: metrics,
	})
}
