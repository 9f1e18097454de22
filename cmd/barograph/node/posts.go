package node

// effect is what a request may do to what the node holds.
type effect uint8

const (
	// changes is what every route does that is not known to read. Browsers may send such a request for a page of another
	// site, with the certificate or password of their user: it is refused.
	changes effect = iota
	// reads is answered wherever it comes from: a proxy passes on the Origin of its own page, and a browser keeps an
	// answer without CORS headers from the page that asked.
	reads
	// stores changes samples or rules, and is refused by a copy.
	stores
)

// posts are all routes with another method than GET and OPTIONS, and what they do.
var posts = map[string]effect{
	"POST /api/v1/query":           reads,
	"POST /api/v1/query_range":     reads,
	"POST /api/v1/query_exemplars": reads,
	"POST /api/v1/format_query":    reads,
	"POST /api/v1/parse_query":     reads,
	"POST /api/v1/series":          reads,
	"POST /api/v1/labels":          reads,
	"POST /api/v1/status/empty":    reads,
	"POST /api/v1/read":            reads,
	"POST /api/v1/region":          reads,
	"POST /api/v1/region/follow":   reads,
	"POST /debug/pprof/symbol":     reads,

	"POST /api/v1/write":             stores,
	"POST /api/v1/push":              stores,
	"POST /api/v1/receive":           stores,
	"POST /api/v1/import/prometheus": stores,
	"POST /api/v1/import/chunks":     stores,
	"POST /api/v1/import/catalog":    stores,
	"POST /api/v1/otlp/v1/metrics":   stores,
	"POST /otlp/v1/metrics":          stores,

	"PUT /metrics":               stores,
	"POST /metrics":              stores,
	"DELETE /metrics":            stores,
	"PUT /metrics/{group...}":    stores,
	"POST /metrics/{group...}":   stores,
	"DELETE /metrics/{group...}": stores,

	"POST /config/v1/rules/{namespace}":           stores,
	"DELETE /config/v1/rules/{namespace}":         stores,
	"DELETE /config/v1/rules/{namespace}/{group}": stores,

	"POST /api/v1/admin/tsdb/delete_series":    stores,
	"PUT /api/v1/admin/tsdb/delete_series":     stores,
	"POST /api/v1/admin/tsdb/clean_tombstones": changes,
	"PUT /api/v1/admin/tsdb/clean_tombstones":  changes,
	"POST /api/v1/admin/tsdb/snapshot":         changes,
	"PUT /api/v1/admin/tsdb/snapshot":          changes,
	"POST /api/v1/admin/storage/flush":         changes,
	"POST /api/v1/admin/storage/seal":          changes,
	"POST /api/v1/admin/storage/downsample":    changes,
	"POST /api/v1/admin/backup":                changes,
	"POST /api/v1/admin/queries/end":           changes,

	"POST /api/v1/cluster/drain":   changes,
	"POST /api/v1/cluster/promote": changes,
	"POST /api/v1/cluster/demote":  changes,
	"POST /api/v1/cluster/remove":  changes,
	"POST /api/v1/cluster/recover": changes,

	"POST /api/v1/cluster/regroup":       changes,
	"POST /api/v1/cluster/regroup/pause": changes,

	"POST /-/reload": changes,
	"PUT /-/reload":  changes,
	"POST /-/quit":   changes,
	"PUT /-/quit":    changes,
}
