package push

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

// DefaultPort is the port of a Pushgateway.
const DefaultPort = "9091"

// portHeader names the node that serves GET /metrics of a push port, so that a node that scrapes it knows that those samples
// are stored already.
const portHeader = "X-Barograph-Push-Port"

// PortOptions are the options of a Port.
type PortOptions struct {
	// Gateway accepts the pushes, and Target learns which scrape target the port is.
	Gateway *Gateway
	Target  *PortTarget
	// Cluster is nil on a standalone node.
	Cluster *Cluster
	// NodeName counts as a name of this machine.
	NodeName string
	// Resolve enables DNS lookups for the hosts of targets.
	Resolve bool
	// Flags and Started are shown by /api/v1/status.
	Flags   map[string]string
	Started time.Time
}

// Port is the port on which a node stands in for a Pushgateway. It recognizes the scrape targets that point to it.
type Port struct {
	opts  PortOptions
	id    string
	names []string // of this machine

	mu struct {
		sync.Mutex
		ports []string
	}
}

// NewPort returns a Port that does not listen yet.
func NewPort(opts PortOptions) *Port {
	p := &Port{opts: opts, id: rand.Text(), names: []string{opts.NodeName}}
	if name, err := os.Hostname(); err == nil {
		p.names = append(p.names, name)
	}
	if c := opts.Cluster; c != nil {
		p.id = c.peers.Self().String()
	}
	return p
}

// lookupTimeout limits the lookup of a host name, at the start and at each reload.
const lookupTimeout = 2 * time.Second

func lookup(host string) (ips []net.IP) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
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

// Listening records an address that is open.
func (p *Port) Listening(a net.Addr) {
	if _, port, err := net.SplitHostPort(a.String()); err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.ports = append(p.mu.ports, port)
	}
}

// DefaultAddresses returns port 9091 of the hosts in web, the addresses of the main port, so that only its clients can push. It
// returns none unless a job scrapes that port of this machine, as a Prometheus with a Pushgateway beside it does.
func (p *Port) DefaultAddresses(jobs []*job.Config, web []string) []string {
	t := p.find(jobs, []string{DefaultPort})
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
		if a = net.JoinHostPort(host, DefaultPort); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	if t.Loopback && !local { // Always listen on the job's target.
		all = append(all, net.JoinHostPort("localhost", DefaultPort))
	}
	return all
}

// find returns the first target that the file itself names and that is one of these ports of this machine.
func (p *Port) find(jobs []*job.Config, ports []string) *job.Target {
	for _, c := range jobs {
		for _, d := range c.Discovery {
			fixed, ok := d.(discovery.StaticConfig)
			if !ok {
				continue
			}
			targets, _, _ := c.Targets(fixed)
			for _, t := range targets {
				host, port, err := net.SplitHostPort(t.Labels.Get(model.AddressLabel))
				if err == nil && slices.Contains(ports, port) && (t.Loopback || p.isLocal(host)) {
					return t
				}
			}
		}
	}
	return nil
}

// isLocal reports whether a host is this machine.
func (p *Port) isLocal(host string) bool {
	if slices.ContainsFunc(p.names, func(name string) bool { return strings.EqualFold(name, host) }) {
		return true
	}
	ips := []net.IP{net.ParseIP(host)}
	if ips[0] == nil {
		if !p.opts.Resolve {
			return false
		}
		ips = lookup(host)
	}
	own, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(ips, func(ip net.IP) bool {
		return slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}

// SetJobs applies the scrape jobs of a configuration.
func (p *Port) SetJobs(jobs []*job.Config) {
	p.mu.Lock()
	ports := p.mu.ports
	p.mu.Unlock()
	p.opts.Target.SetJobs(jobs, p.find(jobs, ports))
}

// Recognize reports whether a target has responded as a push port of this node or its cluster, and records that.
func (p *Port) Recognize(t *job.Target, response http.Header) bool {
	id := response.Get(portHeader)
	if id == "" || id != p.id && !p.inCluster(id) {
		return false
	}
	p.opts.Target.Scraped(t)
	return true
}

func (p *Port) inCluster(id string) bool {
	if p.opts.Cluster == nil {
		return false
	}
	now := p.opts.Cluster.peers.Placement()
	return now != nil && slices.ContainsFunc(now.Nodes, func(n placement.Node) bool { return n.ID.String() == id })
}
