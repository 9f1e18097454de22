package problems

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest/push"
)

// In both conditions, Count is the use of the limit. Text has its key, its value, and clusterCeiling if that applies, in three lines.
const (
	pushLimitReached = "push-limit-reached"
	pushLimitNear    = "push-limit-near"
)

const (
	// pushLimitPercent is the percentage of a limit in use at which a node reports push-limit-near.
	pushLimitPercent = 80
	// clusterCeiling marks a limit that the configuration can't raise.
	clusterCeiling = "ceiling"
)

// pushConditions returns the conditions of the limits on pushed groups. The two are independent: a user with a scope is
// rejected long before a limit is used up, and the warning must last through the pauses between the rejections of rare jobs.
func pushConditions(now time.Time, c *nodeState) (conditions []cluster.HealthCondition) {
	refused := c.metrics.grew("push_refused_total", now.Add(-recently))
	for _, u := range c.pushUsage {
		text := fmt.Sprintf("%s\n%d\n", u.Key, u.Limit)
		if u.Ceiling {
			text += clusterCeiling
		}
		if slices.Contains(refused, u.Key) {
			conditions = append(conditions, cluster.HealthCondition{ID: pushLimitReached, Count: int64(u.Used), Text: text})
		}
		if 100*u.Used/u.Limit >= pushLimitPercent {
			conditions = append(conditions, cluster.HealthCondition{ID: pushLimitNear, Count: int64(u.Used), Text: text})
		}
	}
	return conditions
}

// pushUsageOf decodes a condition of pushConditions.
func pushUsageOf(s Condition) push.Usage {
	key, rest, _ := strings.Cut(s.Text, "\n")
	value, origin, _ := strings.Cut(rest, "\n")
	limit, _ := strconv.Atoi(value) // If gossip has cut it off, the problem still names the key.
	return push.Usage{Key: key, Used: int(s.Count), Limit: limit, Ceiling: origin == clusterCeiling}
}

func describePushLimitReached(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	u := pushUsageOf(s)
	p := Problem{
		about: u.Key, Mend: pushLimitRemedy(u),
		Text: fmt.Sprintf("%s rejects pushes of %s because of %s: %s.", n.Name, limitedPushes(u), pushLimitName(u), pushLimitUse(u)),
	}
	if u.Used < u.Limit {
		p.Text += " A user with a scope may use only as much as remains free."
	}
	return p
}

func describePushLimitNear(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	u := pushUsageOf(s)
	return Problem{
		about: u.Key, Mend: pushLimitRemedy(u),
		Text: fmt.Sprintf("%s uses %d %% of %s: %s. At the limit, pushes of %s are rejected.",
			n.Name, 100*u.Used/max(u.Limit, 1), pushLimitName(u), pushLimitUse(u), limitedPushes(u)),
	}
}

func pushLimitName(u push.Usage) string {
	if u.Ceiling {
		return "the cluster's ceiling on barograph.push." + u.Key
	}
	return "barograph.push." + u.Key
}

func pushLimitUse(u push.Usage) string {
	if u.Key == "max_groups" {
		return fmt.Sprintf("it has %d of %d groups", u.Used, u.Limit)
	}
	return fmt.Sprintf("the series lists of all groups take %d of %d bytes", u.Used, u.Limit)
}

// limitedPushes says what a limit rejects.
func limitedPushes(u push.Usage) string {
	if u.Key == "max_groups" {
		return "new groups"
	}
	return "new groups and new series"
}

func pushLimitRemedy(u push.Usage) string {
	const cleanUp = "Delete the groups that are no longer pushed, or set barograph.push.ttl so that they expire. "
	if u.Ceiling {
		return cleanUp + "Neither a higher limit nor more nodes raise the ceiling."
	}
	return cleanUp + "If all groups are in use, raise barograph.push." + u.Key + "."
}
