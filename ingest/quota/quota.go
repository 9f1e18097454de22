package quota

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// minSteps is the inverse of the part of a quota that a node may always have in flight.
	minSteps = 50
	// recountInterval is how long the number of series in the shards of other nodes is reused.
	recountInterval = time.Minute
)

// Store is the storage of this node.
type Store interface {
	// ActiveWith returns the number of active series in some shards that have all the labels; nil means all shards.
	ActiveWith(ls series.Labels, shards *series.ShardSet) int
	// Refs creates the series that are missing.
	Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error)
}

// Options of Quotas. Store and Users are required.
type Options struct {
	Store Store
	// Users returns the current users. Its results must be comparable, and equal until the users change.
	Users func() scope.Directory
	// Placement returns the current placement, or nil before there is one. It is nil on a standalone node.
	Placement func() *placement.Placement
	Self      placement.NodeID

	Registerer prometheus.Registerer
}

// Quotas implements ingest.Quotas.
type Quotas struct {
	opts  Options
	table atomic.Pointer[table] // replaced while holding mu

	mu struct {
		sync.Mutex // also guards the usage of all quotas
		share      share
	}
}

// New returns the Quotas of a node.
func New(opts Options) (*Quotas, error) {
	q := &Quotas{opts: opts}
	q.table.Store(&table{})
	q.mu.share = share{held: 1, shards: 1, replicas: 1}
	if opts.Registerer != nil {
		if err := opts.Registerer.Register(collector{q}); err != nil {
			return nil, err
		}
	}
	return q, nil
}

// quota is the limit on the series with some labels.
type quota struct {
	labels series.Labels
	users  []*scope.User
	limit  int // in the whole cluster
	*usage
}

// usage is the state of a quota that outlasts a reload.
type usage struct {
	inFlight int           // series that are admitted, and whose write has not ended
	released chan struct{} // closed when inFlight drops; nil if nobody waits
	rejected int

	// foreign is the number of series in shards that this node does not hold. It was counted at that time and epoch.
	foreign   int
	countedAt time.Time
	epoch     uint64
	all       int // the last count in all shards
}

// table has the quotas of one configuration. It is immutable.
type table struct {
	users    scope.Directory
	byLabels map[string]*quota
	root     trie
}

