package sender

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var badDays = flag.Uint64("baddays.seeds", 8, "number of seeds of TestBadDays")

// TestBadDays draws faults of the receiver, the nodes and the writers. In the end, each sample that the receiver lacks lies in a
// time range that was reported, or was denied by the receiver or written out of order, and counted as lost.
func TestBadDays(t *testing.T) {
	for seed := range *badDays {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				d := &badDay{world: newWorld(t, 1+2*int(seed%2)), random: rand.New(rand.NewPCG(seed, 0)), config: badDayConfig(0)}
				d.run()
			})
		})
	}
}

func badDayConfig(n int) string {
	return fmt.Sprintf(`[{url: "http://receiver/%d", queue_config: {max_samples_per_send: 40, max_shards: 3}}]`, n)
}

type badDay struct {
	*world
	random *rand.Rand
	config string
	// counted has the lost samples of the nodes' earlier lives, and reported all losses of time ranges.
	counted  float64
	reported []Loss
	// skipped has the times of each series that lie behind a sample from the future.
	skipped map[string][]series.Span
	// moved has the former URLs whose backlogs have been reported.
	moved map[string]bool
}

func (d *badDay) run() {
	d.skipped, d.moved = map[string][]series.Span{}, map[string]bool{}
	d.retention = 20 * time.Minute
	d.startAll(d.config)
	time.Sleep(time.Minute) // Samples from before the start of a destination are not due.
	d.work(time.Minute)
	faults := []func(){d.refuse, d.refuse, d.refuse, d.loseResponses, d.ageOut, d.failOver, d.restartOne, d.crash, d.jumpAhead, d.move, d.freeSpace}
	for range 12 {
		i := d.random.IntN(len(faults))
		d.t.Logf("%d: fault %d", now(), i)
		faults[i]()
		d.work(time.Duration(5+d.random.IntN(d.pick(20, 60, 400))) * time.Second)
		if d.random.IntN(2) == 0 {
			d.respond(nil)
		}
	}
	d.respond(nil)
	d.work(3 * time.Minute)
	time.Sleep(time.Minute)
	require.Less(d.t, d.nodes[0].status().Lag, 10*time.Second, "nothing is due")
	for _, n := range d.nodes {
		d.stop(n)
	}
	missing := d.missing(d.reported)
	for _, s := range missing {
		outOfOrder := covers(d.skipped[s.name], s.t)
		denied := locked(d.world, func() bool { return d.mu.denied[s] })
		require.True(d.t, outOfOrder || denied, "%s at %d was lost without a reason", s.name, s.t)
	}
	require.LessOrEqual(d.t, float64(len(missing)), d.counted)
}

func (d *badDay) pick(of ...int) int { return of[d.random.IntN(len(of))] }

// work has two targets and a lagging writer store samples for some time.
func (d *badDay) work(total time.Duration) {
	for range total / (5 * time.Second) {
		d.scrape(12, 5*time.Second, 5*time.Second)
		d.write("lagging", now()-20_000-int64(d.random.IntN(2)))
		d.noteLosses()
	}
}

func (d *badDay) noteLosses() {
	// The backlog of a former URL goes on growing, but that excuses no sample which the new URL should get.
	for _, u := range d.nodes[0].sender.Unlisted() {
		if !d.moved[u.Destination] {
			d.moved[u.Destination] = true
			d.reported = append(d.reported, Loss{Mint: u.Since.UnixMilli(), Maxt: now()})
		}
	}
	for _, l := range d.nodes[0].sender.Losses() {
		if l.Cause != Untracked && !d.moved[l.Destination] && !slices.Contains(d.reported, l) { // No writer is that far behind.
			d.reported = append(d.reported, l)
		}
	}
}

// count adds up a node's counters before they are reset.
func (d *badDay) count(n *testNode) {
	d.counted += n.metric("dropped_samples_total", "rejected") + n.metric("dropped_samples_total", "out_of_order")
}

func (d *badDay) stop(n *testNode) {
	n.kill()
	d.count(n)
}

func (d *badDay) refuse() {
	status := d.pick(http.StatusServiceUnavailable, http.StatusUnprocessableEntity, http.StatusTooManyRequests, http.StatusForbidden)
	d.respond(func(bool) int { return status })
}

func (d *badDay) loseResponses() {
	random := rand.New(rand.NewPCG(d.random.Uint64(), 0))
	d.respond(func(applied bool) int {
		if applied && random.IntN(3) > 0 {
			return http.StatusBadGateway
		}
		return 0
	})
}

func (d *badDay) ageOut() { d.edit(func() { d.mu.since, d.mu.tooOld = now()-minute, "out of bounds" }) }

func (d *badDay) failOver() {
	leader := d.nodes[d.cluster.Leader()]
	d.stop(leader)
	d.cluster.SetLeader((d.cluster.Leader() + 1) % len(d.nodes))
	d.work(time.Duration(d.random.IntN(20)) * time.Second)
	leader.start(d.config)
}

func (d *badDay) restartOne() {
	n := d.nodes[d.random.IntN(len(d.nodes))]
	n.shutDown()
	d.count(n)
	d.work(time.Duration(d.random.IntN(20)) * time.Second)
	n.start(d.config)
}

func (d *badDay) crash() {
	for _, n := range d.nodes {
		d.stop(n)
	}
	d.edit(func() { d.mu.log = changes.New() })
	d.startAll(d.config)
}

// jumpAhead is a writer whose clock is wrong for a moment.
func (d *badDay) jumpAhead() {
	name, future := fmt.Sprint("s", d.random.IntN(12)), now()+2*minute+7
	d.write(name, future)
	d.skipped[name] = append(d.skipped[name], series.Span{Mint: now() + 1, Maxt: future - 1})
}

// move changes the URL during an outage.
func (d *badDay) move() {
	d.respond(unavailable)
	d.work(30 * time.Second)
	d.config = badDayConfig(d.random.Int())
	for _, n := range d.nodes {
		d.count(n)
		n.sender.Set(entries(d.t, d.config))
	}
}

// freeSpace is the retention by size.
func (d *badDay) freeSpace() {
	d.keptFrom.Store(now() - minute)
}
