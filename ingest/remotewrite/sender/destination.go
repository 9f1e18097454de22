package sender

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/series"
)

// rejectionInterval is how often rejections are logged, and how long the last one is reported.
const rejectionInterval = 5 * time.Minute

var errRetired = errors.New("the destination has been reconfigured, or the node is stopping")

// destination is an entry of remote_write on this node. A reload that changes the entry replaces it.
type destination struct {
	Entry
	key   string
	since int64 // see listing.Since
	// outOfOrderBase is Options.OutOfOrder at that time.
	outOfOrderBase int64
	client         *client.Client // nil if Err is set
	memory         *memory        // outlives reloads
	logger         *slog.Logger
	counts         *counts
	// announce publishes the node's listings.
	announce func()
	// retired ends when the destination is replaced, or the node stops.
	retired context.Context
	retire  context.CancelCauseFunc
	// delivery is that of the running task.
	delivery atomic.Pointer[delivery]

	mu struct {
		sync.Mutex
		own                bool
		failure, rejection string
		rejectedAt         time.Time
		unconfirmed        unconfirmed
	}
}

func (d *destination) listing() listing {
	if d.Err != nil {
		return listing{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return listing{
		Since: d.since, Deadline: time.Duration(d.Config.Queue.BatchSendDeadline),
		Own: d.mu.own, Error: d.mu.failure, Rejection: d.mu.rejection, Unconfirmed: d.mu.unconfirmed,
	}
}

func (d *destination) close() {
	if d.client != nil {
		d.retire(errRetired)
		d.client.Close()
	}
}

// attempted is called after each HTTP request.
func (d *destination) attempted(a client.Attempt) {
	d.counts.attempted(a)
	if run := d.delivery.Load(); run != nil && a.Err != nil {
		run.failed(a.Err)
	}
}

// report records the outcome of a task. It logs when tasks begin to fail, and when they succeed again.
func (d *destination) report(err error) {
	d.mu.Lock()
	before := d.mu.failure
	d.mu.failure, d.mu.own = errorText(err), errors.Is(err, client.ErrOwnCluster)
	if time.Since(d.mu.rejectedAt) > 2*rejectionInterval {
		d.mu.rejection = ""
	}
	d.mu.Unlock()
	switch {
	case errors.Is(err, client.ErrOwnCluster):
		d.logger.Error("Ignoring a remote write destination that is this cluster itself")
	case err != nil && before == "":
		d.logger.Warn("Could not send samples by remote write; they stay in the storage until the receiver is back", "err", err)
	case err == nil && before != "":
		d.logger.Info("Remote write has resumed")
	}
	d.announce()
}

// lose counts samples that will never be delivered, and logs and publishes why.
func (d *destination) lose(counter prometheus.Counter, samples int, why error) {
	if samples == 0 {
		return
	}
	counter.Add(float64(samples))
	d.mu.Lock()
	fresh := time.Since(d.mu.rejectedAt) >= rejectionInterval
	if fresh {
		d.mu.rejection, d.mu.rejectedAt = errorText(why), time.Now()
	}
	d.mu.Unlock()
	if fresh {
		d.logger.Error("Remote write has given up samples, which will not be sent again", "samples", samples, "err", why)
	}
}

// rejected records that the receiver has refused new samples for good.
func (d *destination) rejected(samples int, why error) {
	d.lose(d.counts.rejected, samples, why)
}

// overtaken records that samples of a series are not sent, because one with a later time has been.
func (d *destination) overtaken(samples int, metric string, by int64) {
	d.lose(d.counts.overtaken, samples,
		fmt.Errorf("they are older than a sample from the future (%s) of the metric %s", time.UnixMilli(by).UTC().Format(time.RFC3339), metric))
}

// unconfirmed records that samples were given up without proof that the receiver has them. The leader reports that as a Loss.
func (d *destination) unconfirmed(samples int, times series.Span, now int64) {
	d.counts.unconfirmed.Add(float64(samples))

	d.mu.Lock()
	before := d.mu.unconfirmed
	if before.current(now) {
		times = series.Span{Mint: min(times.Mint, before.Mint), Maxt: max(times.Maxt, before.Maxt)}
	}
	d.mu.unconfirmed = unconfirmed{Span: times, At: now}
	d.mu.Unlock()

	if !before.current(now) {
		d.logger.Warn("Remote write has stopped dividing refused requests, because that delays current samples; the receiver may lack some samples",
			"from", time.UnixMilli(times.Mint).UTC())
		d.announce()
	}
}

// handoverFailed records that positions could not be exchanged with a node.
func (d *destination) handoverFailed(node string, err error) {
	if d.Err == nil {
		d.counts.failedHandovers.Inc()
		d.logger.Info("Could not exchange the progress of remote write with a node; some samples may be sent twice", "node", node, "err", err)
	}
}
