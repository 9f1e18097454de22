package push

import (
	"errors"
	"mime"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/scope"
)

// ServeHTTP takes PUT, POST and DELETE of /metrics/job/JOB/NAME/VALUE...
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	now := g.now()
	q := g.opts.Intake.BeginPriority("push", w, r)
	defer q.End()
	key, err := g.groupOf(r.URL.Path, scope.Of(r.Context()))
	if errors.Is(err, groups.ErrPath) {
		q.Text(http.StatusNotFound, errors.Unwrap(err).Error())
		return
	}
	if err != nil {
		q.Fail(err)
		return
	}
	if r.Method == http.MethodDelete {
		if err := g.delete(r.Context(), key, now); err != nil {
			q.Fail(err)
			return
		}
		q.Done(http.StatusAccepted)
		return
	}
	saved, err := parseSavedTimes(r.URL, now)
	if err != nil {
		q.Fail(&ingest.Error{Reason: ingest.BadPushPath, Err: err})
		return
	}
	data, err := q.Body(encoding(r))
	if err != nil {
		q.Fail(err)
		return
	}
	res, err := g.receive(r.Context(), q, key, body{data: data, protobuf: isProtobuf(r), replaces: r.Method == http.MethodPut, free: q.Free}, now, saved)
	if errors.Is(err, errPushedSince) {
		q.Text(http.StatusConflict, err.Error())
		return
	}
	if err != nil {
		q.Fail(err)
		return
	}
	q.ReportDropped(res.Dropped)
	if status := res.Rejections.Status(); status != 0 {
		q.Text(status, res.Rejections.String())
		return
	}
	q.Done(http.StatusOK)
}

// encoding is how the body is compressed. A Pushgateway takes one of a name that it does not know as it is.
func encoding(r *http.Request) intake.Encoding {
	switch name := intake.Encoding(strings.ToLower(strings.TrimSpace(r.Header.Get("Content-Encoding")))); name {
	case intake.Gzip, intake.Snappy, intake.Zstd:
		return name
	}
	return intake.Identity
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
