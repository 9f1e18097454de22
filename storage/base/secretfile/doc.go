// Package secretfile builds HTTP clients whose files of passwords and tokens may have any encoding.
//
// Prometheus' client library reads such files itself, and sends a byte-order mark or UTF-16 as part of the secret. The
// server then answers 401, although the file looks right in an editor. Clients from this package read the files as
// package textfile does, and still for each request, so that secrets can be rotated.
//
// They also keep configured headers from another host that a redirect leads to. Inline and ConfineHeaders do what they can for the
// clients that libraries build themselves. Secrets lists what the errors of a client must not show.
package secretfile
