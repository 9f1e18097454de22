// Package form parses the parameters of HTTP requests without writing to disk.
//
// FormValue and its relatives in net/http store the large parts of a multipart body in temporary files, and leave them there
// if the request is a copy, as under a prefix. The linter therefore forbids them. A handler that takes no body uses
// http.Request.URL, and all others use Parse.
//
// The package has no dependencies and lives under storage so that every other package may import it.
package form
