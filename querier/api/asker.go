package api

import (
	"cmp"
	"net"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// maxHeaderExcerpt is how much is kept of a header that names a client.
const maxHeaderExcerpt = 256

// AskerOf describes the client of a request for the queues, the query log and the lists of queries.
func AskerOf(r *http.Request) querier.Asker {
	header := func(name string) string {
		// The copy lets a list keep the value without the rest of a long header.
		return strings.Clone(strings.ToValidUTF8(excerpt.Head(r.Header.Get(name), maxHeaderExcerpt, ""), "\uFFFD"))
	}
	a := querier.Asker{
		Client: r.RemoteAddr, Method: r.Method, Path: r.URL.Path, HeaderBytes: headerBytes(r),
		Person: header("X-Grafana-User"), Dashboard: header("X-Dashboard-Uid"), Panel: header("X-Panel-Id"),
		GrafanaRule: header("X-Rule-Uid"),
	}

	forwarded := header("X-Forwarded-For")
	if forwarded != "" {
		a.Client += " for " + forwarded
	}
	origin, _, _ := strings.Cut(forwarded, ",")
	a.IP = cmp.Or(strings.TrimSpace(origin), r.RemoteAddr)
	if host, _, err := net.SplitHostPort(a.IP); err == nil {
		a.IP = host
	}
	return a
}

// headerBytes returns about how much memory the headers and the URL of a request take.
func headerBytes(r *http.Request) int64 {
	const entryBytes = 64 // in a map
	query := r.URL.RawQuery
	n := 2*len(query) + entryBytes*strings.Count(query, "&") // as it was sent, and decoded
	for name, values := range r.Header {
		for _, v := range values {
			n += entryBytes + len(name) + len(v)
		}
	}
	return int64(n)
}
