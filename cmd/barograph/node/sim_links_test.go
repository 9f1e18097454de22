package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A node that gossips, but whose connections fail, does no more harm than a dead one.

const takeOverTime = 15 * time.Second

var (
	closedPort  = simnet.Firewall{Port: 11014}
	smallFrames = simnet.Firewall{MTU: 1200}
)

// linkFault is a firewall between one node and others.
type linkFault struct {
	inbound, outbound simnet.Firewall
	// onePeer leaves the links to all other peers intact.
	onePeer bool
}

var networkFaults = []procedure{
	networkFault("close-port", linkFault{inbound: closedPort}.run),
	networkFault("close-outbound", linkFault{outbound: closedPort}.run),
	networkFault("only-gossip", linkFault{inbound: closedPort, outbound: closedPort}.run),
	networkFault("drop-large", linkFault{inbound: smallFrames, outbound: smallFrames}.run),
	networkFault("break-direction", linkFault{inbound: closedPort, onePeer: true}.run),
	networkFault("break-pair", linkFault{inbound: closedPort, outbound: closedPort, onePeer: true}.run),
	networkFault("block-udp", (*month).blockUDP),
	networkFault("close-all", func(m *month) { m.closeTooMany(onAll) }),
	networkFault("close-beside-dead", func(m *month) { m.closeTooMany(besideDead) }),
}

func networkFault(name string, run func(*month)) procedure {
	return procedure{name: name, run: func(m *month) {
		m.model.crashes++ // As after a death, a notification may be repeated.
		m.awaitRest()
		m.startCanaries()
		run(m)
		m.stopCanaries()
	}}
}

func TestBrokenLinks(t *testing.T) {
	testenv.NoRace(t)
	bubble.NeedStalls(t)
	seed := *simSeed
	if seed == 0 {
		simulate(t, "TestBrokenLinks", 2, monthLimit)
		apart(t, "TestBrokenLinks", monthLimit, "-sim.seed=9816") // A node ignored that its peer had closed an idle link.
		apart(t, "TestBrokenLinks", monthLimit, "-sim.seed=9909") // A leader probed its second link only after the first was broken.
		return
	}

	words := []string{"upgrade"}
	if seed%4 == 0 {
		words = append(words, "add", "add")
	}
	for _, i := range rand.New(rand.NewPCG(seed, 4)).Perm(len(networkFaults)) {
		words = append(words, networkFaults[i].name)
	}
	*monthSteps = strings.Join(words, " ")
	steps := parseSchedule(t, seed, *monthSteps)
	bubble.TestWithStalls(t, func(t *testing.T) { newMonth(t, seed).run(steps) })
}

func (m *month) filter(from, to []*simNode, f simnet.Firewall) {
	for _, sender := range from {
		for _, receiver := range to {
			if sender != receiver {
				m.net.Filter(sender.name, receiver.name, f)
			}
		}
	}
}

func (m *month) unfitNodes(nodes []*simNode) []*simNode {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *simNode) bool { return m.metric(n, "barograph_node_unfit") == 0 })
}

// healNetwork opens all firewalls, and waits until no trace of them is left.
func (m *month) healNetwork() {
	m.note("the network works again")
	m.filter(m.nodes, m.nodes, simnet.Firewall{})
	m.await("all nodes to be fit", time.Minute+takeOverTime, func() error {
		for _, n := range m.nodes {
			if links := n.running().node.cluster().Links().Links(); len(links) > 0 {
				return fmt.Errorf("%s knows the links %v", n.name, links)
			}
			if err := n.request(http.MethodGet, "/-/ready?connected=true", "", nil); err != nil {
				return fmt.Errorf("%s: %w", n.name, err)
			}
		}
		return nil
	})
}

