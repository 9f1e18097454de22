// Package apiclient is the HTTP client with which the commands call a Barograph node, or a server that they read from.
//
// A Client builds requests from the server's URL, limits their time and the size of their responses, and decodes the envelope of the
// API. It sends credentials only to that server, and not to one that it is redirected to. The body of a response with the status 401
// or 403 is replaced by one line with the reason and the remedy, so that every command reports a denial in the same way.
//
// Commands send their requests through a Caller, for which they name a coverage.Policy and a budget of retries. Package httpretry
// classifies the failures. Only reads, and writes that are marked as idempotent, are retried.
//
// The package reads neither flags nor the environment: the command chooses the credentials. Clients and Callers are safe for
// concurrent use.
package apiclient
