// Package detach guards against a member of a cluster that is started without its flags. As a standalone node, it would answer
// without the cluster's samples, and acknowledge writes that no other node gets.
//
//	a peer still has it in the placement   it refuses to start, unless it has --cluster.detach
//	a peer has removed it                  it starts
//	no peer answers                        it starts, and reports a problem
//
// Only the first such start asks. Once the node has run standalone, its peers must repair all of their samples from it when it rejoins.
//
// The file membership has what the missing flags would say, and whether the node has run without them (docs/internals/formats/settings.md).
// A member that has lost the file assumes that it has.
//
// A Guard must not be used concurrently.
package detach
