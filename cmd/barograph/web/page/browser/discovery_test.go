package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// The Targets page explains why a job has no targets.
func TestFailingDiscovery(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	n := newNode(t, fmt.Sprintf("scrape_configs: [{job_name: pods, http_sd_configs: [{url: %q}]}]", server.URL))

	w := newTab(t, desk)
	w.open(n.url + "/targets")
	w.until(`/the job "pods" fails.*404 Not Found/.test(document.querySelector('main').innerText)`)
	w.shows("No targets have been discovered.")
	w.looks("targets-discovery-fails")
}
