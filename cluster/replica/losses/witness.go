package losses

import (
	"context"
	"encoding/json"
	"time"

	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	stampMethod     = "repair.stamp"
	maxMessageBytes = 256 << 10
	// saveInterval is the shortest time between two writes of the file. A witness that crashes forgets the stamps of that time.
	saveInterval = 5 * time.Second
)

// serveStamp responds with the last stamp of the calling node, and replaces it if the request has a new one.
func (d *Detector) serveStamp(_ context.Context, from rpc.Identity, request []byte) ([]byte, error) {
	var next stamp
	if err := json.Unmarshal(request, &next); err != nil {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}

	node := from.Node.String()
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.mu.Stamps[node]
	if next.Life != 0 && !next.equal(last) {
		d.mu.Stamps[node] = next
		signal(d.unsaved)
	}
	return durable.Encode(last), nil
}

// keepSaving saves the record after it has changed, and once more when ctx ends.
func (d *Detector) keepSaving(ctx context.Context) {
	failing := false
	for {
		select {
		case <-d.unsaved:
		case <-ctx.Done():
		}
		isLast := ctx.Err() != nil

		err := d.save()
		if err != nil {
			d.metrics.failures.Inc()
			signal(d.unsaved)
		}
		if err != nil && !failing {
			d.opts.Logger.Warn("Could not save the stamps of other nodes; retrying", "err", err)
		}
		failing = err != nil

		if isLast {
			return
		}
		backoff.Sleep(ctx, saveInterval)
	}
}

// signal sends on a channel with a buffer of one, unless a value is waiting there already.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
