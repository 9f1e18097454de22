package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
)

// API answers Prometheus' HTTP API. Its handlers are reached through Routes or Register.
type API struct {
	opts    Options
	metrics *metrics
	reads   querier.Queue // limits concurrent remote reads
	sites   *http.CrossOriginProtection
}

// New returns an API. It starts nothing.
func New(opts Options) (*API, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("query API: %w", err)
	}
	opts.EnsureDefaults()
	return &API{
		opts:    opts,
		metrics: newMetrics(opts.Registerer),
		reads:   opts.Engine.NewQueue(opts.MaxReads),
		sites:   http.NewCrossOriginProtection(),
	}, nil
}

// edge wraps every handler: it keeps metrics, rejects requests that are not allowed, and turns a panic into an error
// response.
func (a *API) edge(name string, flags flag, next http.Handler) http.Handler {
	inFlight := a.metrics.inFlight.WithLabelValues(name)
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		start := time.Now()
		ctx, account := a.opts.Engine.Account(panics.LogTo(r.Context(), a.opts.Logger, "path", r.URL.Path))
		defer account.Close()
		w := &recorder{ResponseWriter: rw, account: account, stalls: a.metrics.stalled}
		account.OnAbort(w.abort)

		inFlight.Inc()
		defer func() {
			cut := a.recovered(w, r, recover())
			inFlight.Dec()
			a.metrics.observe(name, w.status, start)
			if cut || w.isAborted() {
				panic(http.ErrAbortHandler)
			}
		}()
		if err := a.admit(r, flags); err != nil {
			a.respondError(w, r, err)
			return
		}
		next.ServeHTTP(w, r.WithContext(querier.AskedBy(ctx, AskerOf(r))))
	})
}

// recovered handles a panic p of a handler. If the response has begun, it returns true, and the connection must be cut:
// otherwise the client would take the response for complete.
func (a *API) recovered(w *recorder, r *http.Request, p any) (cut bool) {
	switch p {
	case nil:
		return false
	case http.ErrAbortHandler:
	default:
		a.metrics.panics.Inc()
		a.opts.Logger.Error("handler panicked", "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
		if w.status == 0 {
			a.respondError(w, r, panics.Err)
			return false
		}
	}
	a.metrics.dropped.Inc()
	if w.status == 0 {
		w.status = statusClientClosed
	}
	return true
}

// admit returns an error if a request may not be handled.
func (a *API) admit(r *http.Request, flags flag) error {
	if flags&admin != 0 {
		if err := a.sites.Check(r); err != nil {
			return fail(forbidden, err)
		}
		if !a.opts.Admin.Enabled {
			return fail(forbidden, errors.New("admin APIs disabled: start this node with --web.enable-admin-api"))
		}
	}
	if flags&early == 0 && a.opts.Ready != nil && !a.opts.Ready() {
		return fail(unavailable, errors.New("the node is starting and not ready yet"))
	}
	return nil
}

// envelope runs a handler and writes what it returns.
func (a *API) envelope(e endpoint) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req, err := newRequest(r)
		if err == nil {
			req.Request, err = a.narrow(r, req.form)
		}
		if err != nil {
			a.respondError(w, r, err)
			return
		}
		ans, err := a.handle(e, req)
		if ans.done != nil {
			defer ans.done()
		}
		switch {
		case err != nil:
			a.respondError(w, r, err)
		case ans.data == nil:
			noContent(w, r)
		default:
			for _, warning := range ans.coverage.Annotations() {
				ans.warnings.Add(warning)
			}
			if e.flags&reads != 0 || !ans.coverage.Complete() {
				ans.coverage.SetHeaders(w.Header())
			}
			a.respond(w, r, ans)
		}
	})
}

// handle calls the handler, for this region or for those that the request names.
func (a *API) handle(e endpoint, r request) (response, error) {
	partial, err := r.boolean("partial_response")
	if err != nil {
		return response{}, err
	}

	if e.flags&reads != 0 {
		if ans, ok, err := a.handleRegions(e, r, partial); ok {
			return ans, err
		}
	}
	return a.withPolicy(e, r, queryPolicy(partial))
}

// withPolicy calls the handler as a read under a policy, and adds the coverage to its response.
func (a *API) withPolicy(e endpoint, r request, policy coverage.Policy) (response, error) {
	ans, covered, err := coverage.Read(r.Context(), policy, func(ctx context.Context) (response, error) {
		r.Request = r.WithContext(ctx)
		return a.inTurn(e, r)
	})
	ans.coverage = covered
	return ans, err
}

// inTurn calls the handler, after waiting in the queue if the endpoint requires that.
func (a *API) inTurn(e endpoint, r request) (response, error) {
	if e.flags&waits == 0 {
		return e.handle(a, r)
	}
	ctx, done, err := a.opts.Engine.Turn(r.Context())
	if err != nil {
		return response{}, err
	}
	defer done()
	r.Request = r.WithContext(ctx)
	return e.handle(a, r)
}

func (a *API) respond(w http.ResponseWriter, r *http.Request, ans response) {
	if _, streams := ans.data.(encoder); !streams {
		if size := jsonSize(reflect.ValueOf(ans.data)); size > spillBytes { // Any response may have a buffer of that size.
			if err := querier.AccountOf(r.Context()).Take(marshalCopies*size, "its response"); err != nil {
				a.respondError(w, r, err)
				return
			}
		}
	}
	b := newBody(w, r, http.StatusOK, jsonType)
	if err := ans.write(b); err != nil {
		b.discard()
		a.respondError(w, r, fail(internal, err))
		return
	}
	if err := b.close(); err != nil {
		a.metrics.dropped.Inc()
	}
}

func (a *API) respondError(w http.ResponseWriter, r *http.Request, err error) {
	k := classify(err)
	k.header(w.Header())
	b := newBody(w, r, kinds[k].status, jsonType)
	writeError(b, k, visible(r, err))
	if err := b.close(); err != nil {
		a.metrics.dropped.Inc()
	}
}
