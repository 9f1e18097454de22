package deletions

import (
	"context"
	"errors"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Cleanups lets a Deleter free the space of deleted samples in the background.
type Cleanups interface {
	// Run frees the space of all deletions that this node has carried out.
	Run(context.Context) error
	// Publish publishes the number up to which this node has finished all cleanups, which may be 0.
	Publish(number uint64) error
	// Published returns the numbers of all nodes.
	Published() map[placement.NodeID]uint64
}

// isCleanup reports whether the deletion only frees the space of earlier ones.
func (d Deletion) isCleanup() bool { return len(d.What) == 0 }

// cleaner runs one cleanup at a time. It belongs to Deleter.Run.
type cleaner struct {
	opts *Options

	requested uint64 // number of the last cleanup that was carried out
	finished  uint64 // no cleanup up to this number is left to do
	published bool   // whether the current value of finished was published

	result  chan error // of the cleanup in progress; nil if there is none
	covers  uint64     // what finished becomes if that succeeds
	retryAt time.Time
}

// advance starts a cleanup if one is due, and publishes the progress.
func (c *cleaner) advance(ctx context.Context, pending []Deletion, forgotten uint64) {
	if c.opts.Cleanups == nil {
		return
	}

	// After a restart, the list may be behind this node for a moment.
	done := min(c.opts.Replica.Done(), forgotten+uint64(len(pending)))
	for _, d := range pending {
		if d.isCleanup() && d.Number <= done {
			c.requested = d.Number
		}
	}

	switch {
	case c.result != nil || time.Now().Before(c.retryAt):
	case c.requested > c.finished:
		result := make(chan error, 1)
		c.result, c.covers = result, done
		go func() { result <- c.opts.Cleanups.Run(ctx) }()
	case done > c.finished:
		c.finished, c.published = done, false
	}

	if !c.published {
		err := c.opts.Cleanups.Publish(c.finished)
		c.published = err == nil
		if err != nil && ctx.Err() == nil {
			c.opts.Logger.Error("Could not publish the progress of cleaning tombstones; retrying", "err", err)
		}
	}
}

// end takes the result of the cleanup in progress.
func (c *cleaner) end(err error) {
	c.result = nil
	if err == nil {
		c.finished, c.published = c.covers, false
		return
	}

	c.retryAt = time.Now().Add(interval)
	if !errors.Is(err, context.Canceled) {
		c.opts.Logger.Error("Could not clean the tombstones of this node; retrying", "err", err)
	}
}

// wait waits for the cleanup in progress, whose context must have ended.
func (c *cleaner) wait() {
	if c.result != nil {
		c.end(<-c.result)
	}
}

// finished is like done, but stops short of a cleanup that a node is still working on.
func (d *Deleter) finished() func(placement.NodeID) uint64 {
	done := d.done()
	if d.opts.Cleanups == nil {
		return done
	}

	cleaned := d.opts.Cleanups.Published()
	return func(id placement.NodeID) uint64 {
		if number, ok := cleaned[id]; ok {
			return min(number, done(id))
		}
		return done(id)
	}
}
