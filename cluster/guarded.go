package cluster

import (
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// guardedFor is how long a result of Guarded is reused. A node without users needs it for every request.
const guardedFor = time.Second

// Guarded divides the nodes that have published their health by whether they check users.
type Guarded struct {
	With, Without []placement.NodeID

	until time.Time
}

// Guarded says which nodes check users. The caller must not change the result.
func (c *Cluster) Guarded() *Guarded {
	now := time.Now()
	if g := c.guarded.Load(); g != nil && now.Before(g.until) {
		return g
	}

	g, all := &Guarded{}, c.allHealth()
	for id, health := range all {
		if health.AccessControl {
			g.With = append(g.With, id)
		} else {
			g.Without = append(g.Without, id)
		}
	}
	if len(all) > 1 { // A node that is still alone must notice its first peers at once.
		g.until = now.Add(guardedFor)
	}
	c.guarded.Store(g)
	return g
}
