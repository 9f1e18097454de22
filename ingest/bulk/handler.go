package bulk

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxRequests is the number of requests that a node works on at a time. Others wait for up to queueTimeout, without
	// memory, and then get a 503.
	maxRequests  = 2
	queueTimeout = 10 * time.Second
	// maxYield limits the pause before a request while the node is overloaded, so that the next one does not time out.
	maxYield = queueTimeout / 2
)

// Handler serves the endpoint.
type Handler struct {
	cluster *Cluster
	in      *intake.Intake
	opts    HandlerOptions
	metrics *handlerMetrics
	slots   slots
	took    atomic.Int64 // duration of the last request, without its waits
}

// NewHandler returns a Handler that imports into a cluster.
func NewHandler(c *Cluster, in *intake.Intake, opts HandlerOptions) *Handler {
	if opts.Expiry == nil {
		opts.Expiry = func() expiry.Policy { return expiry.Policy{} }
	}
	if opts.Relabeling == nil {
		opts.Relabeling = func() *relabeling.Rules { return nil }
	}
	return &Handler{cluster: c, in: in, opts: opts, metrics: newHandlerMetrics(opts.Registerer), slots: make(slots, maxRequests)}
}

// ServeTarget responds to a GET request with the Target. It says nothing about stored series.
func (h *Handler) ServeTarget(w http.ResponseWriter, req *http.Request) {
	if h.opts.Standby {
		const text = "this node belongs to a standby, which stores only what its primary has; import into the primary"
		envelope.Write(w, http.StatusConflict, failure(http.StatusConflict, text))
		return
	}

	now := h.in.Limits().Now()
	accepted := h.accepted(now, now)
	target := Target{
		ClusterID: h.opts.ClusterID(), Time: now.UnixMilli(), Oldest: accepted.Mint, Newest: accepted.Maxt,
		OldestRaw: now.Add(-h.opts.RawRetention()).UnixMilli(),
		Retention: h.opts.RetentionText(), MaxBodyBytes: min(h.in.Limits().Options().BodyBytes, bundle.MaxBytes),
		TextAsChunks: h.opts.TextAsChunks != nil && h.opts.TextAsChunks(), ChecksReceived: h.cluster.checksImports(),
	}

	rules := h.opts.Expiry().Rules
	if own := scope.Of(req.Context()); own == nil {
		target.Rules = rules
	} else {
		target.ForcedLabels = slices.Sorted(maps.Keys(own.Labels().Map()))
		target.HidesRules = len(rules) > 0
	}

	if text := req.URL.Query().Get(sinceParam); text != "" {
		var err error
		if target.SizeCut, err = h.sizeCut(req.Context(), text); err != nil {
			e := ingest.AsError(err)
			envelope.Write(w, e.Reason.Status(), failure(e.Reason.Status(), e.Error()))
			return
		}
	}
	envelope.Write(w, http.StatusOK, envelope.Success(&target))
}

// sizeCut returns Target.SizeCut for a value of sinceParam.
func (h *Handler) sizeCut(ctx context.Context, param string) (*SizeCut, error) {
	since, err := strconv.ParseInt(param, 10, 64)
	if err != nil {
		return nil, ingest.Errorf(ingest.BadParameter, "%s=%.30q is not a time in Unix milliseconds", sinceParam, param)
	}
	cut, err := h.cluster.sizeCut(ctx, since)
	if err != nil || cut.Before == math.MinInt64 {
		return nil, h.withoutDetails(ctx, err)
	}
	return &cut, nil
}

// ServeHTTP imports the bundle of a POST request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	queued, cancel := context.WithTimeout(r.Context(), queueTimeout)
	err := h.slots.acquire(queued) // The time for the body begins afterwards.
	cancel()
	if err == nil {
		defer h.slots.release()
		h.yield(r.Context())
		defer func(began time.Time) { h.took.Store(int64(time.Since(began))) }(time.Now())
	} else {
		err = ingest.Errorf(ingest.InFlightFull, "this node is busy with %d other imports of chunks", maxRequests)
	}
	q := h.in.Begin("chunk_import", w, r)
	defer q.End()
	var result Result
	if err == nil {
		result, err = h.store(q, r)
	}
	if err != nil {
		e := ingest.AsError(err)
		q.Refused(e)
		q.JSON(e.Reason.Status(), failure(e.Reason.Status(), e.Error()))
		return
	}
	h.metrics.observe(&result)
	if len(result.Rejected) == 0 {
		result.Rejected = []Rejection{}
		q.JSON(http.StatusOK, envelope.Success(&result))
		return
	}
	first := result.Rejected[0]
	partial := failure(http.StatusBadRequest, fmt.Sprintf("%s: %s: rejected %d samples; first: %s", first.ID, first.Message, first.Samples, first.First))
	partial.Data = &result
	q.JSON(http.StatusBadRequest, partial)
}

// yield slows imports down while the node is overloaded.
func (h *Handler) yield(ctx context.Context) {
	if h.opts.Slowdown == nil {
		return
	}
	if pause := time.Duration(h.took.Load()) * time.Duration(h.opts.Slowdown()-1); pause > 0 {
		backoff.Sleep(ctx, min(pause, maxYield))
	}
}

func failure(status int, text string) envelope.Response {
	if status >= 500 || status == http.StatusConflict {
		return envelope.Failure("unavailable", text)
	}
	return envelope.Failure("bad_data", text)
}

