package secretfile

import (
	"net/http"
	"strings"
)

// HasLeftHost reports whether a request follows redirects of which any has led to another host. It must then have no credentials and
// no configured headers, even if it has returned, since that host has chosen its URL.
func HasLeftHost(req *http.Request) bool {
	for ; req.Response != nil; req = req.Response.Request {
		if !strings.EqualFold(req.URL.Hostname(), req.Response.Request.URL.Hostname()) {
			return true
		}
	}
	return false
}
