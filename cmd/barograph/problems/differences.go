package problems

import (
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
)

const (
	settingsDiffer = "settings-differ"
	// rolloutTime is how long settings may differ without a problem.
	rolloutTime = 5 * time.Minute
)

// Difference is a setting for which some nodes have another value than the cluster.
type Difference struct {
	Setting string
	// Nodes are the names of the minority. After a tie, they are one of the halves.
	Nodes []string
	// Voted is set if their values have no effect.
	Voted bool
}

// differences compares the settings that the nodes have published.
func (m *Member) differences() (all []Difference) {
	tally := m.Cluster.Settings().Tally()
	if nodes := tally.Ballots(cluster.HoldSetting).Outliers(uint64(m.Cluster.Hold())); len(nodes) > 0 {
		all = append(all, Difference{Setting: cluster.HoldSetting, Nodes: nodes, Voted: true})
	}

	for _, setting := range config.ComparedSettings() {
		ballots := tally.Ballots(setting)
		if nodes := ballots.Outliers(ballots.Commonest()); len(nodes) > 0 {
			all = append(all, Difference{Setting: setting, Nodes: nodes})
		}
	}
	return all
}

func (l *list) differences() {
	for _, d := range l.Differences {
		effect := "Each node applies its own value to its share of the work."
		if d.Voted {
			effect = "The value of the other nodes is in force."
		}
		l.add(Problem{
			ID: settingsDiffer, about: d.Setting,
			Text: fmt.Sprintf("%s is different on %s than on the other nodes. %s", d.Setting, join(d.Nodes, "and"), effect),
			Mend: "Give all nodes the same flags and configuration. Then reload the nodes, or restart them if the log says so, or if a flag has changed.",
		})
	}
}
