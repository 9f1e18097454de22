package push

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/ingest/push/internal/forward"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/scope"
)

// ServeHTTP takes PUT, POST and DELETE of /metrics/job/JOB/NAME/VALUE...
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req := &request{ctx: r.Context(), arrived: g.now(), received: time.Now()}
	q := g.opts.Intake.BeginPriority("push", w, r)
	defer q.End()
	key, err := g.groupOf(r.URL.Path, scope.Of(r.Context()))
	if errors.Is(err, grouping.ErrPath) {
		q.Text(http.StatusNotFound, errors.Unwrap(err).Error())
		return
	}
	if err != nil {
		q.Fail(err)
		return
	}

	success := http.StatusOK
	if r.Method == http.MethodDelete {
		success = http.StatusAccepted
		g.submit(key, req)
	} else {
		g.receive(q, r, key, req)
	}

	switch {
	case errors.Is(req.err, group.ErrPushedSince):
		q.Text(http.StatusConflict, req.err.Error())
	case req.err != nil:
		q.Fail(req.err)
	case req.result.Rejections.Status() != 0:
		q.ReportDropped(req.result.Dropped)
		q.Text(req.result.Rejections.Status(), req.result.Rejections.String())
	default:
		q.ReportDropped(req.result.Dropped)
		q.Done(success)
	}
}

// receive reads the body of a push, and submits it.
func (g *Gateway) receive(q *intake.Request, r *http.Request, key grouping.Group, req *request) {
	p := group.NewPush()
	defer p.Release()
	p.Replaces, p.Arrived = r.Method == http.MethodPut, req.arrived
	if req.err = g.scan(q, r, key, p); req.err != nil {
		return
	}

	req.push, req.freeBody, req.series = p, q.Free, cmp.Or(p.Samples(), len(p.Body.Data)/bytesPerSeries)
	g.submit(key, req)
	req.result.Rejections.Merge(p.Rejected)
	req.result.Rejections.Merge(p.InvalidHistograms)
	if req.err != nil && ingest.AsError(req.err).Reason == ingest.PushGroupTooLarge {
		g.metrics.refused[tooManySeries].Inc()
	}
}

// scan does all for a push that needs no group.
func (g *Gateway) scan(q *intake.Request, r *http.Request, key grouping.Group, p *group.Push) (err error) {
	if p.Imported, err = parseImportedTimes(r.URL, p.Arrived); err != nil {
		return &ingest.Error{Reason: ingest.BadPushPath, Err: err}
	}
	data, err := q.Body(forward.Encoding(r))
	if err != nil {
		return err
	}

	view, settings, labelLimits := g.view.Load(), g.settings.Load(), g.opts.Intake.Limits().LabelLimits()
	if view.Relabels() { // The Writer checks the result, which may have fewer and shorter labels.
		labelLimits = ingest.LabelLimits{Labels: 2 * labelLimits.Labels}
	}
	if err := check.Key(key, labelLimits); err != nil {
		return err
	}
	p.Body = check.Body{
		Data: data, Protobuf: isProtobuf(r), Group: key, Names: settings.names(),
		Limits: check.Limits{
			MaxSeries: settings.MaxSeries, MaxLabels: labelLimits.Labels, MaxBuckets: g.opts.Intake.Limits().HistogramBuckets(),
			Relabeled: view.Relabels(), Take: q.Take,
		},
	}
	return p.Scan(g.groupOpts.Hasher, view)
}

// isProtobuf reports whether the body is made of delimited messages. All else is text, whatever its type: curl sends forms.
func isProtobuf(r *http.Request) bool {
	given := r.Header.Get("Content-Type")
	if !strings.HasPrefix(given, "application/vnd.google.protobuf") {
		return false
	}
	media, params, err := mime.ParseMediaType(given)
	return err == nil && media == "application/vnd.google.protobuf" && params["encoding"] == "delimited" &&
		params["proto"] == "io.prometheus.client.MetricFamily"
}

// maxImportedSeconds is far in the future, and still fits an int64 as milliseconds.
const maxImportedSeconds = 1e15

// parseImportedTimes reads the URL parameters push_time_seconds and push_failure_time_seconds. It returns nil if the first
// is missing. Times in the future, from a clock that is ahead, become now.
func parseImportedTimes(u *url.URL, now int64) (*group.ImportedTimes, error) {
	if u.RawQuery == "" {
		return nil, nil
	}
	query := u.Query()
	if !query.Has(check.PushTime) {
		return nil, nil
	}
	millis := func(name string) (int64, error) {
		if !query.Has(name) {
			return 0, nil
		}
		v, err := strconv.ParseFloat(query.Get(name), 64)
		if err != nil || math.IsNaN(v) || v < 0 || v > maxImportedSeconds {
			return 0, fmt.Errorf("the parameter %s is not a Unix time in seconds: %.40q", name, query.Get(name))
		}
		return min(now, int64(math.Round(v*1000))), nil
	}
	pushed, err := millis(check.PushTime)
	if err != nil {
		return nil, err
	}
	failed, err := millis(check.FailureTime)
	if err != nil {
		return nil, err
	}
	return &group.ImportedTimes{Pushed: pushed, Failed: failed}, nil
}