func (h *Handler) store(q *intake.Request, r *http.Request) (Result, error) {
	if err := checkContentType(r.Header.Get("Content-Type")); err != nil {
		return Result{}, err
	}
	limits := h.in.Limits()
	if err := limits.AdmitSamples(r.Context(), 0); err != nil { // A throttled user need not send the body.
		return Result{}, err
	}
	enc, err := q.Encoding(intake.Identity)
	if err != nil {
		return Result{}, err
	}
	body, err := q.Body(enc)
	if err != nil {
		return Result{}, err
	}
	take := h.decodedMemory(q)
	all, err := decode(body, take)
	if err != nil {
		return Result{}, err
	}
	v := validator{labels: limits.LabelLimits(), retention: h.opts.RetentionText(), maxSeriesBytes: min(limits.Options().DecodedBytes, maxSeriesBytes)}
	v.policy = h.opts.Expiry()
	if v.accepted, err = h.bounds(r.Context(), spanOf(all)); err != nil {
		return Result{}, err
	}
	if s := scope.Of(r.Context()); s != nil {
		if all, err = v.force(s, all, take); err != nil {
			return Result{}, err
		}
	}
	received := r.Header.Get(receivedHeader) == "true"
	if rules := h.opts.Relabeling(); received && rules != nil {
		if all, err = v.relabel(rules, scope.Of(r.Context()), all, take); err != nil {
			return Result{}, err
		}
	}
	if all, err = v.filter(r.Context(), all); err != nil {
		return Result{}, err
	}
	if err := limits.AdmitSamples(r.Context(), int(v.result.Samples)); err != nil {
		return Result{}, err
	}
	if h.opts.Merge != nil && !received && scope.Of(r.Context()) == nil {
		if stored, err := h.opts.Merge(r.Context(), all); stored || err != nil {
			return v.result, err
		}
	}
	p := &payload{series: all, take: q.Take}
	if v.relabelled { // The bundles of the replicas are larger than the request.
		p.maxMemory = limits.Options().DecodedBytes / 2
	} else if len(v.result.Rejected) == 0 {
		p.encoded = body
	}
	err = h.cluster.replicate(r.Context(), p)
	p.leftOut.addTo(&v.result, all)
	return v.result, h.withoutDetails(r.Context(), err)
}

// withoutDetails logs a failure of the replicas instead of describing it to a scoped user. It names nodes, and may quote the
// stored series with which the import was compared.
func (h *Handler) withoutDetails(ctx context.Context, err error) error {
	if err == nil || scope.Of(ctx) == nil {
		return err
	}
	h.cluster.opts.Logger.Warn("An import of chunks has failed", "user", scope.UserOf(ctx).Owner(), "err", err)
	return ingest.Errorf(ingest.AsError(err).Reason, "the details are in the log of the node")
}

func checkContentType(header string) error {
	media, _, err := mime.ParseMediaType(header)
	if header == "" || err == nil && (media == ContentType || media == "application/octet-stream") {
		return nil
	}
	return ingest.Errorf(ingest.BadContentType, "got %q, want %s", ingest.Clip(header), ContentType)
}

// decodedMemory returns a function that accounts for the decoded form of a request, within the limits of a write request.
func (h *Handler) decodedMemory(q *intake.Request) func(int64) error {
	limits, taken := h.in.Limits(), int64(0)
	return func(n int64) error {
		most := limits.Options().DecodedBytes
		if taken += n; taken > most {
			limits.Refused(limit.Decoded)
			return ingest.Errorf(ingest.DecodedTooLarge, "the limit is %d bytes", most)
		}
		return q.Take(n)
	}
}

func decode(body []byte, take func(int64) error) ([]chunk.Series, error) {
	all, err := bundle.Decode(body, take)
	switch {
	case errors.Is(err, bundle.ErrTooLarge):
		return nil, &ingest.Error{Reason: ingest.DecodedTooLarge, Err: err}
	case errors.Is(err, bundle.ErrMalformed):
		return nil, &ingest.Error{Reason: ingest.BadMessage, Detail: ingest.Clip(err.Error())}
	}
	return all, err
}

// accepted returns the timestamps that are valid at any time from earliest to latest.
func (h *Handler) accepted(earliest, latest time.Time) series.Span {
	return series.Span{Mint: latest.Add(-h.opts.Retention()).UnixMilli(), Maxt: earliest.Add(h.opts.MaxFuture).UnixMilli()}
}

// bounds returns the accepted timestamps for a request with samples in a span. Before this node's clock alone would reject
// samples, it asks other nodes, and returns a temporary error if their clocks may accept them.
func (h *Handler) bounds(ctx context.Context, span series.Span) (series.Span, error) {
	now := h.in.Limits().Now()
	sure := h.accepted(now, now)
	if sure.Mint <= span.Mint && span.Maxt <= sure.Maxt {
		return sure, nil
	}
	earliest, latest := h.in.Limits().Times(ctx)
	if earliest.IsZero() {
		return sure, nil
	}
	sure = h.accepted(earliest, latest)
	possible := h.accepted(latest, earliest)
	if possible != sure && (span.Overlaps(series.Span{Mint: possible.Mint, Maxt: sure.Mint - 1}) || span.Overlaps(series.Span{Mint: sure.Maxt + 1, Maxt: possible.Maxt})) {
		return sure, &ingest.Error{Reason: ingest.ClockInDoubt}
	}
	return sure, nil
}

// slots limits concurrent work. Callers get their slots in the order of their arrival.
type slots chan struct{}

func (s slots) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s slots) release() { <-s }
