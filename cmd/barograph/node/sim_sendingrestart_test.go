package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
)

// maxRefusedRequests is how many requests the receiver may refuse in all clean restarts of a scenario together.
const maxRefusedRequests = 300

// laggingLoad has pairs of a punctual and a lagging client. A pair shares its timestamps, so a sender that has forgotten what it
// has sent could tell the late samples from thousands of repeats only by trying them one by one.
type laggingLoad struct {
	pairs         int
	series        int // of a punctual client; a lagging one has a tenth as many
	interval, lag time.Duration
}

var (
	wideLoad  = laggingLoad{pairs: 5, series: 1000, interval: 15 * time.Second, lag: 30 * time.Second}
	denseLoad = laggingLoad{pairs: 1, series: 200, interval: 250 * time.Millisecond, lag: 10 * time.Second}
)

// clients returns the clients, with the pairs spread over the interval.
func (l laggingLoad) clients() (all []*orderlyClient) {
	for i := range l.pairs {
		first := time.Now().Add(time.Second + l.interval*time.Duration(i)/time.Duration(l.pairs))
		all = append(all,
			&orderlyClient{metric: fmt.Sprint("punctual", i), series: l.series, interval: l.interval, next: first},
			&orderlyClient{metric: fmt.Sprint("lagging", i), series: l.series / 10, interval: l.interval, next: first, lag: l.lag},
		)
	}
	return all
}

// restartTwice restarts all nodes in turn under the load, and then again. No sample may be lost, and hardly a request refused.
func (l laggingLoad) restartTwice(m *sending) {
	const overASendingRound = 7 * time.Second
	m.startReady()
	clients := l.clients()
	ctx, stop := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	for _, c := range clients {
		writing.Go(func() { c.run(ctx, m.fleet, func() []*simNode { return m.nodes }) })
	}
	time.Sleep(l.lag + overASendingRound)

	// The first time, other nodes take the partitions over and give them back. The second time, a node may be back before that.
	for _, downtime := range []time.Duration{overASendingRound, 0} {
		for _, n := range m.nodes {
			m.note("stop %s; the receiver has %+v", n.name, m.receiver.counts())
			m.stop(n)
			time.Sleep(downtime)
			m.startReady()
		}
		time.Sleep(overASendingRound)
	}

	// The lagging clients have yet to write the times of the last restart.
	time.Sleep(l.lag)
	stop()
	writing.Wait()
	for _, c := range clients {
		m.receiver.await(c, m.began)
	}
	require.LessOrEqual(m.t, m.receiver.counts().refusedRequests, maxRefusedRequests)
	require.NotContains(m.t, m.problemsOf(m.nodes[0]), `"remote-write-`)
}
