package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/common/version"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/frame"
)

const (
	versionHeader = "X-Prometheus-Remote-Write-Version"
	maxRedirects  = 10
)

// ErrOwnCluster is returned if the destination is the sending cluster itself. Nothing was stored.
var ErrOwnCluster = errors.New("the destination is this cluster itself")

// Client sends to one destination.
type Client struct {
	config   *Config
	opts     Options
	external []labels.Label // sorted, without empty values
	http     *http.Client
	header   http.Header
	backoff  backoff.Policy
	encoders encoders

	warnUnsupported sync.Once

	// failures is the number of consecutive failures of a call of Send that was interrupted, until the receiver responds again.
	// Later calls continue its backoff, instead of starting with a burst of quick retries.
	failures atomic.Int64

	mu struct {
		sync.Mutex
		// No request starts before pausedUntil, because of a Retry-After header or an interrupted backoff. pauseCause is the
		// failure behind it.
		pausedUntil time.Time
		pauseCause  error
	}
}

// Result says what became of the samples of a request. All counts are of samples as they are in the runs.
type Result struct {
	// Written is the number of samples that the receiver is known to have accepted.
	Written int
	// Omitted is the number of native histograms that were not sent, because the configuration or the protocol excludes them.
	Omitted int
	// Rejection is set if the receiver has refused all or part of the request for good.
	Rejection error
	// Atomic is set if the receiver objects to samples (status 400 or 409), and may have discarded the valid ones too.
	Atomic bool
	// Conflict is set if the receiver objects to duplicates or to the order of samples, and not to their age.
	Conflict bool
	// Repeated is set if an attempt that failed may have been applied.
	Repeated bool
}

// New returns a client for c, which must not change afterwards. It reads TLS files, but does not use the network.
func New(c *Config, opts Options) (*Client, error) {
	opts.ensureDefaults()
	dial := opts.Dial
	if c.entry.RoundRobinDNS {
		dial = dialRandomAddress(net.DefaultResolver.LookupHost, dial)
	}
	hc, err := secretfile.NewClient(c.entry.HTTPClient, "remote_write", config.WithDialContextFunc(dial))
	if err != nil {
		return nil, fmt.Errorf("create the HTTP client: %w", err)
	}
	if c.signer != nil {
		hc.Transport = newSigningTransport(c.signer, hc.Transport)
	}
	hc.CheckRedirect = func(req *http.Request, via []*http.Request) error {
		if !c.entry.HTTPClient.FollowRedirects || req.Method != http.MethodPost || len(via) >= maxRedirects {
			return http.ErrUseLastResponse
		}
		if secretfile.HasLeftHost(req) {
			for name := range c.entry.Headers {
				req.Header.Del(name)
			}
		}
		return nil
	}
	client := &Client{config: c, opts: opts, http: hc, header: requestHeader(c), encoders: newEncoders(), backoff: backoff.Policy{
		Initial: max(time.Duration(c.Queue.MinBackoff), time.Millisecond),
		Max:     max(time.Duration(c.Queue.MaxBackoff), time.Millisecond),
	}}
	c.ExternalLabels.Range(func(l labels.Label) {
		if l.Value != "" {
			client.external = append(client.external, l)
		}
	})
	return client, nil
}

func requestHeader(c *Config) http.Header {
	h := http.Header{}
	for name, value := range c.entry.Headers {
		h.Set(name, value)
	}
	h.Set("User-Agent", "Barograph/"+version.Version)
	h.Set("Content-Encoding", "snappy")
	h.Set("Content-Type", "application/x-protobuf")
	h.Set(versionHeader, "0.1.0")
	if c.v2() {
		h.Set("Content-Type", "application/x-protobuf;proto="+messageV2)
		h.Set(versionHeader, "2.0.0")
	}
	return h
}

// dialRandomAddress returns a function that connects to a random address of a host, instead of the first that answers.
func dialRandomAddress(lookup func(context.Context, string) ([]string, error), dial config.DialContextFunc) config.DialContextFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if host, port, err := net.SplitHostPort(address); err == nil {
			if found, err := lookup(ctx, host); err == nil && len(found) > 0 {
				address = net.JoinHostPort(found[rand.N(len(found))], port)
			}
		}
		return dial(ctx, network, address)
	}
}

