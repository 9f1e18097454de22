package kube

import (
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	// MinPods is the size of the smallest cluster that has every kind of workload.
	MinPods = 20
	// MinSpan is the shortest span in which a pod can be replaced and rates can be computed.
	MinSpan = 10 * time.Minute

	podsPerNode      = 30
	podsPerNamespace = 40
	minNodes         = 2
	minNamespaces    = 3
)

// Options describe a cluster.
type Options struct {
	Pods    int           // running at a time
	End     time.Time     // of the data, rounded down to a minute
	Span    time.Duration // of all series
	History time.Duration // of the series that SLO rules read, if it is longer than Span
	Seed    uint64
}

// Cluster has the series of a Kubernetes cluster.
type Cluster struct {
	Start, Recent, End time.Time
	// Examples has label values by label name, for the variables of dashboards. They select a node and its exporter, and a
	// running pod in the largest namespace.
	Examples map[string]string

	random   *rand.Rand
	series   []series
	nodes    []node
	state    scope // of kube-state-metrics
	recorded scope // of recording rules
}

// New returns a cluster. It holds only labels; samples are computed when they are requested.
func New(o Options) (*Cluster, error) {
	if o.Pods < MinPods {
		return nil, fmt.Errorf("a cluster needs at least %d pods, not %d", MinPods, o.Pods)
	}
	if o.Span < MinSpan {
		return nil, fmt.Errorf("the samples must span at least %s, not %s", MinSpan, o.Span)
	}

	end := o.End.Truncate(time.Minute)
	c := &Cluster{
		Start: end.Add(-max(o.Span, o.History)), Recent: end.Add(-o.Span), End: end,
		Examples: map[string]string{"cluster": "production-east"},
		random:   rand.New(rand.NewPCG(o.Seed, 0)),
	}
	c.recorded = c.target()
	c.state = c.target("job", "kube-state-metrics", "instance", "10.244.0.12:8443", "container", "kube-rbac-proxy-main")
	c.state.export(metrics{"up": fixed(1)})

	for i := range max(minNodes, o.Pods/podsPerNode) {
		c.addNode(i)
	}
	c.addControlPlane(o.Pods)
	c.addWorkloads(o.Pods)
	return c, nil
}

// Size describes the series of a cluster.
type Size struct {
	Series     int
	Active     int // at the end
	LabelBytes int // of an average series, as remote write encodes them
}

// Size counts the series.
func (c *Cluster) Size() Size {
	size := Size{Series: len(c.series)}
	var buf []byte
	for i := range c.series {
		buf = c.series[i].appendLabels(buf[:0])
		size.LabelBytes += len(buf)
		if c.series[i].end == scrapeAt(c.End) {
			size.Active++
		}
	}
	size.LabelBytes /= size.Series
	return size
}

func (c *Cluster) recent() lifetime { return lifetime{scrapeAt(c.Recent), scrapeAt(c.End)} }

// id returns random hexadecimal digits.
func (c *Cluster) id(digits int) string {
	var text []byte
	for len(text) < digits {
		text = fmt.Appendf(text, "%016x", c.random.Uint64())
	}
	return string(text[:digits])
}
