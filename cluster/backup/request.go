package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	// requestMethod has the writer run a round, and returns its Summary in JSON.
	requestMethod = "backup.now"
	// maxRequests is how many requests may wait for a round.
	maxRequests = 64
)

var (
	errNotWriter = errors.New("another node has taken over the backup")
	errNoLeader  = errors.New("the cluster has no leader")
	errStopping  = errors.New("the node is stopping")
	errMoved     = errors.New("barograph.backup has changed in the meantime")
	errBusy      = errors.New("too many requests are waiting for a backup")
)

// Request asks for a round.
type Request struct {
	// ResolveFork makes this cluster's branch the only one.
	ResolveFork bool `json:"resolveFork,omitempty"`
	// StartOver gives up the backups and objects that have vanished from the bucket. It changes nothing if there are none.
	StartOver bool `json:"startOver,omitempty"`
}

// Summary describes a round.
type Summary struct {
	Cluster string `json:"cluster"`
	// Manifest is the key of the manifest in the bucket.
	Manifest      string    `json:"manifest"`
	Time          time.Time `json:"time"`
	Complete      bool      `json:"complete"`
	UploadedBytes int64     `json:"uploadedBytes"`
	// BacklogSeconds is the sample time that an incomplete round has left for the next one.
	BacklogSeconds int64 `json:"backlogSeconds,omitempty"`
	// Coverage is that of the manifest.
	Coverage coverage.Coverage `json:"coverage,omitzero"`
	// Warnings say what needs an operator's attention, although the backup was written.
	Warnings []string `json:"warnings,omitempty"`
}

func (s *session) summary() Summary {
	summary := Summary{
		Cluster: s.archive.Cluster(), Manifest: s.archive.Path(s.checkpoint.Manifest), Time: time.UnixMilli(s.last.Time).UTC(),
		Complete: s.last.Complete, UploadedBytes: s.uploaded, BacklogSeconds: int64(backlog(s.cursor).Seconds()),
		Coverage: s.last.Coverage,
	}
	if !summary.Coverage.Complete() {
		summary.Warnings = append(summary.Warnings, "the cluster lacks some samples, which a restore of this backup will report")
	}
	if r := s.checkpoint.Loss; r != nil {
		summary.Warnings = append(summary.Warnings,
			fmt.Sprintf("the cluster has lost samples between %s and %s; the backup keeps them, so restore it", formatTime(r.Mint), formatTime(r.Maxt)))
	}
	for id := range s.unshared {
		summary.Warnings = append(summary.Warnings,
			fmt.Sprintf("%s does not see the backup; all nodes need the same bucket or a shared directory", peers.Name(s.opts.Peers, id)))
	}
	return summary
}

// waiter is a request that waits for a round.
type waiter struct {
	Request
	replies chan<- reply
}

// combined returns what some waiters ask for together, or nil if there are none.
func combined(waiters []waiter) *Request {
	if len(waiters) == 0 {
		return nil
	}
	var all Request
	for _, w := range waiters {
		all = Request{ResolveFork: all.ResolveFork || w.ResolveFork, StartOver: all.StartOver || w.StartOver}
	}
	return &all
}

type reply struct {
	summary Summary
	err     error
}

// Now has the writer run a round that begins after the call, and returns when it has ended. If the error is not
// ErrNotConfigured, trying again may help.
func (b *Backup) Now(ctx context.Context, r Request) (Summary, error) {
	if b.destination.Load() == nil {
		return Summary{}, ErrNotConfigured
	}
	return b.askWriter(ctx, r)
}

// serveRequest answers another node. One that has yet to hear of the writer asks the Raft leader.
func (b *Backup) serveRequest(ctx context.Context, r Request) (Summary, error) {
	if peers.IsLeader(b.opts.Peers) {
		return b.askWriter(ctx, r)
	}
	return b.request(ctx, r)
}

func (b *Backup) askWriter(ctx context.Context, r Request) (s Summary, err error) {
	p := b.opts.Peers
	leader, ok := p.Leader()
	writer := b.election().writer(leader)
	switch {
	case !ok:
		return s, errNoLeader
	case writer == p.Self():
		return b.request(ctx, r)
	}
	if err := peers.CallJSON(ctx, p, writer, requestMethod, r, &s); err != nil {
		return s, fmt.Errorf("node %s: %w", peers.Name(p, writer), err)
	}
	return s, nil
}

// request waits for a round on this node.
func (b *Backup) request(ctx context.Context, r Request) (Summary, error) {
	replies := make(chan reply, 1)
	if err := b.enqueue(waiter{r, replies}); err != nil {
		return Summary{}, err
	}
	b.signal()
	select {
	case r := <-replies:
		return r.summary, r.err
	case <-ctx.Done():
		return Summary{}, context.Cause(ctx)
	}
}

func (b *Backup) enqueue(w waiter) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.mu.stopped:
		return errStopping
	case b.destination.Load() == nil:
		return ErrNotConfigured
	case len(b.mu.requests) == maxRequests:
		return errBusy
	}
	b.mu.requests = append(b.mu.requests, w)
	return nil
}

func (b *Backup) takeRequests() (requests []waiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	requests, b.mu.requests = b.mu.requests, nil
	return requests
}

func answer(requests []waiter, r reply) {
	for _, w := range requests {
		w.replies <- r
	}
}
