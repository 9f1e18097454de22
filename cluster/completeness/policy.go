package completeness

// Decision is a question whose answer depends on what replicas lack.
type Decision uint8

const (
	// Query asks which replicas to read.
	Query Decision = iota
	// Drop asks whether the replicas of a shard that this node has given up can do without its copy.
	Drop
	// StopNext asks whether this node lacks so little that an operator may stop another one.
	StopNext
	// Serve asks whether this node has caught up as far as it can while another one is down.
	Serve
	// Settle asks whether the cluster is sound, so that the placement may rely on fewer replicas again.
	Settle
	// FinishMove asks what a new replica must still receive, or copy again.
	FinishMove
	// Vouch asks whether a replica can't show repair that it has all samples of some time.
	Vouch
	// Repair asks which nodes have to say which samples they have discarded for this one.
	Repair
	// Snapshot asks whether a snapshot of this node is behind the other replicas.
	Snapshot
	// Shrink asks whether a replica lacks so little that a superfluous one of its shard may be given up.
	Shrink

	decisionCount
)

// cell has no usable zero value, so that a test finds a missing one.
type cell uint8

const (
	yes cell = iota + 1
	no
)

// table says which causes count for each decision. These are the reasons for the others:
//
//   - Only queries need Unpublished, since a client must read its own writes. Gossip brings the same gaps within a second.
//   - Undeleted is no lack, and package deletions keeps moves and repair away from such a replica.
//   - No replica ever gets back what is Expired or Lost, so a probe, a move or a repair would wait for ever. A drop does not wait for
//     Expired either: those samples are past the retention of the nodes that hold the shard, and no query would read this copy.
//   - Unconfirmed lasts as long as a node is down, which must hold up neither a rolling restart nor the move that replaces the node.
//   - The probes ask the detector of losses itself, which also knows when it has to give up on Unverified.
var table = [decisionCount][causeCount]cell{
	// Hinted, HintedByDownNode, Discarded, Suspected, Unrepaired, Unpublished, Unverified, Unconfirmed, Undeleted, Expired, Lost.
	Query:      {yes, yes, yes, yes, yes, yes, yes, yes, yes, yes, yes},
	Drop:       {yes, yes, yes, yes, yes, no, no, yes, no, no, yes},
	StopNext:   {yes, yes, yes, yes, yes, no, no, no, no, no, no},
	Serve:      {yes, no, no, no, no, no, no, no, no, no, no},
	Settle:     {yes, yes, yes, yes, yes, no, no, no, no, no, no},
	FinishMove: {yes, no, yes, no, no, no, no, no, no, no, no},
	Vouch:      {yes, yes, yes, no, yes, no, no, no, no, no, no},
	Repair:     {no, no, yes, no, no, no, no, no, no, no, no},
	Snapshot:   {yes, yes, yes, yes, yes, no, yes, yes, no, no, no},
	Shrink:     {yes, yes, yes, yes, yes, no, no, yes, no, no, no},
}

// Counts reports whether gaps of a cause affect the decision.
func (d Decision) Counts(c Cause) bool { return table[d][c] == yes }
