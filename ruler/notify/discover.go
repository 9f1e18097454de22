package notify

import (
	"context"
	"reflect"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/cluster/discover"
)

// search is one running service discovery.
type search struct {
	config     discovery.Config
	discoverer discovery.Discoverer
	stop       context.CancelFunc // nil while it does not run

	groups discover.Groups // under the Notifier's lock
}

// newSearch returns a search that is not running yet. Static targets are found at once.
func newSearch(c discovery.Config, opts *Options) *search {
	s := &search{config: c, groups: discover.Groups{}}
	if static, ok := c.(discovery.StaticConfig); ok {
		s.groups.Update(static)
		return s
	}
	s.discoverer = discover.New(c, discover.Options{
		Set: "alertmanagers", UserAgent: opts.UserAgent, Dial: opts.Dial, Logger: opts.Logger, Metrics: opts.Discovery,
	})
	return s
}

func (s *search) same(c discovery.Config) bool { return reflect.DeepEqual(s.config, c) }

// run calls update with the discovered targets until ctx ends.
func (s *search) run(ctx context.Context, update func([]*targetgroup.Group)) {
	if s.discoverer != nil {
		discover.Run(ctx, s.discoverer, update)
	}
}
