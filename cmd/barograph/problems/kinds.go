package problems

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
)

// kinds has all kinds of problems, the most severe first, in the order of docs/reference/problems.md.
var kinds = []declaration{
	writesFail, queriesFail, raftStateFailed, votersNoLeader, logFailed, diskStalled, diskFull, diskWaiting, primaryDown,
	secondaryDown, noPrimary, twoPrimaries, nodeDead, nodeDisconnected, addressUnusable, nodeDetached, clusterRenamed,
	nodeIncompatible, ruleStateFull, rulesFail, rulesStuck, alertmanagerFails, alertmanagerNone, alertmanagerConfig, receiverFails,
	receiverBacklog, alertsRefused, scrapesFail, operatorShards, discoveryNotBuilt, filesDamaged, shardsMissing, rescueFailed,
	backupVanished, backupForked, accessLost, accessDiffers, accessWithoutTLS, certificateUntrusted, clockWrong,

	clocksDiffer, clockJumped, linkBroken, udpBlocked, clusterNameShared, nodeSilent, nodeStopped, nodeOutside, nodeRegion,
	duplicateNodeName, zonesDiffer, factorDiffers, settingsDiffer, tooFewNodes, nodeIndispensable, shardsThin, daysUnderReplicated,
	samplesLost, rescueSnapshot, regionDown, standbyDown, standbyLags, sitesUnmerged, siteDrill, primaryReplaced, deletionsMissed,
	sitesDiffer, siteLacksSeries, siteUnshared, backupLate, backupSamplesLost, backupKeepShortened, backupNotShared, remoteWriteLate,
	remoteWriteRejected, remoteWriteRemoved, remoteWriteLost, remoteWriteUnconfirmed, remoteWriteUnusable, remoteWriteOff, diskLow,
	memoryLow, seriesExceedMemory, memoryBudgetTooLarge, memoryBudgetTooSmall, configRefused, configDiffers, configNeedsRestart,
	webConfigRefused, webConfigNeedsRestart, plainHTTPRefused, writersRefused, writersForbidden, alertmanagerDiffers, alertmanagerFull,
	notificationsOff, limitUnusable, discoveryFails, targetsInvalid, targetFileUnreadable, queryLogFails, duplicateTargets,
	pushOverlap, externalLabelsDiffer, scopeRecorded, settingsUnrecorded, retentionShortened, retentionSizeReached, retentionInvalid,
	retentionRecorded, retentionUnconfirmed, retentionNeedsRestart, retentionDiffers, retentionPending, retentionRulesDiffer,
	relabelDropsUsed, relabelMerges, sendersCollide, overloaded, limitReached, seriesLimitNear, pushLimitReached, pushLimitNear,
	samplesRefused, queriesRefused, connectionsRefused, queriesWait, peerTooOld, deltasOmitted, samplesDisplaced, rulesSlow,
	ruleFilesDiffer, rulesPaused, outboxFills, outboxGivenUp, seriesUnprocessed, backgroundFails, certificateEnds, repairLate,
	slowStart,

	nodeStarting, nodeStopping, clientsRefused, writersUnknown, samplesMissing, versionsDiffer, upgradeNotFinalized,
}

// declaration is a kind or a condition.
type declaration interface{ properties() *kind }

// kind declares the problems with one ID.
type kind struct {
	id string
	// severity applies to the problems that set none.
	severity Severity
	// wait is the time that a problem must last before it is reported. linger is the time for which it is still reported after it has ended.
	wait, linger time.Duration
	// impairsRules is set if the problem may keep rules from firing, including the rule that would report it. It is sent as an alarm.
	impairsRules bool
	// find adds the problems that follow from the state of the cluster. It is optional in a condition.
	find func(*list)
}

// The usual values of wait and linger.
const (
	soon  = 10 * time.Second
	later = time.Minute
)

func (k *kind) properties() *kind { return k }

// rank is the index of a kind in kinds. Unknown IDs come last.
func rank(id string) int {
	if i := slices.IndexFunc(kinds, func(d declaration) bool { return d.properties().id == id }); i >= 0 {
		return i
	}
	return len(kinds)
}

// kindOf returns the kind with an ID. An ID from a newer node is unknown and counts as a warning.
func kindOf(id string) *kind {
	if i := rank(id); i < len(kinds) {
		return kinds[i].properties()
	}
	return &kind{id: id, severity: Warning}
}

// Condition is a problem that a node reports about itself, as gossip carries it.
type Condition = cluster.HealthCondition

// condition declares a kind of problem that only the affected node can detect. P is its payload: none, a string, an int64, or a
// struct that implements structured.
type condition[P any] struct {
	kind
	// position orders the conditions of a node. Gossip drops the last ones if there are too many.
	position int
	// periodic is set if detect runs only at each checkInterval, and not also whenever a client reads the list.
	periodic bool
	// counters is optional. It is read at each checkInterval, and detect finds the times of the increases in nodeState.history.
	counters func(*nodeState) counts
	// detect returns a payload for each problem of this node. It is nil if the condition has another origin.
	detect func(*nodeState) []P

	// describe makes a problem of each report, whereas summarize joins the reports of all nodes. At most one of them is set.
	describe  func(*list, *cluster.NodeStatus, P) Problem
	summarize func(*list, []report[P])
}

