package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// senderRequests is the number of concurrent requests of a Sender.
	senderRequests = 2
	// maxLabelBytes is more than any server accepts for the labels of a series.
	maxLabelBytes = 2 << 20
	// minContent is the size below which a Sender splits a bundle only after the server has rejected it.
	minContent = 16 << 10
)

var retryBackoff = backoff.Policy{Initial: 250 * time.Millisecond, Max: 10 * time.Second, Jitter: 0.25}

// SenderOptions are the options of a Sender. The zero value works. The functions are never called concurrently, and must not
// call the Sender.
type SenderOptions struct {
	// Progress is called after each response with the number of samples that it has accepted or rejected. The sum of all
	// calls is the number of samples that were added.
	Progress func(samples int64)
	// Retrying is called with the error of a request before it is retried.
	Retrying func(err error)
	// RetryTimeout is how long a request is retried after its first failure; default 5 minutes, so that a node can restart.
	RetryTimeout time.Duration
	// Received says that the server has already accepted the samples as text or by remote write, which cannot tell what is left out.
	// It then looks for them under the labels that it has given them. That needs Target.ChecksReceived.
	Received bool
}

// Sender packs series into bundles, and sends them in the background. It holds at most three batches of about 30 MiB.
// Result may be called at any time; the other methods must not be called concurrently.
type Sender struct {
	client *Client
	opts   SenderOptions
	ctx    context.Context // Its cause is the first error.
	fail   context.CancelCauseFunc

	batch   *batch
	writers chan *bundle.Writer // those that no request uses
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		result Result
		// maxContent is the size before compression at which a bundle ends. It shrinks when one is too large for the server.
		maxContent int64
	}
}

// NewSender returns a Sender, which must be closed. All its requests end with ctx.
func (c *Client) NewSender(ctx context.Context, opts SenderOptions) *Sender {
	opts.RetryTimeout = cmp.Or(opts.RetryTimeout, 5*time.Minute)
	s := &Sender{client: c, opts: opts, batch: &batch{}, writers: make(chan *bundle.Writer, senderRequests)}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	s.mu.maxContent = math.MaxInt64
	for range senderRequests {
		s.writers <- &bundle.Writer{}
	}
	return s
}

// Add adds a copy of a series, and waits if the server is behind. Series and chunks may come in any order and repeatedly,
// but the server does the least work if each bundle covers few days and a narrow range of fingerprints. Invalid labels
// and chunks are counted in the Result. An error may be that of an earlier request, and all later calls return it too.
func (s *Sender) Add(one chunk.Series) error {
	if err := context.Cause(s.ctx); err != nil || len(one.Chunks) == 0 {
		return err
	}
	if n := len(one.Labels); n > maxLabelBytes {
		s.reject(ingest.LabelValueTooLong, one.Chunks, fmt.Sprintf("%d bytes in all labels", n))
		return nil
	}
	if err := one.Labels.Validate(); err != nil {
		s.reject(ingest.BadMessage, one.Chunks, err.Error())
		return nil
	}
	s.batch.begin(one.Labels, len(one.Chunks))
	for i, c := range one.Chunks {
		if s.batch.exceeds(2) { // Only a very large series is divided.
			if err := s.dispatch(); err != nil {
				return err
			}
			s.batch.begin(one.Labels, len(one.Chunks)-i)
		}
		if err := s.batch.add(c); err != nil {
			s.reject(ingest.BadChunk, one.Chunks[i:i+1], describeChunk(one.Labels, c, err))
		}
	}
	if s.batch.exceeds(1) {
		return s.dispatch()
	}
	return nil
}

// Flush returns when the server has responded to all that was added. The Sender may be used again afterwards.
func (s *Sender) Flush() error {
	err := s.dispatch()
	s.running.Wait()
	return cmp.Or(context.Cause(s.ctx), err)
}

// Close cancels the running requests, and drops what was added since the last Flush.
func (s *Sender) Close() {
	s.fail(errors.New("the sender is closed"))
	s.running.Wait()
}

// Result returns the counts of all responses so far.
func (s *Sender) Result() Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	result := s.mu.result
	result.Rejected = slices.Clone(result.Rejected)
	return result
}

// dispatch starts to send the batch as soon as a request may begin.
func (s *Sender) dispatch() error {
	b := s.batch
	if len(b.series) == 0 {
		return nil
	}
	select {
	case w := <-s.writers:
		s.batch = &batch{}
		s.running.Go(func() {
			if err := s.send(w, b.sorted()); err != nil {
				s.fail(err)
				return
			}
			s.writers <- w
		})
	case <-s.ctx.Done():
	}
	return context.Cause(s.ctx)
}

// send sends sorted series. A bundle that is too large for the server, or for a proxy, is sent again in halves.
func (s *Sender) send(w *bundle.Writer, all []chunk.Series) error {
	return pack(w, all, s.full, func(body []byte, in []chunk.Series, content int64) error {
		result, err := s.post(body)
		if err == nil {
			s.client.noteSent(spanOf(in).Mint)
			s.count(result)
			return nil
		}
		if httpretry.Classify(err) != httpretry.TooLarge {
			return err
		}
		s.mu.Lock()
		s.mu.maxContent = min(s.mu.maxContent, max(content/2, minContent))
		s.mu.Unlock()
		first, second := in[:len(in)/2], in[len(in)/2:]
		if len(in) == 1 {
			a, b, n := in[0], in[0], len(in[0].Chunks)
			if n == 1 {
				s.reject(ingest.BodyTooLarge, a.Chunks, describeChunk(a.Labels, a.Chunks[0], err))
				return nil
			}
			a.Chunks, b.Chunks = a.Chunks[:n/2], a.Chunks[n/2:]
			first, second = []chunk.Series{a}, []chunk.Series{b}
		}
		if err := s.send(w, first); err != nil {
			return err
		}
		return s.send(w, second)
	})
}

func (s *Sender) full(content int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return content >= s.mu.maxContent
}

// post sends a bundle, and retries after temporary failures.
func (s *Sender) post(body []byte) (result Result, _ error) {
	if most := s.client.maxBody.Load(); most > 0 && int64(len(body)) > most {
		return Result{}, refusal(http.StatusRequestEntityTooLarge, nil, fmt.Sprintf("the limit is %d bytes", most))
	}

	retries := httpretry.Budget{Timeout: s.opts.RetryTimeout, Delays: retryBackoff, Retrying: s.retrying}
	err := retries.Do(s.ctx, func() (err error) {
		result, err = s.client.post(s.ctx, body, s.opts.Received)
		return err
	})
	if err != nil && s.ctx.Err() == nil {
		err = fmt.Errorf("send chunks: %w", err)
	}
	return result, err
}

func (s *Sender) retrying(_ int, _ time.Duration, err error) {
	if s.opts.Retrying != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.opts.Retrying(err)
	}
}

// reject counts chunks that are not sent.
func (s *Sender) reject(why ingest.Reason, chunks []chunk.Chunk, first string) {
	var r Result
	r.reject(why, chunk.CountSamples(chunks), func() string { return printable(first) })
	s.count(r)
}

func (s *Sender) count(r Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.result.add(r)
	if s.opts.Progress != nil {
		s.opts.Progress(r.total())
	}
}
