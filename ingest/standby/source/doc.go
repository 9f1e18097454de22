// Package source serves the change feed of a region to its standbys, over HTTP. Any node responds for the whole region. It keeps
// nothing for a standby but the state of its sessions, so a standby that does not ask costs nothing.
//
// The sessions of a standby share a feed.Poller for the series that this node has in memory. It passes them in the order in which they lie
// there, and without the labels that the standby knows. All other samples are read in pieces of bounded size.
package source
