package server

import "net/http"

// secure adds headers that keep browsers from using this server against its user, unless the web configuration file has set the same
// header to something else.
func secure(h http.Handler) http.Handler {
	const policy = "default-src 'self'; base-uri 'none'; form-action 'self'; object-src 'none'"
	// Browsers would heed frame-ancestors rather than an X-Frame-Options of the file.
	alone, framed := []string{policy + "; frame-ancestors 'none'"}, []string{policy}
	headers := []struct {
		name  string
		value []string // never written to
	}{
		{"X-Content-Type-Options", []string{"nosniff"}},
		{"X-Frame-Options", []string{"DENY"}},
		{"Referrer-Policy", []string{"no-referrer"}},
	}
	add := func(header http.Header) {
		if _, given := header["Content-Security-Policy"]; !given {
			header["Content-Security-Policy"] = alone
			if _, given := header["X-Frame-Options"]; given {
				header["Content-Security-Policy"] = framed
			}
		}
		for i := range headers {
			if _, given := header[headers[i].name]; !given {
				header[headers[i].name] = headers[i].value
			}
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut { // Browsers never show the answer to a PUT as a page, and most pushes are one.
			add(w.Header())
		}
		h.ServeHTTP(w, r)
	})
}
