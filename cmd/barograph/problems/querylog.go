package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
)

// queryLogFails is the condition of a node that drops lines of its query log. Text: the error.
const queryLogFails = "query-log-fails"

func describeQueryLog(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s cannot write its query log: %s. Queries continue, but are missing from the log.", n.Name, s.Text),
		Mend: "Check the directory, the permissions and the disk of global.query_log_file. The node keeps trying.",
	}
}
