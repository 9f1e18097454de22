// Package trust loads the secrets with which the nodes of a cluster recognize each other: either a cluster key, or certificates
// for connections and keys for gossip.
//
//	cluster key file ─────┐            ┌── ServerTLS, ClientTLS: each new connection of package rpc
//	cert, key, ca files ──┼─> material ┤
//	gossip key file ──────┘            └── GossipKeys: package gossip
//
// Open and Reload read the files. The certificate, its key and the authority are checked together, and replaced all or
// none. The gossip keys are independent of them.
//
// # Cluster keys
//
// From each key in the file, HKDF derives a gossip key and an Ed25519 key. A node presents the first Ed25519 key in TLS, and
// accepts a peer that proves to have any of them. So there is no authority, nothing expires, and clocks don't matter. The file is
// written and rotated like that of gossip keys. When a key is removed, Trusted tells package rpc to close the connections that
// were made with it.
//
// # Certificates
//
// New certificates apply to new connections, and existing ones remain.
//
// Both sides of a connection need a certificate that is valid now and signed by the authority. If it lists extended key
// usages, those must include its side (client or server). Addresses in certificates are ignored, since nodes may change
// theirs. With a server name, the certificates of both sides must also be issued for that name, so that an authority
// that signs other certificates too can be used. The nodes of a cluster trust each other: in the handshake of package
// rpc, each tells which node it is.
//
// A certificate is due for renewal two weeks before its end, or in the last fifth of its lifetime if that is shorter. The same
// holds for every issuer in its longest-lived Chain. The certificates of the HTTP ports and of a node's clients follow this rule too.
//
// # Gossip keys
//
// The file has one key per line: 16, 24 or 32 bytes in base64. Empty lines, and lines that begin with #, are ignored.
// The first key encrypts, and all decrypt. A key is replaced in three steps, each on all nodes before the next one: add
// the new key, put it first, remove the old key.
//
// All methods may be called concurrently.
package trust