func (f linkFault) run(m *month) {
	all, nodes := m.nodes, m.byRole()
	defer func() { m.nodes = all }()
	sick, peers, mayYield := nodes[:1], nodes[1:], nodes[:1]
	if f.onePeer {
		peers, mayYield = nodes[1:2], nodes[:2]
	}
	m.note("FAULT: %s has the firewall %+v, first towards %s", sick[0].name, f, peers[0].name)
	m.filter(peers, sick, f.inbound)
	m.filter(sick, peers, f.outbound)

	// A fault shows only once it drops a packet. The usual load may have no large ones, and none at all for a single link.
	if f.inbound == smallFrames || f.onePeer {
		m.load.clients.Go(func() { m.sendLargePackets(peers[0]) })
	}
	if f.onePeer { // The two may share no shard, but this request goes to all nodes.
		m.load.clients.Go(func() { _ = peers[0].request(http.MethodGet, "/api/v1/status/active_queries", "", nil) })
	}

	time.Sleep(takeOverTime)
	unfit := m.unfitNodes(all)
	if len(unfit) != 1 || !slices.Contains(mayYield, unfit[0]) {
		m.must("the takeover", fmt.Errorf("%d nodes are unfit; the problems are %s", len(unfit), m.problemsOf(nodes[2])))
	}
	m.delist(unfit[0])

	m.endure(func() {
		m.requireService()
		m.checkUnharmed()
		if !slices.Equal(unfit, m.unfitNodes(all)) {
			m.fail("%s is no longer the only unfit node", unfit[0].name)
		}
	})
	m.requireProblem("link-broken")
	m.requireProblem("node-disconnected")
	m.check()

	m.enlist(unfit[0])
	m.healNetwork()
	m.awaitRest()
}

func (m *month) sendLargePackets(n *simNode) {
	var body strings.Builder
	for range 1000 {
		fmt.Fprintf(&body, "filler{id=\"%x\"} 1\n", rand.Uint64())
	}
	if err := n.request(http.MethodPost, "/api/v1/import/prometheus", body.String(), nil); err != nil {
		m.note("the large write fails: %v", err)
	}
}

// requireService requires that each kind of request succeeds on every node at the first attempt.
func (m *month) requireService() {
	for _, n := range m.nodes {
		group := "/metrics/job/" + uniqueName("new") + n.name
		m.must("requests to "+n.name, errors.Join(
			n.request(http.MethodGet, "/-/ready?connected=true", "", nil),
			n.request(http.MethodPost, "/api/v1/import/prometheus", "filler 1\n", nil),
			n.request(http.MethodPut, group, "filler 1\n", nil),
			n.request(http.MethodDelete, group, "", nil),
			m.checkCount(n, m.model.kept()),
		))
	}
}

func (m *month) requireProblem(id string) {
	for _, n := range m.nodes {
		if problems := m.problemsOf(n); !strings.Contains(problems, `"`+id+`"`) {
			m.fail("%s does not report %s, but %s", n.name, id, problems)
		}
	}
}

func (m *month) blockUDP() {
	m.note("FAULT: UDP is blocked")
	m.filter(m.nodes, m.nodes, simnet.Firewall{UDP: true})
	m.endure(func() {
		m.requireService()
		m.checkUnharmed()
	})
	m.requireProblem("udp-blocked")
	m.healNetwork()
}

// closeTooMany closes more RPC ports than a cluster tolerates. No node may yield, and the cluster must recover by itself.
func (m *month) closeTooMany(extent faultExtent) {
	m.stopOrderlyClients()
	m.checkSent()
	sick := m.chooseSick(extent)
	began := time.Now()
	m.model.beginOutage()
	m.note("FAULT: the RPC port of %d nodes is closed, first of %s", len(sick), sick[0].name)
	m.filter(m.nodes, sick, closedPort)

	time.Sleep(takeOverTime)
	m.endure(func() {
		// A larger cluster moves the shards of the dead node, and can then spare another.
		canSpare := extent == besideDead && m.step.before.members > minMembers
		if unfit := m.unfitNodes(m.nodes); len(unfit) > 0 && !canSpare {
			m.fail("%s has yielded, although the others can't do without it", unfit[0].name)
		}
		m.checkNoWrongResult()
	})
	m.requireProblem("link-broken")
	if extent == onAll && sick[0].request(http.MethodGet, "/-/ready?connected=true", "", nil) == nil {
		m.fail("%s claims to be connected", sick[0].name)
	}

	m.healNetwork()
	m.reviveDead()
	m.endSickOutage(began)
}
