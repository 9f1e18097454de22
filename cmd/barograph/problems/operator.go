package problems

import (
	"fmt"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// The problems of settings that suit separate Prometheus servers, but not the nodes of a cluster.
const (
	externalLabelsDiffer = "external-labels-differ"
	operatorShards       = "operator-shards" // Count: shards
)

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

// externalLabels adds that nodes have different external labels.
func (l *list) externalLabels() {
	if text := l.differ("have the external labels", "has the external labels", func(n *cluster.NodeStatus) string { return n.ExternalLabels }); text != "" {
		l.add(Problem{
			ID: externalLabelsDiffer, Text: text + ". Alerts and the series of remote write change their labels whenever another node takes them over.",
			Mend: `Give all nodes the same global.external_labels. With prometheus-operator, set replicaExternalLabelName to "".`,
		})
	}
}

// shardsOfOperator recognizes the relabelling by which prometheus-operator divides targets, and returns its modulus.
func shardsOfOperator(jobs []*job.Config) (shards uint64) {
	for _, c := range jobs {
		for _, r := range c.RelabelConfigs {
			if r.Action == relabel.HashMod && r.TargetLabel == "__tmp_hash" {
				shards = max(shards, r.Modulus)
			}
		}
	}
	return shards
}

func describeOperatorShards(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("The configuration of %s keeps only one in %d targets. The cluster divides the targets itself, so some are not scraped at all.", n.Name, s.Count),
		Mend: "Set shards to 1 in the Prometheus object, and raise replicas instead. Drain and remove the pods of the other shards first.",
	}
}
