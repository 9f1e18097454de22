package regions

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/storage/series"
)

// Region is another region.
type Region struct {
	// Name is its --cluster.region.
	Name string
	// URLs of nodes, each of which answers for the whole region.
	URLs []string
	// Standbys are URLs of nodes of a standby of the region, which is asked while the region does not respond.
	Standbys []string
	// Client for all of them. It should not use HTTP/2, whose requests share a connection: if that is dead, all wait.
	Client *http.Client
	// Timeout is how long one query waits for the region in total, and again for its standby. By default it is 10 seconds for
	// global rules, and for other queries only their own timeout sets a limit: see patience.limit.
	Timeout time.Duration
}

// region is a Region and what is known about it.
type region struct {
	Region
	opts     *Options
	metrics  *metrics
	failover remote.Failover
	outage   atomic.Pointer[outage]        // nil while the region can be asked
	news     chan struct{}                 // An outage has begun.
	title    string                        // for logs and metrics
	copy     *region                       // nil if there is none
	sibling  *region                       // the copy, or the region of a copy; nil if there is none
	role     atomic.Pointer[role]          // nil before it has answered
	foundAt  atomic.Int64                  // when the last outage ended, in Unix milliseconds
	latency  atomic.Pointer[time.Duration] // of the last successful probe; nil before the first
}

// outage is a time in which the region can't be asked.
type outage struct {
	logged []string // see errorKind
	since  time.Time
	why    error
}

const (
	// probeDown and probeUp are the times between probes.
	probeDown = time.Second
	probeUp   = 10 * time.Second
	// probeTime is how long a probe may take, if there are signs of life.
	probeTime = 10 * time.Second
)

func newRegion(r Region, opts *Options, m *metrics) *region {
	g := &region{Region: r, opts: opts, metrics: m, news: make(chan struct{}, 1), title: r.Name}
	g.failover.HedgeInterval = nextAfter
	m.begin(g.title)
	if len(r.Standbys) > 0 {
		g.copy = &region{
			Name: r.Name, URLs: r.Standbys, Client: r.Client, Timeout: r.Timeout, opts: opts, metrics: m, news: make(chan struct{}, 1), title: r.Name + " (copy)",
		}
		g.sibling, g.copy.sibling = g.copy, g
		g.copy.failover.HedgeInterval = nextAfter
		m.begin(g.copy.title)
	}
	return g
}

// lose notes that the region can't be asked.
func (g *region) lose(why error) {
	if !g.outage.CompareAndSwap(nil, &outage{since: time.Now(), why: why, logged: []string{errorKind(why)}}) {
		g.updateOutage(why)
		return
	}
	g.metrics.up.WithLabelValues(g.title).Set(0)
	g.logLoss(why)
	select {
	case g.news <- struct{}{}:
	default:
	}
}

// updateOutage keeps the newest error of an outage, and logs each kind of error once.
func (g *region) updateOutage(why error) {
	const maxKinds = 16
	old := g.outage.Load()
	if old == nil {
		return
	}

	next, kind := &outage{since: old.since, why: why, logged: old.logged}, errorKind(why)
	isNew := !slices.Contains(old.logged, kind) && len(old.logged) < maxKinds
	if isNew {
		next.logged = append(slices.Clone(old.logged), kind)
	}
	if g.outage.CompareAndSwap(old, next) && isNew {
		g.logLoss(why)
	}
}

// errorKind returns the text of an error without its digits, so that ports and durations make no difference.
func errorKind(err error) string {
	return strings.Join(strings.FieldsFunc(err.Error(), unicode.IsDigit), "")
}

// logLoss says what happens to queries now that this cluster does not respond.
func (g *region) logLoss(why error) {
	logger := g.opts.Logger.With("region", g.title, "err", why)
	switch {
	case g.sibling == nil || g.sibling.outage.Load() != nil:
		logger.Warn("Another region does not respond; queries leave it out")
	case g.sibling.isActive():
		logger.Warn("A site of another region does not respond; queries read the other active site")
	default:
		logger.Warn("A site of another region does not respond; queries read the other site if they can")
	}
}

// find notes that the region can be asked.
func (g *region) find() {
	if o := g.outage.Swap(nil); o != nil {
		g.foundAt.Store(time.Now().UnixMilli())
		g.metrics.up.WithLabelValues(g.title).Set(1)
		g.opts.Logger.Info("Another region responds again", "region", g.title, "after", time.Since(o.since).Round(time.Second))
	}
}

// follow probes the region until ctx ends. So most outages are known before a query meets them, and connections stay
// open.
func (g *region) follow(ctx context.Context) {
	for {
		g.probe(ctx)
		wait := probeUp
		if g.outage.Load() != nil {
			wait = probeDown
		}
		select {
		case <-time.After(wait):
		case <-g.news:
		case <-ctx.Done():
			g.Client.CloseIdleConnections()
			return
		}
	}
}

// probe reads the labels of one series.
func (g *region) probe(ctx context.Context) {
	asking, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	node := wire.NewRegion(func(ctx context.Context, method string) (wire.ClientConn, error) {
		return g.exchange(ctx, wireRequest{method: method, label: probeLabel, incomplete: true}), nil
	})
	began := time.Now()
	now := began.UnixMilli()
	set, err := node.Select(asking, series.Selector{
		Mint: now - leaf.Newest.Milliseconds(), Maxt: now, SkipChunks: true, Limit: 1,
		Matchers: []*labels.Matcher{{Type: labels.MatchEqual, Name: model.MetricNameLabel, Value: "up"}},
	})
	if err == nil {
		err = set.Close()
	}
	var down *downError
	switch {
	case ctx.Err() != nil:
	case errors.As(err, &down):
		g.Client.CloseIdleConnections() // They may be as dead as the one that was used.
		g.lose(err)
	case asking.Err() == nil:
		g.latency.Store(new(time.Since(began)))
		g.find()
	}
}

// probeLabel is the label that a probe asks for, and ignores.
const probeLabel = "region"
