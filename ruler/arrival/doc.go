// Package arrival tracks when samples arrive from outside, by remote write or as text, since rules wait for them. Each node
// has a Log. A Report is a snapshot of it. Gather requests the reports of the other nodes, and Merge combines them.
//
//	batch ──► Log.Came: when, and of which times       every write ──► Log.Took: whether samples are taken
//	             │                                                       │
//	             └────────────────────► Report ◄─────────────────────────┘
//
// A node is able to ingest from the start of its process, from the end of a pause of the process, or from the first
// successful write after a period of failures. For some minutes after that the log records the timestamps of all arriving
// samples, so that the leader, which detects an outage only afterwards, can tell which samples belong to it.
//
// Log.Follow tracks a sample of the series that arrive late, for as long as the leader keeps asking about an outage. The report then
// says whether any sender whose backlog began in the outage is still gaining on the present (backlog.go).
package arrival
