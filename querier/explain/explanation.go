package explain

import "time"

// Explanation of one query.
type Explanation struct {
	Query string `json:"query"`
	// Node received the query.
	Node  string `json:"node"`
	Start Time   `json:"start"`
	End   Time   `json:"end"`
	// Step is 0 for an instant query.
	Step Seconds `json:"step"`
	// Took is the whole time, Waited the time in the queue.
	Took   Seconds `json:"took"`
	Waited Seconds `json:"waited"`
	// NoPushDown says that the client asked for series in place of partial results.
	NoPushDown bool `json:"noPushDown,omitempty"`
	// Narrowed has the selectors that got matchers from the other side of a join. Tree and Reads show them with those.
	Narrowed []Narrowing `json:"narrowed,omitempty"`
	// Slices are set if a range query ran in slices of time. Tree and Reads are then those of the slice with the most series.
	Slices []Slice `json:"slices,omitempty"`
	// Tree is the expression with what evaluated each part.
	Tree *Expr `json:"tree"`
	// Reads are numbered from 1 in the order of their selectors: first those of columns and nodes, then the engine's.
	Reads []*Read `json:"reads"`
	// MoreReads and MoreAsks are how many are not listed. Nodes counts them as well.
	MoreReads int `json:"moreReads,omitempty"`
	MoreAsks  int `json:"moreAsks,omitempty"`
	// Nodes has the sums for each node, beginning with the one that received the query.
	Nodes []*Node `json:"nodes"`
}

// By is what evaluates an expression.
type By string

// What evaluates expressions.
const (
	Engine  By = "engine"  // Prometheus' engine
	Columns By = "columns" // package eval, over all series
	Nodes   By = "nodes"   // package eval, the part of each node there
)

// Expr is an expression and what evaluated it. Inner expressions are listed only if they were evaluated separately.
type Expr struct {
	place int // of a selector: its number in the query, from 1

	Text string `json:"expr"`
	By   By     `json:"by"`
	// Operators are the stages through which each series passes in columns or on nodes, such as select, rate and sum.
	Operators []string `json:"operators,omitempty"`
	// Left says that columns could not evaluate the series, and that the engine did.
	Left bool `json:"left,omitempty"`
	// Took is the time of columns and nodes, reading included.
	Took Seconds `json:"took,omitempty"`
	// Reads are the numbers of its reads.
	Reads []int   `json:"reads,omitempty"`
	Inner []*Expr `json:"inner,omitempty"`
}

// What is read.
const (
	Series   = "series"
	Partials = "partial results"
)

// Read is a plan of package plan that was run.
type Read struct {
	trace    *Trace
	selector *Expr // nil if the query does not have it

	Number   int    `json:"number"`
	What     string `json:"what"`
	Selector string `json:"selector"`
	Start    Time   `json:"start"`
	End      Time   `json:"end"`
	Epoch    uint64 `json:"epoch"`
	// Unused says that partial results could not be merged exactly, and Error why the read failed.
	Unused  bool      `json:"unused,omitempty"`
	Error   string    `json:"error,omitempty"`
	Parts   []*Part   `json:"parts"`
	Missing []Missing `json:"missing,omitempty"`
}

// Part is what one node was planned to read.
type Part struct {
	Node   string `json:"node"`
	Shards string `json:"shards"`
	Start  Time   `json:"start"`
	End    Time   `json:"end"`
	// Merged says that other nodes read the same shards and times, since each may lack samples.
	Merged bool `json:"merged,omitempty"`
	// Sources are set if the node merges the series of several replicas, and returns a partial result for them.
	Sources []Source `json:"sources,omitempty"`
	Asks    []*Ask   `json:"asks"`
}

// Source is what the node of a part reads from one replica.
type Source struct {
	Node   string `json:"node"`
	Shards string `json:"shards"`
	Start  Time   `json:"start"`
	End    Time   `json:"end"`
}

// Missing is shards and times that the answer lacks.
type Missing struct {
	Shards string `json:"shards"`
	Start  Time   `json:"start"`
	End    Time   `json:"end"`
	Why    string `json:"why"`
}

// Kind is why a request was sent to a node.
type Kind string

// The kinds of requests.
const (
	Planned Kind = "planned" // by the plan
	Hedge   Kind = "hedge"   // beside a node that was slow
	Instead Kind = "instead" // in place of a node that failed
)

// The results of requests.
const (
	Answered  = "answered"
	Failed    = "failed"
	Discarded = "discarded" // another node was faster, or the query no longer needed the answer
)

// Ask is a request to a node for a part, or for some of its shards or times.
type Ask struct {
	attempt *Attempt
	node    *Node
	begun   time.Time
	local   bool // The node asks itself.

	Node   string  `json:"node"`
	Shards string  `json:"shards"`
	Start  Time    `json:"start"`
	End    Time    `json:"end"`
	Kind   Kind    `json:"kind"`
	Result string  `json:"result"`
	Error  string  `json:"error,omitempty"`
	First  Seconds `json:"first"` // until the answer began
	Took   Seconds `json:"took"`  // until its end, including waits for the query
	Work
}

// Work is what nodes did, by their own report. Without the end of an answer there is no report.
type Work struct {
	Series  int64 `json:"series"`
	Samples int64 `json:"samples"`
	// Read is the size of the chunks, Sent the bytes that came over the network.
	Read int64 `json:"bytesRead"`
	Sent int64 `json:"bytesSent"`
	// Waited is the time in the node's queue, Worked the time of all its workers together.
	Waited Seconds `json:"waited"`
	Worked Seconds `json:"worked"`
}

// Node has the sums of the requests to one node.
type Node struct {
	Name    string `json:"node"`
	ID      string `json:"id"`
	Zone    string `json:"zone,omitempty"`
	Asked   int    `json:"asked"`
	Hedges  int    `json:"hedges"`
	Instead int    `json:"instead"`
	Failed  int    `json:"failed"`
	// Took is the sum over all requests, many of which run at the same time.
	Took Seconds `json:"took"`
	Work
}

func (n *Node) addRequests(o *Node) {
	n.Asked += o.Asked
	n.Hedges += o.Hedges
	n.Instead += o.Instead
	n.Failed += o.Failed
	n.Took += o.Took
	n.add(o.Work)
}

func (w *Work) add(o Work) {
	w.Series += o.Series
	w.Samples += o.Samples
	w.Read += o.Read
	w.Sent += o.Sent
	w.Waited += o.Waited
	w.Worked += o.Worked
}