// anyCondition is a condition, whatever its payload is.
type anyCondition interface {
	declaration
	check(*nodeState) []detection
	addReports(*list)
}

// conditions returns all kinds of conditions.
func conditions() []anyCondition {
	all := []anyCondition{backupFirst} // It is listed as backup-late, and so has no rank.
	for _, d := range kinds {
		if c, ok := d.(anyCondition); ok {
			all = append(all, c)
		}
	}
	return all
}

// detection is a condition that this node has detected, and its position in gossip.
type detection struct {
	Condition
	position int
}

// conditionState is what a node keeps about one kind of condition from one check to the next.
type conditionState struct {
	history counterHistory
	found   []detection
}

// check returns the conditions of this kind that the node has now.
func (c *condition[P]) check(s *nodeState) []detection {
	state := s.conditions[c.id]
	if c.detect == nil || c.periodic && !s.isTick {
		return state.found
	}
	if c.counters != nil && s.isTick {
		state.history.update(s.now, c.counters(s))
	}

	s.history, state.found = state.history, nil
	for _, payload := range c.detect(s) {
		fields := layoutOf(&payload)
		state.found = append(state.found, detection{fields.encode(c.id), c.position + fields.offset})
	}
	s.conditions[c.id] = state
	return state.found
}

// report is a condition that a live node has published.
type report[P any] struct {
	Condition
	node    *cluster.NodeStatus
	payload P
}

// reportsOf decodes the conditions with some IDs, in the order of the nodes.
func reportsOf[P any](l *list, ids ...string) (reports []report[P]) {
	for _, n := range l.alive {
		for _, c := range n.Conditions {
			if slices.Contains(ids, c.ID) {
				r := report[P]{Condition: c, node: n}
				layoutOf(&r.payload).decode(c)
				reports = append(reports, r)
			}
		}
	}
	return reports
}

// addReports adds the problems of this kind that the live nodes have published.
func (c *condition[P]) addReports(l *list) {
	reports := reportsOf[P](l, c.id)
	switch {
	case c.summarize != nil && len(reports) > 0:
		c.summarize(l, reports)
	case c.describe != nil:
		for _, r := range reports {
			p := c.describe(l, r.node, r.payload)
			p.Node, p.Since = r.node.Name, r.Since
			l.add(p)
		}
	}
}

// hasCondition reports whether a node has published a condition with one of the IDs.
func hasCondition(n *cluster.NodeStatus, ids ...string) bool {
	return slices.ContainsFunc(n.Conditions, func(c Condition) bool { return slices.Contains(ids, c.ID) })
}

// layout maps the fields of a payload to those of a Condition. It serves both directions, so that they can't disagree.
type layout struct {
	// count is the field that travels in Condition.Count, or nil.
	count *int64
	// lines are the fields that travel in Condition.Text, separated by line feeds. Each is a *string or an *int64. Only the last
	// may have line feeds of its own.
	lines []any
	// offset is added to the position of the kind, so that the conditions of two kinds can alternate.
	offset int
}

// structured is a pointer to a payload with several fields.
type structured interface{ layout() layout }

// layoutOf returns the layout of a pointer to a payload.
func layoutOf(payload any) layout {
	switch p := payload.(type) {
	case *none:
		return layout{}
	case *string:
		return layout{lines: []any{p}}
	case *int64:
		return layout{count: p}
	}
	return payload.(structured).layout()
}

func (f layout) encode(id string) Condition {
	lines := make([]string, len(f.lines))
	for i, field := range f.lines {
		switch field := field.(type) {
		case *string:
			lines[i] = *field
		case *int64:
			lines[i] = strconv.FormatInt(*field, 10)
		}
	}

	c := Condition{ID: id, Text: strings.Join(lines, "\n")}
	if f.count != nil {
		c.Count = *f.count
	}
	return c
}

// decode never fails. A field stays zero if gossip has cut it off, or if an earlier release does not send it.
func (f layout) decode(c Condition) {
	if f.count != nil {
		*f.count = c.Count
	}
	for i, line := range strings.SplitN(c.Text, "\n", len(f.lines)) {
		switch field := f.lines[i].(type) {
		case *string:
			*field = line
		case *int64:
			*field, _ = strconv.ParseInt(line, 10, 64)
		}
	}
}

// none is the payload of a condition without details.
type none struct{}

// examples is the payload of a condition that has many cases, and describes only the first.
type examples struct {
	first string
	count int64
}

func (e *examples) layout() layout { return layout{count: &e.count, lines: []any{&e.first}} }

// examplesOf returns the payload for some cases, unless there are none. The first is formatted as by fmt.Sprint.
func examplesOf[T any](cases []T) []examples {
	if len(cases) == 0 {
		return nil
	}
	return []examples{{fmt.Sprint(cases[0]), int64(len(cases))}}
}

// when returns the payload if a condition holds.
func when[P any](holds bool, payload P) []P {
	if !holds {
		return nil
	}
	return []P{payload}
}

// nonZero returns the payload unless it is the zero value.
func nonZero[P comparable](payload P) []P {
	var zero P
	return when(payload != zero, payload)
}

// textOf returns the text of an error as a payload, unless it is nil.
func textOf(err error) []string {
	if err == nil {
		return nil
	}
	return []string{err.Error()}
}
