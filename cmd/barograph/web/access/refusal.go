package access

import (
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/storage/base/envelope"
)

// reason is why a request is refused.
type reason uint8

const (
	noCredentials reason = iota
	wrongCredentials
	missingRole
	notScoped
	noTenant
	wrongTenant
	unlisted
	busy
	providerUnavailable
	noCertificate
	notLocal
	usersMissing
)

// reasons has the label of each reason in the metrics, and its HTTP status.
var reasons = [...]struct {
	label  string
	status int
}{
	noCredentials:       {"no_credentials", http.StatusUnauthorized},
	wrongCredentials:    {"wrong_credentials", http.StatusUnauthorized},
	missingRole:         {"missing_role", http.StatusForbidden},
	notScoped:           {"scoped_user", http.StatusForbidden},
	noTenant:            {"no_tenant", http.StatusBadRequest},
	wrongTenant:         {"wrong_tenant", http.StatusForbidden},
	unlisted:            {"unlisted_route", http.StatusForbidden},
	busy:                {"busy", http.StatusServiceUnavailable}, // Prometheus does not retry a 429 by default.
	providerUnavailable: {"provider_unavailable", http.StatusServiceUnavailable},
	noCertificate:       {"no_certificate", http.StatusServiceUnavailable},
	notLocal:            {"not_local", http.StatusServiceUnavailable}, // After 401 or 403, senders would drop their samples.
	usersMissing:        {"users_missing", http.StatusServiceUnavailable},
}

// errorKinds has the errorType of the JSON API and the gRPC code of OTLP for each status.
var errorKinds = map[int]struct {
	errorType string
	code      uint64
}{
	http.StatusBadRequest:            {"bad_data", 3},
	http.StatusUnauthorized:          {"unauthorized", 16},
	http.StatusForbidden:             {"forbidden", 7},
	http.StatusRequestTimeout:        {"timeout", 4},
	http.StatusRequestEntityTooLarge: {"bad_data", 8},
	http.StatusTooManyRequests:       {"unavailable", 14},
	http.StatusServiceUnavailable:    {"unavailable", 14},
}

// refusal is the response to a request that may not be served. Its text never contains credentials.
type refusal struct {
	reason reason
	text   string
}

func refuse(why reason, text string) *refusal { return &refusal{why, text} }

// deny refuses something to a user. The anonymous user is asked for credentials instead.
func (a *account) deny(why reason, predicate string) *refusal {
	if a.name == Anonymous {
		return refuse(noCredentials, "authentication is required: the anonymous user "+predicate)
	}
	return refuse(why, fmt.Sprintf("user %q %s", a.name, predicate))
}

// write responds in the format of the route's own errors.
func (f *refusal) write(w http.ResponseWriter, r *http.Request, format format) {
	writeError(w, r, format, f.challenge(w.Header()), f.text)
}

// challenge adds the headers that ask for credentials, and returns the status of the response.
func (f *refusal) challenge(header http.Header) int {
	status := reasons[f.reason].status
	switch status {
	case http.StatusUnauthorized:
		header.Add("WWW-Authenticate", `Basic realm="Barograph", charset="UTF-8"`)
		header.Add("WWW-Authenticate", `Bearer realm="Barograph"`)
	case http.StatusForbidden: // As in RFC 6750. Another site tells this from the refusal of a proxy.
		header.Add("WWW-Authenticate", `Bearer realm="Barograph", error="insufficient_scope"`)
	}
	return status
}

// Refuse responds with an error, in the format that the route's handler has for its own.
func (r *Route) Refuse(w http.ResponseWriter, req *http.Request, status int, text string) {
	format := r.format
	if strings.Contains(r.Pattern, " /api/v2/") {
		format = jsonString
	}
	writeError(w, req, format, status, text)
}

func writeError(w http.ResponseWriter, r *http.Request, format format, status int, text string) {
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "5")
	}

	kind := errorKinds[status]
	switch {
	case format == jsonEnvelope:
		envelope.Write(w, status, envelope.Sorted(envelope.Failure(kind.errorType, text)))
	case format == jsonString:
		envelope.Write(w, status, text)
	case format == otlp && strings.HasPrefix(r.Header.Get("Content-Type"), "application/json"):
		envelope.Write(w, status, map[string]any{"code": kind.code, "message": text})
	case format == otlp: // A google.rpc.Status.
		body := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), kind.code)
		body = protowire.AppendString(protowire.AppendTag(body, 2, protowire.BytesType), text)
		w.Header().Set("Content-Type", "application/x-protobuf")
		w.WriteHeader(status)
		_, _ = w.Write(body) // An error means that the client has closed the connection.
	default:
		http.Error(w, text, status)
	}
}
