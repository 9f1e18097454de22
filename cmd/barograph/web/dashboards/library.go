package dashboards

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/docs/grafana"
	"github.com/barograph-db/barograph/storage/base/envelope"
)

// Library serves the shipped dashboards and those of a folder.
type Library struct {
	// ScrapeInterval returns the global scrape interval, from which the web UI derives $__rate_interval. It is
	// optional, and must be set before the first request.
	ScrapeInterval func() time.Duration

	// Reserve takes the memory of a response until release is called. It is optional, and must be set before the first request.
	Reserve func(ctx context.Context, bytes int64) (release func(), err error)

	folder  func() string
	shipped func() map[string]shippedFile // By UID.
	// building has an element while a response is built, since parsing a file takes a multiple of its size. It guards the fields below.
	building chan struct{}
	last     *scan
	readers  map[string]reader // By UID.
	// large is the response for the last large file that was requested. All its readers share it.
	large struct {
		of   fs.FileInfo
		body []byte
	}
}

type shippedFile struct {
	summary summary
	body    json.RawMessage
}

// New returns a Library. It calls folder for every request; an empty result means that there is no folder.
func New(folder func() string) *Library {
	return &Library{folder: folder, shipped: sync.OnceValue(readShipped), building: make(chan struct{}, 1), last: &scan{}}
}

// readShipped panics if an embedded file is invalid, which the tests rule out.
func readShipped() map[string]shippedFile {
	names, err := fs.Glob(grafana.Dashboards, "*.json")
	if err != nil {
		panic(err)
	}
	all := map[string]shippedFile{}
	for _, name := range names {
		text, err := grafana.Dashboards.ReadFile(name)
		if err != nil {
			panic(err)
		}
		s, body, err := parse(name, text)
		if err != nil {
			panic(fmt.Errorf("%s: %w", name, err))
		}
		s.Source = sourceShipped
		all[s.UID] = shippedFile{s, body}
	}
	return all
}

// List serves GET /api/v1/dashboards: the dashboards sorted by title, and the files that cannot be used.
func (l *Library) List(w http.ResponseWriter, r *http.Request) { l.serve(w, r, l.list) }

// summaries returns the dashboards, sorted by title.
func (l *Library) summaries(s *scan) []summary {
	all := slices.Collect(maps.Values(s.byUID))
	for uid, f := range l.shipped() {
		if _, replaced := s.byUID[uid]; !replaced {
			all = append(all, f.summary)
		}
	}
	slices.SortFunc(all, func(a, b summary) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Title), strings.ToLower(b.Title)), cmp.Compare(a.UID, b.UID))
	})
	return all
}

func (l *Library) list(s *scan) ([]byte, error) {
	data := map[string]any{"dashboards": l.summaries(s), "errors": s.problems}
	if l.ScrapeInterval != nil {
		data["scrapeIntervalSeconds"] = l.ScrapeInterval().Seconds()
	}
	return success(data), nil
}

// Get serves GET /api/v1/dashboards/{uid}: the dashboard's JSON model, without any wrapper that its file has.
func (l *Library) Get(w http.ResponseWriter, r *http.Request) {
	l.serve(w, r, func(s *scan) ([]byte, error) { return l.get(s, r.PathValue("uid")) })
}

// largeBytes is the size from which it is worth keeping a response.
const largeBytes = 1 << 20

func (l *Library) get(s *scan, uid string) ([]byte, error) {
	if found, ok := s.byUID[uid]; ok {
		info := s.files[found.File].info // A scan keeps it for as long as the file is unchanged.
		if info == l.large.of {
			return l.large.body, nil
		}
		_, model, err := s.read(found.File)
		if err != nil { // The file has changed since the scan.
			return nil, fmt.Errorf("read %s: %s", found.File, newProblem(found.File, err).Error)
		}
		body := success(model)
		if len(body) >= largeBytes {
			l.large.of, l.large.body = info, body
		}
		return body, nil
	}
	if f, ok := l.shipped()[uid]; ok {
		return success(f.body), nil
	}
	return nil, fmt.Errorf("there is no dashboard with the UID %.200q", uid)
}

// sendTimeout is how long a client may take to receive a response, which holds memory until then.
const sendTimeout = 2 * time.Minute

// serve responds with what find returns for the current folder, or with its error as "not found".
func (l *Library) serve(w http.ResponseWriter, r *http.Request, find func(*scan) ([]byte, error)) {
	select {
	case l.building <- struct{}{}:
	case <-r.Context().Done():
		return
	}
	status, body, release := l.build(r.Context(), find)
	defer release()
	w.Header().Set("Content-Type", "application/json")
	if status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout)) // Not all writers support deadlines.
	w.WriteHeader(status)
	_, _ = w.Write(body) // The client may be gone.
}

// build returns a response, whose memory is reserved until release is called. It lets the next request build its own.
func (l *Library) build(ctx context.Context, find func(*scan) ([]byte, error)) (status int, body []byte, release func()) {
	defer func() { <-l.building }()
	l.last = scanFolder(l.folder(), l.last.files)
	body, err := find(l.last)
	if err != nil {
		return http.StatusNotFound, failure("not_found", err), func() {}
	}
	release = func() {}
	if l.Reserve != nil {
		if release, err = l.Reserve(ctx, int64(cap(body))); err != nil {
			return http.StatusTooManyRequests, failure("unavailable", err), func() {}
		}
	}
	return http.StatusOK, body, release
}

func success(data any) []byte { return encode(envelope.Success(data)) }

func failure(errorType string, err error) []byte {
	return encode(envelope.Failure(errorType, err.Error()))
}

func encode(r envelope.Response) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)           // That could make a dashboard six times as large.
	_ = enc.Encode(envelope.Sorted(r)) // It has only texts, numbers and JSON that was parsed before.
	return b.Bytes()
}
