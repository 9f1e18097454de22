package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
)

const (
	accessLost       = "access-lost"
	accessDiffers    = "access-differs"
	accessWithoutTLS = "access-without-tls"
	// limitUnusable is a condition. Text: the warning about a limit; Count: such limits.
	limitUnusable = "limit-unusable"
	// scopeRecorded is a condition. Text: a user whose scope is only recorded; Count: such users.
	scopeRecorded = "scope-recorded"
)

func describeAccessLost(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: n.Name + " has had users, but was started without barograph.access. Anyone who can connect to it can read and write all series.",
		Mend: "Restore the section and reload the node, or " + config.OpenOnPurpose + ".",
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

// access adds the ways around the access control of a cluster. Versions that lack the feature count as not having it on.
func (l *list) access() {
	var guarded, open []string
	plaintext := false
	for i := range l.Status.Nodes {
		switch n := &l.Status.Nodes[i]; {
		case n.Health != "alive":
		case n.AccessControl:
			guarded, plaintext = append(guarded, n.Name), plaintext || !n.ClusterTLS
		default:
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
			Mend: "Restart the nodes with --cluster.tls-cert-file, --cluster.tls-key-file, --cluster.tls-ca-file and --cluster.gossip-key-file, as described in docs/security.md. " +
				"If a firewall protects these ports, add access-without-tls to barograph.problems.mute.",
		})
	}
}
