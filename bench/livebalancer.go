package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/klauspost/compress/s2"
	"golang.org/x/sync/errgroup"
)

// maxQueuedRequests is the number of requests by which a deployment may lag before the sender has to wait.
const maxQueuedRequests = 4096

// balancer passes each remote-write request on to all deployments, and to the nodes of each in turn. It responds at once, so
// that a slow deployment does not change the requests that the others get.
type balancer struct {
	queues map[*deployment]chan queuedRequest
	// primeSamples is the number of samples that go to every node of Barograph at first. Behind a balancer, each node sooner or
	// later sees each series and keeps state for it, and a short run would not get there by chance. vminsert has no such state.
	primeSamples int64
}

type queuedRequest struct {
	body    []byte
	samples int
}

func newBalancer(all []*deployment, primeSamples int64) *balancer {
	b := &balancer{queues: map[*deployment]chan queuedRequest{}, primeSamples: primeSamples}
	for _, d := range all {
		if !d.scrapes {
			b.queues[d] = make(chan queuedRequest, maxQueuedRequests)
		}
	}
	return b
}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req, err := readQueuedRequest(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for _, queue := range b.queues {
		select {
		case queue <- req:
		case <-r.Context().Done():
			return
		}
	}
	w.WriteHeader(http.StatusNoContent)
}

func readQueuedRequest(r io.Reader) (queuedRequest, error) {
	body, err := io.ReadAll(r)
	if err != nil {
		return queuedRequest{}, err
	}
	decoded, err := s2.Decode(nil, body)
	if err != nil {
		return queuedRequest{}, err
	}

	// Prometheus sends each sample as a TimeSeries of its own.
	const timeSeriesField = 1
	req := queuedRequest{body: body}
	err = eachField(decoded, timeSeriesField, func([]byte) error {
		req.samples++
		return nil
	})
	return req, err
}

// run delivers requests until ctx ends or a request is rejected.
func (b *balancer) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for d, queue := range b.queues {
		g.Go(func() error {
			for turn := 0; ; turn++ {
				select {
				case <-ctx.Done():
					return ctx.Err()
				case req := <-queue:
					if err := b.deliver(ctx, d, turn, req); err != nil {
						return fmt.Errorf("write to %s: %w", d, err)
					}
				}
			}
		})
	}
	return g.Wait()
}

func (b *balancer) deliver(ctx context.Context, d *deployment, turn int, req queuedRequest) error {
	to := []*server{d.receivers[turn%len(d.receivers)]}
	if d.isBarograph() && d.inbound.samples.Load() < b.primeSamples {
		to = d.receivers
	}
	for _, s := range to {
		if err := push(ctx, s, req.body); err != nil {
			return err
		}
	}
	d.inbound.add(req.samples, len(req.body))
	return nil
}
