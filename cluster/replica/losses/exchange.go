package losses

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	// stampInterval is the shortest time between two stamps. A rollback by less than that may go unnoticed.
	stampInterval = time.Second
	// resendInterval is how often an unchanged stamp is sent again, in case a witness has lost it.
	resendInterval = time.Minute
	callTimeout    = 10 * time.Second
	// stopTimeout is how long a stopping node tries to deliver its last stamp.
	stopTimeout = 250 * time.Millisecond
)

var retries = backoff.Policy{Initial: 100 * time.Millisecond, Max: 5 * time.Second}

// witness is the state of the exchange with one node.
type witness struct {
	verified bool // the stamp that it had from before this start has been checked
	calling  bool
	sent     stamp
	failures int       // in a row
	due      time.Time // of the next call; a new stamp does not wait for it, unless the last call has failed
}

// response is the outcome of a call.
type response struct {
	witness    *witness
	remembered stamp
	err        error
}

// exchange is the state of Run.
type exchange struct {
	*Detector
	current   stamp
	placement *placement.Placement // from which byID was made
	byID      map[placement.NodeID]*witness
	responses chan response
	running   sync.WaitGroup
}

// Run exchanges stamps with the witnesses until ctx ends.
func (d *Detector) Run(ctx context.Context) error {
	e := &exchange{Detector: d, byID: map[placement.NodeID]*witness{}, responses: make(chan response)}
	stamps := make(chan stamp)
	e.running.Go(func() { d.keepSaving(ctx) })
	e.running.Go(func() { d.replaceCorruptWAL(ctx) })
	e.running.Go(func() { d.watchStamp(ctx, stamps) })
	defer e.running.Wait()

	timer := time.NewTimer(resendInterval)
	defer timer.Stop()
	for {
		changed := d.opts.Peers.Changed()
		e.followPlacement()
		timer.Reset(e.callWitnesses(ctx))
		if !d.isVerified() && e.heardEnough() {
			close(d.verified)
			d.opts.GapsChanged()
		}
		d.endRestore()

		select {
		case e.current = <-stamps:
		case r := <-e.responses:
			e.receive(r)
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
			e.sendLastStamp(context.WithoutCancel(ctx))
			return nil
		}
	}
}

// watchStamp sends each new stamp of this node. The pause comes after a stamp, so the first write after a quiet time is not delayed.
func (d *Detector) watchStamp(ctx context.Context, stamps chan<- stamp) {
	tick := time.NewTicker(stampInterval) // The outbox and a delayed sync change the stamp without a signal.
	defer tick.Stop()

	var last stamp
	for ctx.Err() == nil {
		next := d.ownStamp()
		if next.equal(last) {
			select {
			case <-d.opts.Store.StampAdvanced():
			case <-tick.C:
			case <-ctx.Done():
			}
			continue
		}

		select {
		case stamps <- next:
		case <-ctx.Done():
		}
		last = next
		backoff.Sleep(ctx, stampInterval)
	}
}

// ownStamp returns this node's stamp, without the incarnation.
func (d *Detector) ownStamp() stamp {
	synced := d.opts.Store.SyncedStamp()
	s := stamp{Life: synced.Life, Count: synced.Count}
	for _, g := range d.opts.Hints.Gaps() {
		s.Hinted = append(s.Hinted, g.Node.String())
	}
	s.Hinted = slices.Compact(s.Hinted)
	return s
}

// followPlacement adds and removes witnesses.
func (e *exchange) followPlacement() {
	p := e.opts.Peers.Placement()
	if p == e.placement {
		return
	}
	e.placement = p

	ids := e.witnesses()
	maps.DeleteFunc(e.byID, func(id placement.NodeID, _ *witness) bool { return !slices.Contains(ids, id) })
	for _, id := range ids {
		if e.byID[id] == nil {
			e.byID[id] = &witness{}
		}
	}
}

// callWitnesses starts the calls that are due, and returns the time until the next one.
func (e *exchange) callWitnesses(ctx context.Context) (wait time.Duration) {
	e.current.Incarnation = e.incarnation()
	wait = resendInterval
	for id, w := range e.byID {
		if !e.opts.Peers.Alive(id) {
			w.due, w.failures = time.Time{}, 0 // It is called as soon as it is back.
			continue
		}
		if w.calling {
			continue
		}

		var request stamp
		if w.verified {
			request = e.current
		}
		hasNews := w.failures == 0 && !request.equal(w.sent)
		if left := time.Until(w.due); left > 0 && !hasNews {
			wait = min(wait, left)
			continue
		}

		w.calling, w.sent = true, request
		e.running.Go(func() {
			remembered, err := e.call(ctx, id, request)
			select {
			case e.responses <- response{witness: w, remembered: remembered, err: err}:
			case <-ctx.Done():
			}
		})
	}
	return wait
}

func (d *Detector) call(ctx context.Context, id placement.NodeID, request stamp) (remembered stamp, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	message, err := d.opts.Peers.Call(ctx, id, stampMethod, durable.Encode(request))
	if err == nil {
		err = json.Unmarshal(message, &remembered)
	}
	return remembered, err
}

// receive verifies the first response of a witness, and schedules the next call.
func (e *exchange) receive(r response) {
	w, err := r.witness, r.err
	w.calling = false
	if err == nil && !w.verified {
		err = e.verify(r.remembered)
		if err != nil {
			e.opts.Logger.Error("Could not save a gap to disk; retrying", "err", err)
		}
	}

	if err != nil {
		e.metrics.failures.Inc()
		w.failures++
		w.due = time.Now().Add(retries.Delay(w.failures))
		return
	}
	w.verified, w.failures, w.due = true, 0, time.Now().Add(resendInterval)
}

// heardEnough reports whether some witness has responded, and each living one has had its chance. The others are verified later.
func (e *exchange) heardEnough() bool {
	heard := e.placement != nil && len(e.byID) == 0
	for id, w := range e.byID {
		switch {
		case w.verified:
			heard = true
		case !e.opts.Peers.Alive(id):
		case w.failures == 0:
			return false
		}
	}
	return heard
}

// sendLastStamp delivers the stamp that the pause of watchStamp has held back, if any.
func (e *exchange) sendLastStamp(ctx context.Context) {
	last := e.ownStamp()
	last.Incarnation = e.incarnation()
	var behind []placement.NodeID
	for id, w := range e.byID {
		mayLack := w.calling || !last.equal(w.sent)
		if w.verified && mayLack && e.opts.Peers.Alive(id) {
			behind = append(behind, id)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	peers.AskAll(ctx, behind, func(ctx context.Context, id placement.NodeID) (stamp, error) { return e.call(ctx, id, last) })
}
