package problems

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
)

const (
	accessLost       = "access-lost"
	accessDiffers    = "access-differs"
	accessWithoutTLS = "access-without-tls"
	// These four are conditions. Text: the first client; Count: such clients.
	clientsRefused   = "clients-refused"
	writersRefused   = "writers-refused"
	writersUnknown   = "writers-unknown"
	writersForbidden = "writers-forbidden"
	// limitUnusable is a condition. Text: the warning about a limit; Count: such limits.
	limitUnusable = "limit-unusable"
	// scopeRecorded is a condition. Text: a user whose scope is only recorded; Count: such users.
	scopeRecorded = "scope-recorded"
)

func (c *checker) accessConditions() []Condition {
	guard := c.guard.Load()
	if guard == nil {
		return nil
	}
	if guard.LacksUsers() {
		return []Condition{{ID: accessLost}}
	}
	return append(strangerConditions(guard.Strangers()), deniedConditions(guard.DeniedWriters())...)
}

// strangerConditions names the writers that keep retrying or, if there are none, any client.
func strangerConditions(clients []refused.Client) []Condition {
	if writers := retrying(writersRefused, clients); len(writers) > 0 || len(clients) == 0 {
		return writers
	}
	return []Condition{{ID: clientsRefused, Text: clients[0].String(), Count: int64(len(clients))}}
}

// deniedConditions names the writers that keep getting 401, and those that keep getting 403.
func deniedConditions(unknown, forbidden []refused.Client) []Condition {
	return append(retrying(writersUnknown, unknown), retrying(writersForbidden, forbidden)...)
}

// retrying returns a condition for the clients that keep trying to write, if there are any.
func retrying(id string, clients []refused.Client) []Condition {
	clients = slices.DeleteFunc(slices.Clone(clients), func(c refused.Client) bool { return !c.Retries() })
	if len(clients) == 0 {
		return nil
	}
	return []Condition{{ID: id, Text: clients[0].String(), Count: int64(len(clients))}}
}

func describeWritersUnknown(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s keeps answering 401 to writes from %s, whose credentials are missing or wrong.%s Prometheus drops such samples.",
			n.Name, s.Text, others(s.Count, "Other such writers: %d.")),
		Mend: "If that is a sender of yours, give it the token of a user with the role write.",
	}
}

func describeWritersForbidden(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s keeps answering 403 to writes from %s, whose user may not send them.%s Prometheus drops such samples.",
			n.Name, s.Text, others(s.Count, "Other such writers: %d.")),
		Mend: "Give its user the role or the tenant that it needs, or give the sender the token of another user. Its log has the reason.",
	}
}

func describeClientsRefused(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s has no users, so it has refused requests from %s.%s", n.Name, s.Text, others(s.Count, "Other such clients: %d.")),
		Mend: "Nothing is needed if these clients should stay out. " + access.AdmitClients,
	}
}

func describeWritersRefused(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s has no users, so it keeps refusing writes from %s.%s It answers 503, so senders retry until their buffers are full.",
			n.Name, s.Text, others(s.Count, "Other such writers: %d.")),
		Mend: access.AdmitClients + " With Prometheus' command line, --web.enable-remote-write-receiver and --web.enable-otlp-receiver admit just those writers.",
	}
}

func describeAccessLost(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: n.Name + " refuses all clients, because it or its cluster has had users, and its configuration has no barograph.access.",
		Mend: "Restore the section and reload the node (SIGHUP), or " + access.OpenOnPurpose + ".",
	}
}

func describeScopeRecorded(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("The configuration of %s lacks all or part of the scope or tenants of user %q, who keeps the recorded ones.%s", n.Name, s.Text, others(s.Count, "Other such users: %d.")),
		Mend: "Restore the user's entry, or write `scope: all` to let the user see all series. " +
			"If you have removed a label or the selector on purpose, end the file with the line `# end`. Then reload the node.",
	}
}

func describeLimitUnusable(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("In the configuration of %s, %s.%s", n.Name, s.Text, others(s.Count, "Other such limits: %d.")),
		Mend: "Give each limit a whole number, or remove it, and reload the node. `barograph check config` lists them all.",
	}
}

// access adds the ways around the access control of a cluster.
func (l *list) access() {
	var guarded, open []string
	plaintext := false
	for i := range l.Status.Nodes {
		switch n := &l.Status.Nodes[i]; {
		case n.Health != "alive":
		case n.AccessControl:
			guarded, plaintext = append(guarded, n.Name), plaintext || !n.ClusterTLS
		case !slices.ContainsFunc(n.Conditions, func(c Condition) bool { return c.ID == accessLost }):
			open = append(open, n.Name)
		}
	}
	if l.Standalone || len(guarded) == 0 {
		return
	}
	for _, name := range open {
		l.add(Problem{
			ID: accessDiffers, Node: name,
			Text: fmt.Sprintf("%s runs without barograph.access, unlike %s. Anyone who can connect to it can read and write all series of the cluster.", name, guarded[0]),
			Mend: "Give all nodes the same barograph.access, and reload them.",
		})
	}
	if plaintext {
		l.add(Problem{
			ID:   accessWithoutTLS,
			Text: "Access control is on, but connections between nodes do not use TLS. Anyone who can connect to --cluster.rpc-address can read and write all series without credentials.",
			Mend: "Restart the nodes with --cluster.key-file, as described in docs/operations/security.md. " +
				"If a firewall protects these ports, add access-without-tls to barograph.problems.mute.",
		})
	}
}