// Close closes the idle connections. Calls of Send and SendMetadata should have returned.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Send sends the runs in one request, and retries it until the receiver accepts or rejects it. A rejection is not an error.
// The error is ErrOwnCluster, or else ctx has ended, and it wraps ctx.Err() and the last failure. Only Repeated is set in
// the result then. Send keeps no reference to runs.
func (c *Client) Send(ctx context.Context, runs iter.Seq[Run]) (Result, error) {
	req := c.encoders.encodeRuns(c.config, runs)
	if req.unsupported {
		c.warnUnsupported.Do(func() {
			c.opts.Logger.Warn("Native histograms with custom buckets are not sent, because remote write 1.0 can't carry them. "+
				"Set convert_nhcb_to_classic, or use protocol 2.0.", "destination", c.config.ID())
		})
	}
	if req.body == nil {
		return Result{Omitted: req.omitted}, nil
	}
	var (
		repeated bool
		cause    error
		next     time.Time // of the next attempt; zero before the first failure
		failures = c.failures.Load()
	)
	for retries := 0; ; retries++ {
		if err := c.wait(ctx, time.Until(next), cause); err != nil {
			if !next.IsZero() {
				c.failures.Store(failures)
				c.Pause(next, cause)
			}
			return Result{Repeated: repeated}, err
		}
		o := c.attempt(ctx, &req, retries)
		if errors.Is(o.err, ErrOwnCluster) {
			return Result{Repeated: repeated}, o.err
		}
		if o.denied {
			cause = o.err
			c.Pause(time.Now().Add(deniedInterval), cause)
			continue
		}
		if !o.retry {
			c.failures.Store(0)
			if !o.atomic { // Otherwise the caller may send these samples again.
				for s, l := range req.layouts {
					s.classic.Store(l)
				}
			}
			return Result{
				Written: o.written, Omitted: req.omitted, Rejection: o.err, Repeated: repeated,
				Atomic: o.atomic, Conflict: o.conflict,
			}, nil
		}
		repeated = repeated || o.connected
		if ctx.Err() == nil {
			failures++
			cause, next = o.err, time.Now().Add(c.backoff.Delay(int(failures)))
		} else if cause == nil { // An interrupted attempt says less than the failure before it.
			cause = o.err
		}
	}
}

// SendMetadata sends metadata in requests of protocol 1.0. It retries nothing, and stops at the first failure that is not a
// rejection. It returns that failure, or else the first rejection. It does nothing with protocol 2.0, or if
// metadata_config.send is false.
func (c *Client) SendMetadata(ctx context.Context, families []frame.Metadata) error {
	if c.config.v2() || !c.config.Metadata.Send {
		return nil
	}
	var rejection error
	for batch := range slices.Chunk(families, c.config.Metadata.MaxSamplesPerSend) {
		if err := c.wait(ctx, 0, nil); err != nil {
			return err
		}
		req := c.encoders.encodeMetadata(batch)
		o := c.attempt(ctx, &req, 0)
		if o.retry || errors.Is(o.err, ErrOwnCluster) {
			return o.err
		}
		if rejection == nil {
			rejection = o.err
		}
	}
	return rejection
}

// wait sleeps for delay, and then until the client is no longer paused. If ctx ends, the error includes cause, or else the
// cause of the pause.
func (c *Client) wait(ctx context.Context, delay time.Duration, cause error) error {
	for ctx.Err() == nil && (delay <= 0 || backoff.Sleep(ctx, delay)) {
		c.mu.Lock()
		until, pauseCause := c.mu.pausedUntil, c.mu.pauseCause
		c.mu.Unlock()
		if delay = time.Until(until); delay <= 0 {
			return nil
		}
		if cause == nil {
			cause = pauseCause
		}
	}
	switch {
	case cause == nil:
		return ctx.Err()
	case errors.Is(cause, ctx.Err()):
		return cause
	}
	return fmt.Errorf("%w (%w)", cause, ctx.Err())
}

// Pause delays all requests that have not started yet.
func (c *Client) Pause(until time.Time, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if until.After(c.mu.pausedUntil) {
		c.mu.pausedUntil, c.mu.pauseCause = until, cause
	}
}
