// Package webconfig keeps the last valid contents of --web.config.file in force, and terminates TLS with them.
//
//	the file, and the certificate, ──> contents ──┬──> tls.Config ──────────────> Store.Listener: each new connection
//	key and CAs that it names                     └──> private copy without TLS ──> exporter-toolkit: users, headers, rate limit
//
// exporter-toolkit reads its file for each request and each handshake, so any mistake in that file would take effect at once. A Store
// therefore gives it a validated copy, and builds the TLS configuration with the toolkit's own function.
//
// The files are compared with their last contents before each handshake, and once a second. A change of the main file is also noticed
// before the next request. New contents are refused as a whole if they are invalid, or if they lose all users or the verification of
// clients: a file that is being rewritten, or was cut short by a full disk, is valid YAML too.
//
// Client certificates are verified again while their connections are open. A client that has lost its access is disconnected, and
// never gets 401 or 403, for which senders drop their samples. For the same reason, plain HTTP on a TLS port gets 503.
//
// All methods of a Store may be called concurrently.
package webconfig
