// Package remote carries requests between regions over HTTP. Queries over several regions (querier/regions) and
// replication to a standby (ingest/standby) both use it; each has its own messages.
//
// A request is the body of a POST. Any node of the other region can serve it, and streams the response. While the node
// has nothing to send, it sends keep-alives, so the client can tell a slow response from a dead connection without a
// limit on the duration of the whole request.
//
//	client    NewClient         builds the HTTP client from the configuration
//	          Try, Failover     choose among the URLs of a region
//	          Endpoint.Post     sends a request to one node, and explains an error status
//	          Watchdog          cancels a request when the other side has been silent for too long
//	server    SetStreamHeaders  keeps proxies from buffering the response
//	          KeepAlive         runs the timer for keep-alives
//
// A URL may contain a password. Errors that name a URL show it without its credentials.
package remote
