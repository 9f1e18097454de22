package problems

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// refusedFile is a configuration file that a process has rejected.
type refusedFile struct {
	path, cause string
	process     int64
}

func (f *refusedFile) layout() layout {
	return layout{count: &f.process, lines: []any{&f.path, &f.cause}}
}

// newRefusedFile removes the directory from the cause, since gossip has little room.
func newRefusedFile(path, cause string) refusedFile {
	path = absolute(path)
	return refusedFile{path, strings.TrimPrefix(cause, filepath.Dir(path)+string(filepath.Separator)), int64(os.Getpid())}
}

var configRefused = &condition[refusedFile]{
	id: "config-refused", severity: Warning, position: 140,
	detect: func(s *nodeState) []refusedFile {
		cause := s.monitor.reloadError.Load()
		if cause == nil || *cause == "" {
			return nil
		}
		return []refusedFile{newRefusedFile(s.Flags.ConfigFile, *cause)}
	},
	describe: func(_ *list, n *cluster.NodeStatus, f refusedFile) Problem {
		return Problem{
			Text:    fmt.Sprintf("%s keeps its old configuration because the new one has an error: %s", n.Name, f.cause),
			Mend:    "Correct the file named in the error. Then check and reload the configuration on the node's machine:",
			Command: fmt.Sprintf("barograph check config %s && kill -HUP %d", Quote(f.path), f.process),
		}
	},
}

// drift is how the scrape jobs of another node differ.
type drift struct{ node, difference string }

func (d *drift) layout() layout { return layout{lines: []any{&d.node, &d.difference}} }

var configDiffers = &condition[drift]{
	id: "config-differs", severity: Warning, position: 260,
	detect: func(s *nodeState) []drift {
		if d := from(s.Sharing, Sharing.Drift); d != nil {
			return []drift{{d.Node, d.Difference}}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, d drift) Problem {
		return Problem{
			Text: fmt.Sprintf("%s and %s have had different scrape jobs or targets for 5 minutes. Some targets may be scraped by no node, or by two: %s.", n.Name, d.node, d.difference),
			Mend: "Copy the same configuration file, and the files that it references, to all nodes. Then reload each node (SIGHUP).",
		}
	},
}

var configNeedsRestart = &condition[string]{
	id: "config-needs-restart", severity: Warning, position: 870,
	detect: func(s *nodeState) []string { return nonZero(s.monitor.RestartNeeded()) },
	describe: func(_ *list, n *cluster.NodeStatus, keys string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s still runs with the previous values of these keys, which a reload cannot change: %s.", n.Name, keys),
			Mend: "Restart the node, or undo the change and reload it.",
		}
	},
}

var settingsUnrecorded = &condition[string]{
	id: "settings-unrecorded", severity: Warning, position: 240,
	detect: func(s *nodeState) []string {
		if err := s.monitor.scopesError.Load(); err != nil && *err != nil {
			return textOf(*err)
		}
		return nonZero(s.retention.SaveError)
	},
	describe: func(_ *list, n *cluster.NodeStatus, cause string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s cannot record its retention or its users' scopes, so a start without these settings would not keep them: %s.", n.Name, cause),
			Mend: "Free up space on the disk, or repair it. The node retries by itself.",
		}
	},
}

// rolloutTime is how long settings may differ without a problem.
const rolloutTime = 5 * time.Minute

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

var settingsDiffer = &kind{
	id: "settings-differ", severity: Warning, wait: rolloutTime,
	find: func(l *list) {
		for _, d := range l.Differences {
			effect := "Each node applies its own value to its share of the work."
			if d.Voted {
				effect = "The value of the other nodes is in force."
			}
			l.add(Problem{
				about: d.Setting,
				Text:  fmt.Sprintf("%s is different on %s than on the other nodes. %s", d.Setting, join(d.Nodes, "and"), effect),
				Mend:  "Give all nodes the same flags and configuration. Then reload the nodes, or restart them if the log says so, or if a flag has changed.",
			})
		}
	},
}

// The next two problems are settings that suit separate Prometheus servers, but not the nodes of a cluster.

var externalLabelsDiffer = &kind{
	id: "external-labels-differ", severity: Warning, wait: later,
	find: func(l *list) {
		if text := l.differ("have the external labels", "has the external labels", func(n *cluster.NodeStatus) string { return n.ExternalLabels }); text != "" {
			l.add(Problem{
				Text: text + ". Alerts and the series of remote write change their labels whenever another node takes them over.",
				Mend: `Give all nodes the same global.external_labels. With prometheus-operator, set replicaExternalLabelName to "".`,
			})
		}
	},
}

// maxLabelsText is how much of the external labels gossip carries, besides their hash.
const maxLabelsText = 160

// describeLabels returns a short text that differs for different labels.
func describeLabels(l labels.Labels) string {
	text := l.String()
	if len(text) > maxLabelsText {
		return fmt.Sprintf("%s (hash %x)", excerpt.Head(text, maxLabelsText, "…"), labels.StableHash(l))
	}
	return text
}

var operatorShards = &condition[int64]{
	id: "operator-shards", severity: Critical, position: 150,
	detect: func(s *nodeState) []int64 {
		// This is the relabeling by which prometheus-operator divides targets.
		shards := uint64(0)
		for _, c := range s.file.Jobs() {
			for _, r := range c.RelabelConfigs {
				if r.Action == relabel.HashMod && r.TargetLabel == "__tmp_hash" {
					shards = max(shards, r.Modulus)
				}
			}
		}
		return when(s.Flags.Cluster.Name != "" && shards > 1, int64(shards))
	},
	describe: func(_ *list, n *cluster.NodeStatus, shards int64) Problem {
		return Problem{
			Text: fmt.Sprintf("The configuration of %s keeps only one in %d targets. The cluster divides the targets itself, so some are not scraped at all.", n.Name, shards),
			Mend: "Set shards to 1 in the Prometheus object, and raise replicas instead. Drain and remove the pods of the other shards first.",
		}
	},
}
