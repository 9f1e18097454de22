// Package audit logs each change with its user, address and outcome.
//
//	request ─> Log.Handler ─> access control ─> handler
//	               │              └─ Identify names the user
//	               └─ one record after the response: action, user, address, subject, outcome
//
// Handlers need not know of it. The outcome is taken from the response, and the subject from the URL and from the part of the
// body that the handler has read. So the body of a refused request is never read. Credentials are never logged, and all text
// from a client is truncated.
//
// Records go to the node's log, whatever its level. Two kinds of requests do not get a record each:
//
//   - Unsuccessful requests are limited for each user and status, and the rest are counted in a summary. Server errors of
//     authenticated users are exempt, since the change may have taken effect.
//   - An import of chunks takes thousands of requests. Its start is logged, and later its totals.
//
// All methods may be called concurrently.
package audit
