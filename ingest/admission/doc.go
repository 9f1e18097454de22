// Package admission decides when a node starts on a client's write. Under overload, senders wait here instead of failing
// further down, after most of the work has been done.
//
//	remote write, OTLP, text imports ──► Gate ──► Writer ──► forwarder, router ──► store
//	                                      │ ▲                                        │
//	                    current ◄─ wait ──┤ └──────────── delay ◄────────────────────┘
//	                    backlog ◄─────────┘
//
// Scrapes, rule results, forwarded writes and replication do not pass the Gate. Pushes do only if they must be parsed in full
// (EnterPush). They count as current, have a lane of their own for each user, and wait for up to ten seconds.
//
// # The delay
//
// The Gate is steered by the node's own delay: how long a write waits for the store or, if that is longer, for a
// core. Neither includes the disk's sync or any other node. Hashing spreads the load evenly, so this is a
// fair sample of the cluster, and a sick node throttles only its own clients. Write latency would be the wrong signal: every
// request touches every replica set, so one slow disk would throttle all nodes.
//
// The delay also says how much longer than usual a healthy peer may take (Allowance). Without that, an overloaded cluster
// would treat all its nodes as broken, and add hedged writes and hints to its load.
//
// # The window
//
// Writes are admitted while fewer samples than the window are in flight, so a request of any size gets its turn. The window
// shrinks while the delay is high, and grows while writes wait and the delay is low. It returns to its initial size while
// nobody waits, so that it is not wide open when a backlog arrives after an outage. Requests leave the queue at an
// even pace of about one window in the time that a write takes.
//
// # The queues
//
// A request with a sample of the last minute is current, and any other is backlog. Current requests go first, but the backlog
// gets a fifth of the admitted samples. Within each class, users get equal numbers of samples, and each user's requests stay
// in order.
//
// # Refusals
//
// A request is refused with ingest.Overloaded after three seconds, or earlier if its decoding was slow or its context has a
// deadline (maxWait). The answer has to arrive before the sender's timeout, on which some senders drop their samples. Waiting requests hold memory. When
// that is scarce, each new one displaces the newest request of the user who has the most waiting in the larger class.
//
// A refused request has been decoded, which costs about a fifth as much as storing it. DelayRefusals therefore limits how often
// a sender can be refused, whether or not it obeys Retry-After.
//
// All methods are safe for concurrent use.
package admission
