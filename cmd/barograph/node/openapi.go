package node

import (
	_ "embed"
	"net/http"
	"strconv"
	"strings"

	"github.com/prometheus/common/version"
)

// openAPI is the description of the API. A test compares it with the routes and their answers.
//
//go:embed openapi.yaml
var openAPI string

// serveOpenAPI returns the description of the API in the requested version of OpenAPI. The text has the same meaning in
// both versions.
func (n *Node) serveOpenAPI(w http.ResponseWriter, r *http.Request) {
	text := strings.Replace(openAPI, "version: VERSION", "version: "+strconv.Quote(version.Version), 1)
	text = strings.Replace(text, "url: URL", "url: "+strconv.Quote(strings.TrimSuffix(n.external.String(), "/")), 1)
	if v := r.URL.Query().Get("openapi_version"); v == "3.2" || v == "3.2.0" {
		text = strings.Replace(text, "openapi: 3.1.0", "openapi: 3.2.0", 1)
	}
	w.Header().Set("Content-Type", "application/yaml; charset=utf-8")
	_, _ = w.Write([]byte(text)) // An error means that the client has closed the connection.
}
