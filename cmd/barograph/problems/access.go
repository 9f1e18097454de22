package problems

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
)

var accessLost = &condition[none]{
	id: "access-lost", severity: Critical, position: 20,
	detect: func(s *nodeState) []none { return when(from(s.Guard, Guard.LacksUsers), none{}) },
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " refuses all clients, because it or its cluster has had users, and its configuration has no barograph.access.",
			Mend: "Restore the section and reload the node (SIGHUP), or " + access.OpenOnPurpose + ".",
		}
	},
}

var accessDiffers = &kind{
	id: "access-differs", severity: Critical, wait: soon,
	find: func(l *list) {
		i := slices.IndexFunc(l.alive, func(n *cluster.NodeStatus) bool { return n.AccessControl })
		if l.Standalone || i < 0 {
			return
		}
		for _, n := range l.alive {
			if !n.AccessControl && !hasCondition(n, accessLost.id) {
				l.add(Problem{
					Node: n.Name,
					Text: fmt.Sprintf("%s runs without barograph.access, unlike %s. Anyone who can connect to it can read and write all series of the cluster.", n.Name, l.alive[i].Name),
					Mend: "Give all nodes the same barograph.access, and reload them.",
				})
			}
		}
	},
}

var accessWithoutTLS = &kind{
	id: "access-without-tls", severity: Critical,
	find: func(l *list) {
		isPlaintext := func(n *cluster.NodeStatus) bool { return n.AccessControl && !n.ClusterTLS }
		if !l.Standalone && slices.ContainsFunc(l.alive, isPlaintext) {
			l.add(Problem{
				Text: "Access control is on, but connections between nodes do not use TLS. Anyone who can connect to --cluster.rpc-address can read and write all series without credentials.",
				Mend: "Restart the nodes with --cluster.key-file, as described in docs/operations/security.md. " +
					"If a firewall protects these ports, add access-without-tls to barograph.problems.mute.",
			})
		}
	},
}

// refusedClients are the clients that the node has turned away recently.
type refusedClients struct {
	// strangers were refused because the node has no users. The others are writers that got 401 and 403.
	strangers, unknown, forbidden []refused.Client
}

// refusedClients leaves out the clients of a node that refuses everybody, which access-lost reports.
func (s *nodeState) refusedClients() (c refusedClients) {
	if s.Guard != nil && !s.Guard.LacksUsers() {
		c.strangers = s.Guard.Strangers()
		c.unknown, c.forbidden = s.Guard.DeniedWriters()
	}
	return c
}

// retrying returns the clients that keep trying to write.
func retrying(clients []refused.Client) []refused.Client {
	return slices.DeleteFunc(slices.Clone(clients), func(c refused.Client) bool { return !c.Retries() })
}

var writersRefused = &condition[examples]{
	id: "writers-refused", severity: Warning, position: 30,
	detect: func(s *nodeState) []examples { return examplesOf(retrying(s.refusedClients().strangers)) },
	describe: func(_ *list, n *cluster.NodeStatus, writers examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has no users, so it keeps refusing writes from %s.%s It answers 503, so senders retry until their buffers are full.",
				n.Name, writers.first, others(writers.count, "Other such writers: %d.")),
			Mend: access.AdmitClients + " With Prometheus' command line, --web.enable-remote-write-receiver and --web.enable-otlp-receiver admit just those writers.",
		}
	},
}

var clientsRefused = &condition[examples]{
	id: "clients-refused", severity: Info, position: 40,
	detect: func(s *nodeState) []examples {
		strangers := s.refusedClients().strangers
		if len(retrying(strangers)) > 0 { // That is writers-refused.
			return nil
		}
		return examplesOf(strangers)
	},
	describe: func(_ *list, n *cluster.NodeStatus, clients examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has no users, so it has refused requests from %s.%s", n.Name, clients.first, others(clients.count, "Other such clients: %d.")),
			Mend: "Nothing is needed if these clients should stay out. " + access.AdmitClients,
		}
	},
}

var writersUnknown = &condition[examples]{
	id: "writers-unknown", severity: Info, position: 50,
	detect: func(s *nodeState) []examples { return examplesOf(retrying(s.refusedClients().unknown)) },
	describe: func(_ *list, n *cluster.NodeStatus, writers examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s keeps answering 401 to writes from %s, whose credentials are missing or wrong.%s Prometheus drops such samples.",
				n.Name, writers.first, others(writers.count, "Other such writers: %d.")),
			Mend: "If that is a sender of yours, give it the token of a user with the role write.",
		}
	},
}

var writersForbidden = &condition[examples]{
	id: "writers-forbidden", severity: Warning, position: 60,
	detect: func(s *nodeState) []examples { return examplesOf(retrying(s.refusedClients().forbidden)) },
	describe: func(_ *list, n *cluster.NodeStatus, writers examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s keeps answering 403 to writes from %s, whose user may not send them.%s Prometheus drops such samples.",
				n.Name, writers.first, others(writers.count, "Other such writers: %d.")),
			Mend: "Give its user the role or the tenant that it needs, or give the sender the token of another user. Its log has the reason.",
		}
	},
}

var scopeRecorded = &condition[examples]{
	id: "scope-recorded", severity: Warning, position: 230,
	detect: func(s *nodeState) []examples { return examplesOf(s.file.Barograph.Access.Restored()) },
	describe: func(_ *list, n *cluster.NodeStatus, users examples) Problem {
		return Problem{
			Text: fmt.Sprintf("The configuration of %s lacks all or part of the scope or tenants of user %q, who keeps the recorded ones.%s", n.Name, users.first, others(users.count, "Other such users: %d.")),
			Mend: "Restore the user's entry, or write `scope: all` to let the user see all series. " +
				"If you have removed a label or the selector on purpose, end the file with the line `# end`. Then reload the node.",
		}
	},
}

var limitUnusable = &condition[examples]{
	id: "limit-unusable", severity: Warning, position: 250,
	detect: func(s *nodeState) []examples { return examplesOf(s.file.Users().UnusableLimits()) },
	describe: func(_ *list, n *cluster.NodeStatus, warnings examples) Problem {
		return Problem{
			Text: fmt.Sprintf("In the configuration of %s, %s.%s", n.Name, warnings.first, others(warnings.count, "Other such limits: %d.")),
			Mend: "Give each limit a whole number, or remove it, and reload the node. `barograph check config` lists them all.",
		}
	},
}

var connectionsRefused = &condition[none]{
	id: "connections-refused", severity: Warning, position: 510,
	counters: func(s *nodeState) counts { return total(s.HTTP.RefusedConnections()) },
	detect:   anyIncrease(recently),
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " has reached its HTTP connection limit and is closing new connections.",
			Mend: "Raise barograph.web.max_connections. If the node's log mentions the limit on open files, also raise LimitNOFILE= in the systemd unit.",
		}
	},
}
