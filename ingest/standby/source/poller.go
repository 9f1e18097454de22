package source

import (
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// sharedPoller lets the sessions of one standby take turns with a poller. A poller has a position for every series of this
// node, whichever it reads, and each of these sessions reads other series.
type sharedPoller chan feed.Poller

func newSharedPoller(p feed.Poller) sharedPoller {
	s := make(sharedPoller, 1)
	s <- p
	return s
}

// Poll implements feed.Poller. visit must not wait for the standby.
func (s sharedPoller) Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit feed.Visit) (*series.ShardSet, error) {
	p := <-s
	defer func() { s <- p }()
	return p.Poll(shards, mint, maxt, known, visit)
}
