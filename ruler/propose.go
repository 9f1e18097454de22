package ruler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// maxBatch limits the number of evaluations in one proposal, and maxBatchBytes their size; a single one may be larger.
	maxBatch      = 512
	maxBatchBytes = 1 << 20
	// MaxCommand is the maximum size of a command, in bytes.
	MaxCommand = 8 << 20
	// proposalTimeout is the timeout of a proposal, after which it is retried.
	proposalTimeout = 10 * time.Second
	// company is how long an evaluation waits for others of the same beat to be proposed together: each proposal is written
	// and synced by all voters. An evaluation that is late by more than `behind` does not wait, since more are to follow it.
	company = 50 * time.Millisecond
	behind  = 2 * time.Second // after it was due
)

// proposal is an evaluation waiting to be committed.
type proposal struct {
	evaluated *ledger.Evaluated
	due       time.Time // when the evaluation was due
	size      int
	done      chan outcome // capacity 1
}

type outcome struct {
	verdict ledger.Verdict
	err     error
}

// propose returns once the result of an evaluation's proposal is known.
func (r *Ruler) propose(ctx context.Context, due time.Time, e *ledger.Evaluated) (ledger.Verdict, error) {
	p := proposal{evaluated: e, due: due, size: e.Size(), done: make(chan outcome, 1)}
	select {
	case r.proposals <- p:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	select {
	case o := <-p.done:
		return o.verdict, o.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// agree proposes all waiting evaluations together, until ctx ends.
func (r *Ruler) agree(ctx context.Context) {
	var left *proposal // taken from the channel, but too large for the last batch
	for {
		var batch []proposal
		size := 0
		if left != nil {
			batch, size, left = append(batch, *left), left.size, nil
		} else {
			select {
			case p := <-r.proposals:
				batch, size = append(batch, p), p.size
			case <-ctx.Done():
				return
			}
			if r.opts.Clock.Since(batch[0].due) < behind && !backoff.Sleep(ctx, company) {
				return
			}
		}
	more:
		for len(batch) < maxBatch {
			select {
			case p := <-r.proposals:
				if size+p.size > maxBatchBytes {
					left = &p
					break more
				}
				batch, size = append(batch, p), size+p.size
			default:
				break more
			}
		}
		r.proposeBatch(ctx, batch)
	}
}

func (r *Ruler) proposeBatch(ctx context.Context, batch []proposal) {
	c := &ledger.Command{Evaluated: make([]ledger.Evaluated, len(batch))}
	for i, p := range batch {
		c.Evaluated[i] = *p.evaluated
	}
	result, err := r.change(ctx, c)
	if _, ok := errors.AsType[*ledger.RefusedError](err); ok { // A single evaluation is too large, and would be again.
		result, err = &ledger.Result{Verdicts: slices.Repeat([]ledger.Verdict{ledger.Full}, len(batch))}, nil
	}
	r.metrics.batch.Observe(float64(len(batch)))
	outcomeOf := "agreed"
	if err != nil {
		outcomeOf = "failed"
	}
	r.metrics.proposals.WithLabelValues(outcomeOf).Inc()
	for i, p := range batch {
		o := outcome{err: err}
		if err == nil {
			o.verdict = result.Verdicts[i]
		}
		p.done <- o
	}
}

// change applies a command on all nodes.
func (r *Ruler) change(ctx context.Context, c *ledger.Command) (*ledger.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposalTimeout)
	defer cancel()
	command := c.Encode()
	if len(command) > MaxCommand {
		return nil, &ledger.RefusedError{Text: fmt.Sprintf("the change takes %d bytes; the limit is %d", len(command), MaxCommand)}
	}
	data, err := r.opts.Cluster.Propose(ctx, command)
	if err != nil {
		return nil, err
	}
	return ledger.DecodeResult(data, len(c.Evaluated))
}
