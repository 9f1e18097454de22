package node

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

const (
	shareFact = "share"
	// tellMethod sends a node's share.Word directly, since gossip is slower.
	tellMethod = "share.Tell"
	// tellTime is the timeout for the other nodes' answers.
	tellTime = 2 * time.Second
	// tellPausePerNode times the number of nodes is the minimum time between two changes that a node sends directly.
	tellPausePerNode = 50 * time.Millisecond
	// maxAlwaysTell is the largest cluster that sends changes directly even if it has no pushed groups. Without groups,
	// the delay of gossip only means that a target is scraped twice for a little longer, which is harmless.
	maxAlwaysTell = 12
)

// sharing is this node's part in work that the nodes divide: scraping targets, and keeping pushed groups. Each node
// publishes by gossip which of this work it does. Changes are rare, and are also sent to each node directly, since two
// nodes may do the same work until all know the change.
type sharing struct {
	member  *member
	groups  atomic.Pointer[share.Shares]
	fence   *share.Fence
	pauses  share.Pauses
	pushes  atomic.Pointer[pushForwarding] // nil until the node accepts pushes
	scrapes atomic.Pointer[scrapeSharing]  // nil until the node scrapes targets
	over    chan struct{}                  // closed when the other nodes have taken over
	unsent  chan struct{}                  // signals that mu.unsent is set
	metrics *shareMetrics
	// majority is set while this node sees most of the cluster. Otherwise the others may have replaced it, and don't ask it
	// before they repeat its groups.
	majority atomic.Bool

	mu struct {
		sync.Mutex
		published share.Word // the published share.Word of this node
		takes     bool       // this node keeps pushed groups
		left      bool       // this node does no shared work any more
		apart     time.Time  // start of the time in which nodes have disagreed on the keepers of groups; zero: they agree
		told      map[placement.NodeID]told
		unsent    *told // the latest change that has not been sent directly yet
	}
}

// told is a share.Word that a node has sent directly. It replaces the one from gossip if that has the same version or
// an older one.
type told struct {
	version uint64
	value   []byte
}

// newSharing first replaces the published share.Word of an earlier process.
func newSharing(r *member) (*sharing, error) {
	s := &sharing{member: r, over: make(chan struct{}), unsent: make(chan struct{}, 1), metrics: newShareMetrics(r.node.registry, r.pushed)}
	s.groups.Store(share.New(r.cluster.Self()))
	s.fence = s.newFence()
	s.mu.told = map[placement.NodeID]told{}
	return s, r.cluster.Publish(shareFact, share.Word{}.Append(nil))
}

// serve registers the methods for other nodes.
func (s *sharing) serve() {
	calls := s.member.cluster
	calls.Handle(rpc.Method{Name: tellMethod, MaxMessage: 1 << 10}, rpc.Unary(s.hear))
	s.servePushes(calls)
	s.serveReports(calls)
	s.serveJobs(calls)
}

// run updates the shares of the work until ctx ends.
func (s *sharing) run(ctx context.Context) error {
	s.member.running.Go(func() { s.sendChanges(ctx) })
	s.member.running.Go(func() { s.pauses.Run(ctx) })
	for {
		changed := s.member.cluster.Changed() // closed at least once a second
		s.update()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// update updates this node's shares. If the node's own work has changed, it informs the other nodes.
func (s *sharing) update() {
	news := s.look(time.Now())
	if news == nil {
		return
	}
	s.mu.Lock()
	if s.mu.unsent == nil || s.mu.unsent.version < news.version {
		s.mu.unsent = news
	}
	s.mu.Unlock()
	select {
	case s.unsent <- struct{}{}:
	default:
	}
}

// sendChanges sends this node's changes to the other nodes until ctx ends. A change of one node changes the view of all
// others, which send that to all in turn. So that n nodes that start together do not make n³ calls, each waits after a
// change, and then sends only its latest one.
func (s *sharing) sendChanges(ctx context.Context) {
	for {
		select {
		case <-s.unsent:
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		news := s.mu.unsent
		s.mu.unsent = nil
		s.mu.Unlock()
		nodes := len(s.member.cluster.Placement().Nodes)
		if groups, _, _ := s.member.pushed.Size(); news == nil || nodes > maxAlwaysTell && groups == 0 {
			continue
		}
		s.member.running.Go(func() { s.tell(news) })
		select {
		case <-time.After(tellPausePerNode * time.Duration(nodes-1)):
		case <-ctx.Done():
			return
		}
	}
}

// look publishes this node's share.Word and reads those of the others. It returns a change that must also be sent to
// each node directly, or nil.
func (s *sharing) look(now time.Time) (news *told) {
	s.mu.Lock()
	defer s.mu.Unlock()
	scrapes := s.scrapes.Load()
	var own share.Word
	if !s.mu.left {
		own.Groups = s.mu.takes
		if scrapes != nil {
			scrapes.describe(&own, now)
		}
	}
	words, nodes := s.wordsLocked()
	words[s.member.cluster.Self()] = own
	groups, alike := s.keepersLocked(words, nodes, now)
	own.View = share.View(groups)
	news = s.publishLocked(own)
	kept := s.groups.Load().With(groups, now)
	if kept != s.groups.Load() {
		s.fence.Invalidate()
	}
	if !alike {
		kept = kept.Doubted(now)
	}
	s.groups.Store(kept)
	s.majority.Store(s.member.cluster.SeesMajority())
	s.metrics.push.Set(float64(len(groups)))
	s.shareTargetsLocked(nodes, words, now) // Last, since it modifies words.
	return news
}

// keepersLocked returns the nodes that keep groups, and whether all nodes agree on them. If they disagree for long, it
// does not wait for them any more.
func (s *sharing) keepersLocked(words map[placement.NodeID]share.Word, nodes []share.Node, now time.Time) (keepers []share.Node, alike bool) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n share.Node) bool { return !words[n.ID].Groups })
	views := make(map[placement.NodeID]uint64, len(nodes))
	for _, n := range nodes {
		views[n.ID] = words[n.ID].View
	}
	self := s.member.cluster.Self()
	keepers, alike = share.Keepers(self, nodes, views, true)
	switch {
	case alike:
		s.mu.apart = time.Time{}
	case s.mu.apart.IsZero():
		s.mu.apart = now
	case now.Sub(s.mu.apart) >= share.Doubt:
		return share.Keepers(self, nodes, views, false)
	}
	return keepers, alike
}

