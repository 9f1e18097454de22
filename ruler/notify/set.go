package notify

import (
	"context"
	"net/http"
	"reflect"

	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// set is a SetConfig in use.
type set struct {
	config   *SetConfig
	client   *http.Client
	searches []*search
}

// newSet creates a set. It takes over searches and the HTTP client from old sets with the same settings; such searches are
// added to taken.
func newSet(c *SetConfig, old []*set, taken map[*search]bool, opts *Options) (*set, error) {
	s := &set{config: c}
	for _, o := range old {
		if reflect.DeepEqual(o.config.HTTPClient, c.HTTPClient) {
			s.client = o.client
		}
	}
	if s.client == nil {
		var err error
		s.client, err = secretfile.NewClient(c.HTTPClient, "alertmanager",
			config.WithUserAgent(opts.UserAgent), config.WithDialContextFunc(opts.Dial))
		if err != nil {
			return nil, err
		}
	}
	for _, d := range c.Discovery {
		f := earlier(d, old, taken)
		if f == nil {
			f = newSearch(d, opts)
		}
		taken[f] = true
		s.searches = append(s.searches, f)
	}
	return s, nil
}

// earlier returns a search of the old sets with the same settings that was not taken yet.
func earlier(c discovery.Config, old []*set, taken map[*search]bool) *search {
	for _, o := range old {
		for _, f := range o.searches {
			if !taken[f] && f.same(c) {
				return f
			}
		}
	}
	return nil
}

// leave stops everything that no other set has taken over.
func (s *set) leave(taken map[*search]bool) {
	for _, f := range s.searches {
		if !taken[f] && f.stop != nil {
			f.stop()
		}
	}
	s.client.CloseIdleConnections() // A client that was taken over opens new connections.
}

// targets returns the discovered targets.
func (s *set) targets() targets {
	var groups []*targetgroup.Group
	for _, f := range s.searches {
		groups = append(groups, f.groups.Sorted()...)
	}
	return s.config.targets(groups)
}

// searchLocked starts the set's searches if Run is active.
func (n *Notifier) searchLocked(s *set) {
	if n.mu.ctx == nil || n.mu.ctx.Err() != nil {
		return
	}
	for _, f := range s.searches {
		if f.stop != nil {
			continue
		}
		var ctx context.Context
		ctx, f.stop = context.WithCancel(n.mu.ctx)
		n.parts.Go(func() {
			f.run(ctx, func(groups []*targetgroup.Group) {
				n.mu.Lock()
				defer n.mu.Unlock()
				f.groups.Update(groups)
				n.routeLocked()
			})
		})
	}
}
