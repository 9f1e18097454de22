package server

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// TrustOrigins lets the pages of some origins use the paths under a prefix, directly (CORS) or through a proxy that passes their
// Origin on. Their requests still need credentials like any other.
func TrustOrigins(origins []string, prefix string, next http.Handler) http.Handler {
	if len(origins) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		origin, h := r.Header.Get("Origin"), w.Header()
		if !slices.Contains(origins, origin) || !strings.HasPrefix(path.Clean(r.URL.EscapedPath()), prefix) {
			next.ServeHTTP(w, r)
			return
		}

		h.Add("Vary", "Origin")
		h.Set("Access-Control-Allow-Origin", origin)
		h.Set("Access-Control-Allow-Credentials", "true")
		if r.Method == http.MethodOptions {
			h.Set("Access-Control-Allow-Methods", "GET, POST, DELETE")
			h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, X-Scope-OrgID")
			w.WriteHeader(http.StatusNoContent)
			return
		}

		// Without these headers, the protection against other sites takes the request for that of a program.
		r = r.Clone(r.Context())
		r.Header.Del("Origin")
		r.Header.Del("Sec-Fetch-Site")
		next.ServeHTTP(w, r)
	})
}

// TrustExternalURL treats the pages at the origin of a URL as the node's own. Over plain HTTP, browsers do not send Sec-Fetch-Site,
// and the protection against other sites compares Origin with Host instead, which a proxy may have replaced. The URL may be empty.
func TrustExternalURL(external string, next http.Handler) http.Handler {
	u, err := url.Parse(external)
	if err != nil || u.Host == "" {
		return next
	}
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	origin := u.Scheme + "://" + strings.ToLower(strings.TrimSuffix(u.Host, defaultPort))

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Origin") == origin && r.Header.Get("Sec-Fetch-Site") == "" {
			r = r.Clone(r.Context())
			r.Header.Set("Sec-Fetch-Site", "same-origin")
		}
		next.ServeHTTP(w, r)
	})
}
