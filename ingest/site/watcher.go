package site

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/remote"
)

const (
	probeInterval = 5 * time.Second
	probeTimeout  = 10 * time.Second
	// recheckTimeout limits one attempt to find out whether a broken link is back. A dial that hangs would notice that late.
	recheckTimeout = 2 * time.Second
	maxStatusBytes = 16 << 20
)

var endpoint = remote.Endpoint{Path: Path, ConfigKey: "barograph.follow", Unsupported: "the URL is wrong"}

// watcher asks the URLs of barograph.follow for their status. Each has its own pace, so that one that hangs delays no other.
type watcher struct {
	opts     *Options
	instance string // see Status
	mu       struct {
		sync.Mutex
		settings Settings
		probes   map[string]*probe // by URL
		// lastSeen has the last detailed status of the primary.
		lastSeen Status
	}
}

// probe is the state of one URL.
type probe struct {
	running bool
	// began is the start of the request that has returned status or err.
	began  time.Time
	status *Status
	err    error
	// rejected is set if the node has refused this site's credentials.
	rejected bool
	// last is the last status, however old; nil if there was none.
	last *Status
}

func (w *watcher) set(s Settings) {
	w.mu.Lock()
	defer w.mu.Unlock()

	probes := map[string]*probe{}
	for _, url := range s.URLs {
		probes[url] = w.mu.probes[url]
		if probes[url] == nil {
			probes[url] = &probe{}
		}
	}
	w.mu.settings, w.mu.probes = s, probes
}

func (w *watcher) settings() Settings {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.settings
}

// startDue starts probes of the URLs whose results are older than an interval.
func (w *watcher) startDue(ctx context.Context, running *sync.WaitGroup, interval time.Duration, q request) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for url, p := range w.mu.probes {
		if p.running || time.Since(p.began) < interval {
			continue
		}
		p.running = true
		running.Go(func() {
			w.probe(ctx, url, q)
			w.mu.Lock()
			defer w.mu.Unlock()
			p.running = false
		})
	}
}

// refresh asks all URLs now, and returns what they have said within a timeout.
func (w *watcher) refresh(ctx context.Context, timeout time.Duration, q request) view {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	urls := w.settings().URLs
	results := make([]probe, len(urls))
	var running sync.WaitGroup
	for i, url := range urls {
		running.Go(func() { results[i] = w.probe(ctx, url, q) })
	}
	running.Wait()
	return w.combine(urls, results)
}

// recheck asks all URLs now, and records only responses, since a slow site may need longer.
func (w *watcher) recheck(ctx context.Context, q request) {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()

	var running sync.WaitGroup
	for _, url := range w.settings().URLs {
		running.Go(func() {
			result := probe{began: time.Now()}
			result.status, result.err = w.ask(ctx, url, q)
			if result.err == nil {
				w.record(url, result)
			}
		})
	}
	running.Wait()
}

// probe asks one URL, and records the result.
func (w *watcher) probe(ctx context.Context, url string, q request) probe {
	result := probe{began: time.Now()}
	result.status, result.err = w.ask(ctx, url, q)
	if refusal, ok := errors.AsType[*remote.StatusError](result.err); ok {
		result.rejected = refusal.Rejected
	}
	w.record(url, result)
	return result
}

// record keeps the result of a probe, unless a later request was faster.
func (w *watcher) record(url string, result probe) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.mu.probes[url]; p != nil && !result.began.Before(p.began) {
		p.began, p.status, p.err, p.rejected = result.began, result.status, result.err, result.rejected
		p.last = cmp.Or(result.status, p.last)
	}
	if s := result.status; s != nil && s.Detailed && s.ID == w.opts.State.Cursor().Primary {
		w.mu.lastSeen = *s
	}
}

// lastPartner returns the last status of the other active site, however old. It is empty if there was none.
func (w *watcher) lastPartner() *Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.mu.probes {
		if p.last != nil && p.last.Active && p.last.ID != w.opts.ClusterID() {
			return p.last
		}
	}
	return &Status{}
}

func (w *watcher) ask(ctx context.Context, url string, q request) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	settings := w.settings().Settings
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	resp, err := endpoint.Post(ctx, settings.Client, remote.Request{URL: url, Body: body})
	if refused, ok := errors.AsType[*remote.StatusError](err); ok && refused.Code < http.StatusInternalServerError {
		// A proxy may not pass the status on. Only a primary serves the change feed.
		settings.URLs = []string{url}
		if err := w.opts.Connect(settings, false).Probe(ctx); err != nil {
			return nil, err
		}
		return &Status{Primary: true}, nil
	}
	if err != nil {
		return nil, err
	}
	defer resp.Close()

	status := &Status{}
	body, err = io.ReadAll(io.LimitReader(resp, maxStatusBytes))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", resp.URL(), err)
	}
	if json.Unmarshal(body, status) != nil || status.ID == "" {
		return nil, fmt.Errorf("%s does not respond like a Barograph node: %.60q", resp.URL(), body)
	}
	if status.Region != w.opts.Region {
		return nil, fmt.Errorf("%s: its --cluster.region is %.100q, and that of this site is %q: a standby must have the name of its region",
			resp.URL(), status.Region, w.opts.Region)
	}
	if !status.Finalized { // It stays in the view, since it may be a rival primary.
		w.opts.TooOld(fmt.Sprintf("the site %.100q", status.Name))
	}
	return status, nil
}

func (w *watcher) view() view {
	w.mu.Lock()
	urls := w.mu.settings.URLs
	results := make([]probe, len(urls))
	for i, url := range urls {
		results[i] = *w.mu.probes[url]
	}
	w.mu.Unlock()
	return w.combine(urls, results)
}

// remoteWrite returns what a site still had to send when it last responded, if that is known.
func (w *watcher) remoteWrite(id string) json.RawMessage {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.lastSeen.ID != id {
		return nil
	}
	return w.mu.lastSeen.RemoteWrite
}

// combine makes one status of the results from each site's nodes. It ignores this site, so that all sites may have the same list.
func (w *watcher) combine(urls []string, results []probe) (v view) {
	var errs remote.Errors
	for i, r := range results {
		switch {
		case r.err != nil:
			errs, v.rejected = append(errs, r.err), v.rejected || r.rejected
			v.starting = v.starting || strings.Contains(r.err.Error(), "err-barograph-starting")
		case r.status == nil:
			v.pending = true
		case r.status.ID != w.opts.ClusterID():
			other := *r.status
			other.ownDrill = other.Drill && other.Source == w.opts.ClusterID()
			v.add(other, urls[i])
		case r.status.Name != w.opts.Name || r.status.Instance != w.instance:
			v.add(Status{Name: r.status.Name, Primary: r.status.Primary, clone: true}, urls[i])
		}
	}
	if len(errs) > 0 {
		v.err = errs
	}
	return v
}

// add adds the status from one node. A node that reports trouble may merely be cut off from its cluster.
func (v *view) add(s Status, url string) {
	known := v.site(s.ID)
	if known == nil {
		s.urls = []string{url}
		v.sites = append(v.sites, &s)
		return
	}

	before := *known
	if s.Number > before.Number || s.Number == before.Number && before.Leaderless {
		*known = s
	}
	known.RulesStalled = before.RulesStalled && s.RulesStalled
	known.urls = append(before.urls, url)
}
