package problems

import (
	"fmt"
	"maps"
	"slices"
)

const duplicateNodeName = "duplicate-node-name"

// duplicateNames adds a problem for each name that several live nodes have. A dead namesake is normal after a replacement.
func (l *list) duplicateNames() {
	addresses := map[string][]string{}
	for i := range l.Status.Nodes {
		if n := &l.Status.Nodes[i]; n.Health == "alive" {
			addresses[n.Name] = append(addresses[n.Name], n.Address)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(addresses)) {
		if len(addresses[name]) < 2 {
			continue
		}
		l.add(Problem{
			ID: duplicateNodeName, Node: name,
			Text: fmt.Sprintf("The live nodes at %s have the same name, %s. Their metrics and problems cannot be told apart, and one may be taken for the replacement of another.",
				join(addresses[name], "and"), name),
			Mend: "Restart all but one of them with a different --node.name. If one was meant to be replaced, drain and remove it by its ID.",
		})
	}
}
