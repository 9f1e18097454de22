package server

import "net/http"

// secure adds headers that keep browsers from using this server against its user, unless the web configuration file has set the same
// header to something else. It refuses requests whose headers are too large.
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
		if headerBytes(r.Header) > maxHeaderBytes {
			http.Error(w, http.StatusText(http.StatusRequestHeaderFieldsTooLarge), http.StatusRequestHeaderFieldsTooLarge)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// headerBytes is how many bytes the fields took, as lines.
func headerBytes(h http.Header) (n int) {
	for name, values := range h {
		for _, v := range values {
			n += len(name) + len(v) + len(": \r\n")
		}
	}
	return n
}
