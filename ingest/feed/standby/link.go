package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/ingest/feed/standby/source"
	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
	"github.com/barograph-db/barograph/storage/series"
)

// silence is how long the region may show no sign of life while its response is awaited.
const silence = 10 * time.Second

var endpoint = remote.Endpoint{
	Path: source.Path, ConfigKey: "barograph.follow", Unsupported: "its release can't be followed, or the URL is wrong",
}

// link is the way to a region.
type link struct {
	region   string
	failover remote.Failover
	regex    series.RegexLimits
	// header returns the header in which the standby describes itself.
	header func() http.Header
}

// header tells the region who this standby is, and how far it has got.
func (o *Options) header() http.Header {
	cursor := o.State.Cursor()
	s := source.Standby{ID: o.ClusterID, Name: o.Name, BacklogSeconds: int64(cursor.BacklogLength().Seconds())}
	s.TakesDeltas = o.TakesDeltas == nil || o.TakesDeltas()
	if cursor.At != 0 {
		s.Until = time.UnixMilli(cursor.Until())
	}
	return s.Header()
}

// response is an open HTTP response from the region. It must be closed.
type response struct {
	*wire.Reader
	io.Closer
}

// ask sends a request to one node after the other until one answers. count is called with the number of bytes whenever
// some were received, and may wait.
func (l *link) ask(ctx context.Context, s *Settings, q *wire.Request, count func(int) error) (*response, error) {
	a, err := remote.Try(ctx, &l.failover, s.URLs, func(ctx context.Context, url string) (*response, error) {
		return l.askNode(ctx, s.Client, remote.Request{URL: url, Header: l.header(), Body: q.Append(nil)}, count)
	})
	if errs, ok := errors.AsType[remote.Errors](err); ok {
		err = errors.Join(errs...)
	}
	return a, err
}

func (l *link) askNode(ctx context.Context, client *http.Client, req remote.Request, count func(int) error) (*response, error) {
	ctx, watchdog := remote.NewWatchdog(ctx, silence)
	watchdog.Start()
	resp, err := endpoint.Post(ctx, client, req)
	watchdog.Stop()
	if err != nil {
		watchdog.Close()
		return nil, cmp.Or(watchdog.Err(), err)
	}
	body := &watched{resp, watchdog, count}
	r, name, err := wire.NewReader(body)
	if err == nil && name != l.region {
		err = fmt.Errorf("its --cluster.region is %q, and that of this standby is %q: a standby must have the name of its region", name, l.region)
	}
	if err != nil {
		_ = body.Close()
		return nil, cmp.Or(watchdog.Err(), fmt.Errorf("%s: %w", resp.URL(), err))
	}
	r.RegexLimits = l.regex
	return &response{r, body}, nil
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
