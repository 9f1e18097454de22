package node

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// usualPushPort is where Pushgateways are.
const usualPushPort = "9091"

// pushPortHeader names the node that answers GET /metrics of a push port, so that who scrapes it knows that its samples are stored.
const pushPortHeader = "X-Barograph-Push-Port"

// pushPort knows which target of the configuration is the port that takes pushes.
type pushPort struct {
	id    string
	names []string                   // of this machine
	known func(id string) bool       // other nodes
	look  func(host string) []net.IP // nil: names are not looked up

	mu struct {
		sync.Mutex
		ports []string
	}
}

func newPushPort(n *Node, others *member) *pushPort {
	p := &pushPort{id: rand.Text(), names: []string{n.cfg.Name}, known: func(string) bool { return false }}
	if name, err := os.Hostname(); err == nil {
		p.names = append(p.names, name)
	}
	if n.cfg.network == nil {
		p.look = lookUp
	}
	if others != nil {
		p.id = others.cluster.Self().String()
		p.known = func(id string) bool {
			now := others.cluster.Placement()
			return now != nil && slices.ContainsFunc(now.Nodes, func(n placement.Node) bool { return n.ID.String() == id })
		}
	}
	return p
}

// lookTime is how long the look-up of a name may take, at the start and at each reload.
const lookTime = 2 * time.Second

func lookUp(host string) (ips []net.IP) {
	ctx, cancel := context.WithTimeout(context.Background(), lookTime)
	defer cancel()
	found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil
	}
	for _, a := range found {
		ips = append(ips, a.IP)
	}
	return ips
}

// listens notes a port that is open.
func (p *pushPort) listens(a net.Addr) {
	if _, port, err := net.SplitHostPort(a.String()); err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.ports = append(p.mu.ports, port)
	}
}

// wanted are the addresses to listen on by default: port 9091 of the hosts that the HTTP server is on, so that nobody can push who can't
// reach that; none if no job scrapes this port here, as a Prometheus with a Pushgateway beside it does.
func (p *pushPort) wanted(jobs []*job.Config, web []string) []string {
	t := p.find(jobs, []string{usualPushPort})
	if t == nil {
		return nil
	}
	var all []string
	local := false
	for _, a := range web {
		host, _, err := net.SplitHostPort(a)
		if err != nil {
			continue // The node has not started then.
		}
		ip := net.ParseIP(host)
		local = local || host == "" || strings.EqualFold(host, "localhost") || ip != nil && (ip.IsUnspecified() || ip.IsLoopback())
		if a = net.JoinHostPort(host, usualPushPort); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	if t.Loopback && !local { // What the job scrapes is there in any case.
		all = append(all, net.JoinHostPort("localhost", usualPushPort))
	}
	return all
}

// find returns the first target that the file itself names and that is one of these ports of this machine.
func (p *pushPort) find(jobs []*job.Config, ports []string) *job.Target {
	for _, c := range jobs {
		for _, d := range c.Discovery {
			fixed, ok := d.(discovery.StaticConfig)
			if !ok {
				continue
			}
			targets, _, _ := c.Targets(fixed)
			for _, t := range targets {
				host, port, err := net.SplitHostPort(t.Labels.Get(model.AddressLabel))
				if err == nil && slices.Contains(ports, port) && (t.Loopback || p.here(host)) {
					return t
				}
			}
		}
	}
	return nil
}

// here reports whether a host is this machine.
func (p *pushPort) here(host string) bool {
	if slices.ContainsFunc(p.names, func(name string) bool { return strings.EqualFold(name, host) }) {
		return true
	}
	ips := []net.IP{net.ParseIP(host)}
	if ips[0] == nil {
		if p.look == nil {
			return false
		}
		ips = p.look(host)
	}
	own, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(ips, func(ip net.IP) bool {
		return slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}

// static returns the first static target that is an open push port of this node, or nil.
func (p *pushPort) static(jobs []*job.Config) *job.Target {
	p.mu.Lock()
	ports := p.mu.ports
	p.mu.Unlock()
	return p.find(jobs, ports)
}

// named has answers say from whom they are.
func (p *pushPort) named(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(pushPortHeader, p.id)
		h(w, r)
	})
}

// knows reports whether an answer is from a push port of this node or its cluster.
func (p *pushPort) knows(answer http.Header) bool {
	id := answer.Get(pushPortHeader)
	return id != "" && (id == p.id || p.known(id))
}
