package secretfile

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/prometheus/common/config"
)

func hasFiles(h *config.Headers) bool {
	if h == nil {
		return false
	}
	for _, header := range h.Headers {
		if len(header.Files) > 0 {
			return true
		}
	}
	return false
}

// readHeaders returns a copy of http_headers with the contents of its files, and the paths of the files that read has
// converted.
func readHeaders(h *config.Headers) (_ *config.Headers, paths []string, _ error) {
	all := make(map[string]config.Header, len(h.Headers))
	for name, header := range h.Headers {
		secrets := slices.Clip(header.Secrets)
		for _, path := range header.Files {
			secret, converted, err := read(path)
			if err != nil {
				return nil, nil, fmt.Errorf("read header %s: %w", name, err)
			}
			if converted {
				paths = append(paths, path)
			}
			secrets = append(secrets, config.Secret(secret))
		}
		all[name] = config.Header{Values: header.Values, Secrets: secrets}
	}
	return &config.Headers{Headers: all}, paths, nil
}

// headerTransport adds http_headers to requests. The library has no secret references for them, and lets them follow any redirect.
type headerTransport struct {
	headers *config.Headers
	next    http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *headerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	switch {
	case HasLeftHost(req):
		req = req.Clone(req.Context())
		req.Header.Del("Referer") // It has the query of the previous URL.
		return t.next.RoundTrip(req)
	case t.headers == nil:
		return t.next.RoundTrip(req)
	}

	headers, _, err := readHeaders(t.headers)
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	return config.NewHeadersRoundTripper(headers, t.next).RoundTrip(req)
}

// CloseIdleConnections is called by http.Client.
func (t *headerTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}