// current returns the table for the current users.
func (q *Quotas) current() *table {
	if t := q.table.Load(); t.users == q.opts.Users() {
		return t
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	t := q.table.Load()
	if users := q.opts.Users(); t.users != users {
		t = newTable(users, t)
		q.table.Store(t)
	}
	return t
}

func newTable(users scope.Directory, old *table) *table {
	t := &table{users: users, byLabels: map[string]*quota{}}
	for _, u := range users.Limited() {
		var ls series.Labels
		u.Scope.Labels().Range(func(l labels.Label) { ls = series.AppendPair(ls, l.Name, l.Value) })
		if len(ls) == 0 {
			continue // The configuration does not allow a limit without forced labels.
		}
		one := t.byLabels[string(ls)]
		if one == nil {
			one = &quota{labels: ls, limit: u.Limits.ActiveSeries, usage: &usage{}}
			if before := old.byLabels[string(ls)]; before != nil {
				one.usage = before.usage
			}
			t.byLabels[string(ls)] = one
			t.root.add(one)
		}
		one.users, one.limit = append(one.users, u), min(one.limit, u.Limits.ActiveSeries)
	}
	return t
}

// share is the part of the cluster's series that this node stores.
type share struct {
	epoch        uint64
	held, shards int
	foreign      *series.ShardSet // the shards that it does not hold; nil if there are none
	replicas     int              // the most nodes that coordinate one of its shards
}

func shareOf(p *placement.Placement, self placement.NodeID) share {
	s := share{epoch: p.Epoch, shards: len(p.Shards), foreign: &series.ShardSet{Bits: p.Bits}, replicas: 1}
	for i, replicas := range p.Shards {
		if p.Holds(series.Shard(i), self) {
			s.held, s.replicas = s.held+1, max(s.replicas, len(replicas))
		} else {
			s.foreign.Add(series.Shard(i))
		}
	}
	if s.held == s.shards {
		s.foreign = nil
	}
	return s
}

// of returns this node's part of a limit, rounded up.
func (s share) of(limit int) int {
	return limit/s.shards*s.held + (limit%s.shards*s.held+s.shards-1)/s.shards
}

// shareLocked returns the current share. ok is false while the node may coordinate series that it does not store, and so can't
// count: during the upgrade from a release without scopes.
func (q *Quotas) shareLocked() (s share, ok bool) {
	if q.opts.Placement != nil {
		p := q.opts.Placement()
		if p == nil || !p.Forwarding {
			return share{}, false
		}
		if p.Epoch != q.mu.share.epoch {
			q.mu.share = shareOf(p, q.opts.Self)
		}
	}
	return q.mu.share, true
}

// storedLocked returns the number of a quota's series in the shards that this node holds. Counting by shard reads every
// series, so that result is reused unless the placement has changed or the head has removed series.
func (q *Quotas) storedLocked(one *quota, s share) int {
	all := q.opts.Store.ActiveWith(one.labels, nil)
	if s.foreign == nil {
		return all
	}
	if one.epoch != s.epoch || all < one.all || time.Since(one.countedAt) >= recountInterval {
		one.foreign, one.epoch, one.countedAt = q.opts.Store.ActiveWith(one.labels, s.foreign), s.epoch, time.Now()
	}
	one.all = all
	return max(all-one.foreign, 0)
}

// decide decides about one more series, as the package documentation describes.
func decide(limit, stored, inFlight, replicas int) ingest.Decision {
	switch room := limit - stored; {
	case room <= 0:
		return ingest.OverQuota
	case replicas*inFlight < room, inFlight < min(room, limit/minSteps):
		return ingest.Admitted
	}
	return ingest.Postponed
}

// claim implements ingest.Claim.
type claim struct {
	of        *Quotas
	decisions []ingest.Decision
	accounts  map[*quota]*account
	retry     <-chan struct{}
}

// account is what a claim knows about one quota.
type account struct{ limit, stored, admitted int }

// Claim implements ingest.Quotas.
func (q *Quotas) Claim(sets []series.Labels) ingest.Claim {
	t := q.current()
	if len(t.byLabels) == 0 {
		return nil
	}
	var covering []*quota // those of set i end at ends[i]
	var nodes []*trie
	ends := make([]int, len(sets))
	for i, ls := range sets {
		nodes = t.root.subsets(nodes[:0], ls)
		for _, n := range nodes {
			if n.quota != nil {
				covering = append(covering, n.quota)
			}
		}
		ends[i] = len(covering)
	}
	if len(covering) == 0 {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s, ok := q.shareLocked()
	if !ok || s.held == 0 { // A node without shards stores nothing, and the write is routed again.
		return nil
	}
	c := &claim{of: q, decisions: make([]ingest.Decision, len(sets)), accounts: map[*quota]*account{}}
	from := 0
	for i, end := range ends {
		c.decisions[i], from = c.addLocked(covering[from:end], s), end
	}
	return c
}

// addLocked decides about a series that some quotas cover. The strictest decision counts.
func (c *claim) addLocked(quotas []*quota, s share) (result ingest.Decision) {
	for _, one := range quotas {
		a := c.accounts[one]
		if a == nil {
			a = &account{limit: s.of(one.limit), stored: c.of.storedLocked(one, s)}
			c.accounts[one] = a
		}
		d := decide(a.limit, a.stored, one.inFlight, s.replicas)
		switch d {
		case ingest.OverQuota:
			one.rejected++
		case ingest.Postponed:
			if one.released == nil {
				one.released = make(chan struct{})
			}
			c.retry = one.released
		}
		result = max(result, d)
	}
	if result == ingest.Admitted {
		for _, one := range quotas {
			one.inFlight++
			c.accounts[one].admitted++
		}
	}
	return result
}

func (c *claim) Decision(i int) ingest.Decision { return c.decisions[i] }

// Create creates the series in the local storage. The router of a cluster would do that only with their first valid sample,
// but treat them as known before.
func (c *claim) Create(ctx context.Context, sets []series.Labels) error {
	if c.of.opts.Placement == nil || len(sets) == 0 {
		return nil
	}
	_, err := c.of.opts.Store.Refs(ctx, nil, sets)
	return err
}

func (c *claim) Release() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	for one, a := range c.accounts {
		if one.inFlight -= a.admitted; a.admitted > 0 && one.released != nil {
			close(one.released)
			one.released = nil
		}
	}
}

func (c *claim) Wait(ctx context.Context) error {
	select {
	case <-c.retry:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
