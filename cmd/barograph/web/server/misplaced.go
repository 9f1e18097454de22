package server

import (
	"net/http"
	"path"
	"slices"
	"strings"
)

// RemoteWritePaths are those at which a node receives remote write: Prometheus', Mimir's and Thanos'.
var RemoteWritePaths = []string{"/api/v1/write", "/api/v1/push", "/api/v1/receive"}

// RefuseMisplacedWrite responds with the paths to which samples can be sent.
func RefuseMisplacedWrite(w http.ResponseWriter) {
	http.Error(w, "Nothing was stored: this path accepts no samples. The URL of remote write must end in /api/v1/write, "+
		"that of OTLP in /api/v1/otlp/v1/metrics, and that of a push in /metrics/job/JOB.", http.StatusNotFound)
}

// CatchMisplacedWrites refuses requests of remote write to any other path, and whatever is posted to the root.
func CatchMisplacedWrites(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isRemoteWrite := r.Header.Get("X-Prometheus-Remote-Write-Version") != "" || r.Header.Get("X-Victoriametrics-Remote-Write-Version") != ""
		isToRoot := r.Method == http.MethodPost && path.Clean(r.URL.Path) == "/"
		if isToRoot || isRemoteWrite && (!slices.Contains(RemoteWritePaths, path.Clean(r.URL.Path)) || strings.HasSuffix(r.URL.Path, "/")) {
			RefuseMisplacedWrite(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}
