package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	// hearsWithin is the maximum delay until a node learns that another was added or removed, diesWithin that it has died.
	hearsWithin = 4 * time.Second
	diesWithin  = 4800 * time.Millisecond
	interval    = 10 * time.Second
)

// model simulates a cluster in which each node learns of each change at a different time.
type model struct {
	rng   *rand.Rand
	now   time.Time
	nodes []*modelNode
	news  []news
	log   []string
	kills int
	most  int // maximum number of nodes that scrape; 0: all
}

type modelNode struct {
	Node
	shares *Shares
	knows  []Node
	ends   time.Time // It scrapes until then. Zero: no end is planned.
}

// news is a message to a node: another node is there, or is gone.
type news struct {
	at   time.Time
	to   *modelNode
	of   Node
	here bool
}

// tell announces a change to all nodes within a time, and returns when the last one learns of it.
func (m *model) tell(of Node, here bool, least, most time.Duration) (all time.Time) {
	all = m.now
	for _, n := range m.nodes {
		at := m.now
		if n.ID != of.ID {
			at = at.Add(least + m.upTo(most-least))
		}
		for _, w := range m.news {
			if w.to == n && w.of == of && w.at.After(at) {
				at = w.at // News of one node arrives in order.
			}
		}
		m.news = append(m.news, news{at, n, of, here})
		if at.After(all) {
			all = at
		}
	}
	return all
}

func (m *model) upTo(d time.Duration) time.Duration { return time.Duration(m.rng.Int64N(int64(d))) }

func (m *model) note(format string, args ...any) {
	m.log = append(m.log, fmt.Sprintf("%8.3f  ", m.now.Sub(time.UnixMilli(0)).Seconds())+fmt.Sprintf(format, args...))
}

// join adds a node, which knows the others before it is ready.
func (m *model) join(weight uint32) {
	n := &modelNode{ID: id(len(m.nodes) + 1), Weight: weight}
	n.shares = New(n.ID)
	for _, o := range m.nodes {
		if o.ends.IsZero() {
			n.knows = append(n.knows, o.Node)
		}
	}
	m.nodes = append(m.nodes, n)
	m.note("%v joins", n.ID)
	m.tell(n.Node, true, 0, hearsWithin)
}

// leave ends a random node: it stops, drains or dies.
func (m *model) leave(way string) {
	alive := slices.DeleteFunc(slices.Clone(m.nodes), func(n *modelNode) bool { return !n.ends.IsZero() })
	if len(alive) < 3 {
		return
	}
	n := alive[m.rng.IntN(len(alive))]
	m.note("%v: %s", n.ID, way)
	switch way {
	case "stops": // It scrapes until all nodes have heard.
		n.ends = m.tell(n.Node, false, 0, hearsWithin)
	case "drains": // The node hears of its own drain as late as any other.
		heard := m.now.Add(m.upTo(hearsWithin))
		m.tell(n.Node, false, 0, hearsWithin)
		for i := range m.news {
			if m.news[i].to == n && m.news[i].of == n.Node && !m.news[i].here {
				m.news[i].at = heard
			}
		}
		n.ends = heard.Add(Keep)
	case "dies":
		n.ends = m.now
		m.kills++
		m.tell(n.Node, false, time.Second, diesWithin)
	}
}

// hear delivers the news that is due.
func (m *model) hear() {
	slices.SortStableFunc(m.news, func(a, b news) int { return a.at.Compare(b.at) })
	for len(m.news) > 0 && !m.news[0].at.After(m.now) {
		w := m.news[0]
		m.news = m.news[1:]
		w.to.knows = slices.DeleteFunc(slices.Clone(w.to.knows), func(n Node) bool { return n.ID == w.of.ID })
		if w.here {
			w.to.knows = append(w.to.knows, w.of)
		}
		_, scrape := Scrapers(w.to.knows, m.most, func(placement.NodeID) bool { return true })
		w.to.shares = w.to.shares.With(scrape, w.at)
	}
}

// No scrape is missing while nodes are added, drained and stopped, and at most one for each that dies. Once all nodes know
// all changes, each target is scraped by one node.
func TestNoGaps(t *testing.T) {
	testenv.NoRace(t)
	for seed := range uint64(60) {
		m := &model{rng: rand.New(rand.NewPCG(seed, 1)), now: time.UnixMilli(0), most: int(seed % 4)}
		for range 1 + m.rng.IntN(4) {
			m.join(1 + m.rng.Uint32N(3))
		}
		ways := []string{"stops", "drains"}
		if seed%3 == 0 {
			ways = append(ways, "dies")
		}
		keys := make([]uint64, 60)
		for i := range keys {
			keys[i] = m.rng.Uint64()
		}
		missing := make([]int, len(keys))
		const step, end = 20 * time.Millisecond, 5 * time.Minute
		quiet := time.Duration(0) // since the last change
		for at := time.Duration(0); at < end; at, quiet = at+step, quiet+step {
			m.now = time.UnixMilli(0).Add(at)
			if at < end-time.Minute && at > hearsWithin && m.rng.IntN(300) == 0 {
				if quiet = 0; m.rng.IntN(2) == 0 {
					m.join(1 + m.rng.Uint32N(3))
				} else {
					m.leave(ways[m.rng.IntN(len(ways))])
				}
			}
			m.hear()
			for i, key := range keys {
				if at < hearsWithin || (at+time.Duration(key%uint64(interval/step))*step)%interval != 0 {
					continue
				}
				by := 0
				for _, n := range m.nodes {
					if (n.ends.IsZero() || m.now.Before(n.ends)) && n.shares.Has(key, m.now) {
						by++
					}
				}
				if by == 0 {
					missing[i]++
					m.note("nobody has %x", key)
				}
				if quiet > hearsWithin+2*Keep {
					require.Equal(t, 1, by, "seed %d: %x\n%v", seed, key, m.log)
				}
			}
		}
		require.LessOrEqual(t, slices.Max(missing), m.kills, "seed %d: %v", seed, m.log)
	}
}
