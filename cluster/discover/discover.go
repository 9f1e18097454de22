package discover

import (
	"context"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/file"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"k8s.io/klog/v2"

	_ "github.com/barograph-db/barograph/cluster/discover/kinds" // needed to decode configurations
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/secretfile"
)

// Options of a discovery.
type Options struct {
	// Set names the user of the discovery, such as a job, in the log and in metrics.
	Set string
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

// kubernetesLog sets the log of Kubernetes' client, which is global. Some errors, such as a forbidden list of pods,
// appear only there.
var kubernetesLog sync.Once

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
		kubernetesLog.Do(func() { klog.SetSlogLogger(o.Logger.With("discovery", c.Name())) })
	}
	o.Logger = o.Logger.With("discovery", c.Name(), "config", o.Set)
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if files, ok := c.(*file.SDConfig); ok {
		return &targetFiles{patterns: files.Files, logger: o.Logger, metrics: o.Metrics, known: map[string]*targetFile{}}
	}
	return &starter{c, o}
}

// starter starts a discovery of the library. It retries, since a discovery may need files that don't exist yet.
type starter struct {
	config  discovery.Config
	options Options
}

// Run implements discovery.Discoverer.
func (s *starter) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	metrics, end := s.options.Metrics.use(s.config, s.options.Set)
	defer end()
	for failures := 1; ; failures++ {
		d, err := s.start(metrics)
		if err == nil {
			d.Run(ctx, updates)
			return
		}
		delay := startBackoff.Delay(failures)
		s.options.Logger.Error("Could not start a service discovery; retrying", "err", err, "in", delay)
		if !backoff.Sleep(ctx, delay) {
			return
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
	return s.withSecrets().NewDiscoverer(discovery.DiscovererOptions{
		Logger: s.options.Logger, HTTPClientOptions: client, SetName: s.options.Set, Metrics: metrics,
	})
}

// withSecrets returns the configuration with the contents of those files of passwords and tokens that the library would
// misread. Each kind that uses HTTP has a field HTTPClientConfig.
func (s *starter) withSecrets() discovery.Config {
	v := reflect.ValueOf(s.config)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return s.config
	}
	copied := reflect.New(v.Elem().Type())
	copied.Elem().Set(v.Elem())
	field := copied.Elem().FieldByName("HTTPClientConfig")
	if !field.IsValid() || field.Type() != reflect.TypeFor[config.HTTPClientConfig]() {
		return s.config
	}
	client, paths := secretfile.Inline(field.Interface().(config.HTTPClientConfig))
	if len(paths) == 0 {
		return s.config
	}
	s.options.Logger.Warn("A file with credentials for service discovery has a byte-order mark or is UTF-16, so changes to it "+
		"need a restart; save it as plain UTF-8", "files", strings.Join(paths, ", "))
	field.Set(reflect.ValueOf(client))
	return copied.Interface().(discovery.Config)
}