// publishLocked publishes a changed share.Word. It returns the change if more than the digests differ.
func (s *sharing) publishLocked(own share.Word) (news *told) {
	before, gossip := s.mu.published, s.member.cluster
	if own == before {
		return nil
	}
	if err := gossip.Publish(shareFact, own.Append(nil)); err != nil {
		s.member.node.logger.Error("Could not publish whether this node scrapes targets and accepts pushes", "err", err)
		return nil
	}
	s.mu.published = own
	// Send changes of the view directly, too. A node with an old view might store an old value of a group that is now
	// pushed to another node.
	if own.SameTargets(before) && own.Groups == before.Groups && own.View == before.View {
		return nil
	}
	for _, f := range gossip.Published(shareFact) {
		if f.Node == s.member.cluster.Self() {
			news = &told{f.Version, f.Value}
		}
	}
	return news
}

// wordsLocked returns the share.Words of the nodes that do shared work. These are the living nodes that are not
// draining or, if all are draining, all living nodes.
func (s *sharing) wordsLocked() (words map[placement.NodeID]share.Word, nodes []share.Node) {
	c := s.member.cluster
	words = map[placement.NodeID]share.Word{}
	p := c.Placement()
	if p == nil {
		return words, nil
	}
	newest := make(map[placement.NodeID]told, len(p.Nodes))
	for _, f := range c.Published(shareFact) {
		newest[f.Node] = told{f.Version, f.Value}
	}
	var drained []share.Node
	for _, n := range p.Nodes {
		last := newest[n.ID]
		if t, ok := s.mu.told[n.ID]; ok && t.version >= last.version {
			last = t
		}
		w, err := share.DecodeWord(last.value)
		if err != nil || !c.Alive(n.ID) {
			continue
		}
		words[n.ID] = w
		if one := (share.Node{ID: n.ID, Weight: n.Weight}); n.State == placement.Active {
			nodes = append(nodes, one)
		} else {
			drained = append(drained, one)
		}
	}
	if len(nodes) == 0 {
		nodes = drained
	}
	return words, nodes
}

// until returns a context for shared work. When ctx ends, it ends only after the other nodes have taken over.
func (s *sharing) until(ctx context.Context) (context.Context, context.CancelFunc) {
	until, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		s.leave()
		cancel()
	})
	return until, func() { stop(); cancel() }
}

// leave gives this node's shared work to the other nodes. It returns when they have been informed.
func (s *sharing) leave() {
	s.mu.Lock()
	before := s.mu.left
	s.mu.left = true
	s.mu.Unlock()
	if before {
		<-s.over
		return
	}
	if news := s.look(time.Now()); news != nil {
		s.tell(news)
	}
	close(s.over)
}

// tell sends a change to all other nodes that do shared work.
func (s *sharing) tell(news *told) {
	c := s.member.cluster
	s.mu.Lock()
	words, _ := s.wordsLocked()
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), tellTime)
	defer cancel()
	message := append(binary.AppendUvarint(nil, news.version), news.value...)
	var asked sync.WaitGroup
	for id := range words {
		if id != c.Self() {
			asked.Go(func() {
				if _, err := c.Call(ctx, id, tellMethod, message); err != nil {
					s.member.node.logger.Info("Could not notify a node directly of a change in shared work; it learns of it by gossip", "node", id, "err", err)
				}
			})
		}
	}
	asked.Wait()
}

// hear receives a change from another node.
func (s *sharing) hear(_ context.Context, from rpc.Identity, message []byte) ([]byte, error) {
	version, n := binary.Uvarint(message)
	if n <= 0 {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: "no version"}
	}
	s.mu.Lock()
	if s.mu.told[from.Node].version <= version {
		s.mu.told[from.Node] = told{version, slices.Clone(message[n:])}
	}
	s.mu.Unlock()
	s.update()
	return []byte{0}, nil
}

type shareMetrics struct{ scrape, push, differ prometheus.Gauge }

func newShareMetrics(reg prometheus.Registerer, pushed *lists.State) *shareMetrics {
	f := promauto.With(reg)
	nodes := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "barograph_share_nodes",
		Help: "Nodes that share the scraping of targets (scrape) and the storing of pushed groups (push), as seen by this node.",
	}, []string{"work"})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_share_lists_bytes",
		Help: "Size of the replicated series lists of pushed groups. At 16 MiB no more series are accepted.",
	}, func() float64 {
		_, bytes, _ := pushed.Size()
		return float64(bytes)
	})
	return &shareMetrics{
		scrape: nodes.WithLabelValues("scrape"), push: nodes.WithLabelValues("push"),
		differ: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_share_differing_nodes",
			Help: "Nodes whose scrape jobs or targets have differed from this node's for 5 minutes. Targets unknown to the node that should scrape " +
				"them are not scraped.",
		}),
	}
}
