package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// silence is how long the region may show no sign of life while its response is awaited.
	silence = 10 * time.Second
	// busyInterval is the mean time between attempts while the region's nodes respond with 429, and busyTimeout how long a
	// request is repeated for that reason.
	busyInterval = 200 * time.Millisecond
	busyTimeout  = time.Minute
)

var endpoint = remote.Endpoint{
	Path: source.Path, ConfigKey: "barograph.follow", Unsupported: "its release is too old, or the URL is wrong",
}

// header tells the region who this standby is, and how far it has got.
func (o *Options) header() http.Header {
	cursor := o.State.Cursor()
	s := source.Standby{ID: o.ClusterID, Name: o.Name, BacklogSeconds: int64(cursor.BacklogLength().Seconds())}
	s.Active, s.WantsPushed = o.Active, o.WantsPushed
	if cursor.At != 0 {
		s.Until = time.UnixMilli(cursor.Until())
	}
	return s.Header()
}

// response is an open HTTP response from the region. It must be closed.
type response struct {
	*wire.Reader
	io.Closer
	header    http.Header
	requested time.Time
}

// request sends a request, and repeats it while the region is busy. If limit is not nil, the response is read at its rate.
func (p *Peer) request(ctx context.Context, q *wire.Request, limit *throttle.Throttle) (*response, error) {
	// Another node would have to send all labels again, so a session waits for its own node first.
	var patience time.Duration
	if len(q.TimeRanges) > 0 && !q.Stored {
		patience = p.settings.Every
	}
	return whileBusy(ctx, busyTimeout, func() (*response, error) { return p.tryURLs(ctx, q, limit, patience) })
}

// whileBusy repeats an attempt for some time, as long as it gets the status 429.
func whileBusy(ctx context.Context, timeout time.Duration, attempt func() (*response, error)) (*response, error) {
	began := time.Now()
	for {
		resp, err := attempt()
		if !errors.Is(err, remote.ErrBusy) || time.Since(began) >= timeout {
			return resp, err
		}
		if !backoff.Sleep(ctx, busyInterval/2+rand.N(busyInterval)) {
			return nil, context.Cause(ctx)
		}
	}
}

// tryURLs sends a request to one node after the other until one responds. patience is how long it waits for a busy one.
func (p *Peer) tryURLs(ctx context.Context, q *wire.Request, limit *throttle.Throttle, patience time.Duration) (*response, error) {
	if len(p.settings.URLs) == 0 {
		return nil, errors.New("no URL of the primary is known")
	}
	header := p.opts.header()
	if p.takeover {
		header.Set(source.TakeoverHeader, "true")
	}
	count := func(bytes int) error {
		p.received(bytes)
		if limit == nil {
			return nil
		}
		p.throttled.Add(int64(bytes))
		return limit.Take(ctx, bytes)
	}

	resp, err := remote.Try(ctx, p.failover, p.settings.URLs, func(ctx context.Context, url string) (*response, error) {
		req := remote.Request{URL: url, Header: header, Body: q.Append(nil)}
		resp, err := whileBusy(ctx, patience, func() (*response, error) { return p.post(ctx, req, count) })
		if err != nil && q.Session != 0 && q.Records == 0 {
			q.Session = rand.Uint64() // That node may have begun the session all the same.
		}
		return resp, err
	})
	if errs, ok := errors.AsType[remote.Errors](err); ok {
		err = errors.Join(errs...)
	}
	return resp, err
}

// post sends a request to one node. count is called whenever bytes have been received, and may wait.
func (p *Peer) post(ctx context.Context, req remote.Request, count func(int) error) (*response, error) {
	requested := time.Now()
	ctx, watchdog := remote.NewWatchdog(ctx, silence)
	watchdog.Start()
	resp, err := endpoint.Post(ctx, p.settings.Client, req)
	watchdog.Stop()
	if err != nil {
		watchdog.Close()
		return nil, cmp.Or(watchdog.Err(), err)
	}
	body := &watched{resp, watchdog, count}
	r, name, err := wire.NewReader(body)
	if err == nil && resp.Header.Get(source.PagesHeader) == "" {
		err = errors.New("that site " + protocol.TooOld)
		if p.opts.TooOld != nil {
			p.opts.TooOld("the site at " + resp.URL())
		}
	}
	if err == nil && name != p.opts.Region {
		err = fmt.Errorf("its --cluster.region is %q, and that of this standby is %q: a standby must have the name of its region", name, p.opts.Region)
	}
	if err != nil {
		_ = body.Close()
		return nil, cmp.Or(watchdog.Err(), fmt.Errorf("%s: %w", resp.URL(), err))
	}
	r.RegexLimits = p.opts.RegexLimits
	return &response{r, body, resp.Header, requested}, nil
}

// watched is a body that must go on arriving while it is read.
type watched struct {
	response *remote.Response
	watchdog *remote.Watchdog
	count    func(int) error
}

// Read reads.
func (w *watched) Read(p []byte) (int, error) {
	w.watchdog.Start()
	n, err := w.response.Read(p)
	w.watchdog.Stop()
	if late := w.count(n); err == nil {
		err = late
	}
	return n, err
}

// Close ends the request.
func (w *watched) Close() error {
	defer w.watchdog.Close()
	return w.response.Close()
}
