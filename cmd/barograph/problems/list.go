package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/integrity"
)

// Severity says how urgent a problem is.
type Severity string

// The severities, the gravest first.
const (
	Critical Severity = "critical" // Something fails, or the next fault makes it fail.
	Warning  Severity = "warning"
	Info     Severity = "info" // It ends without help, or is only worth knowing.
)

var severities = map[Severity]int{Critical: 0, Warning: 1, Info: 2}

// Problem is an entry of the list.
type Problem struct {
	ID       string   `json:"id"`
	Severity Severity `json:"severity"`
	// Since is the time when the problem began, or was detected.
	Since time.Time `json:"since"`
	// Node is the name of the affected node; empty for a problem of the whole cluster.
	Node string `json:"node"`
	// Text describes the problem and its consequences, Mend the way to fix it.
	Text string `json:"text"`
	Mend string `json:"mend"`
	// Command is a shell command that belongs to the last sentence of Mend. It may be empty.
	Command string `json:"command"`
	// Muted is set if barograph.problems.mute has the ID. The severity is then Info.
	Muted bool `json:"muted,omitempty"`

	// about distinguishes problems with the same ID on one node.
	about string
}

// At returns the problem with the URL of the node in its command.
func (p Problem) At(url string) Problem {
	p.Command = strings.ReplaceAll(p.Command, address, Quote(strings.TrimSuffix(url, "/")))
	return p
}

// Known is the state of the cluster as one node sees it.
type Known struct {
	// Status of the cluster. A single node is the only one in it.
	Status cluster.Status
	// Standalone is true for a single node, which has no cluster.
	Standalone bool
	// Unanswered is the time range for which queries fail; nil if none do.
	Unanswered *Span
	// Lost is zero unless samples were lost with removed nodes, or on too many replicas.
	Lost placement.Loss
	// Shortfall has the days that only some replicas still have.
	Shortfall horizon.Shortfall
	// StorageLoss is zero unless a standalone node has lost samples.
	StorageLoss StorageLoss
	// LostParts are the parts of a standalone node whose headers are corrupt.
	LostParts []integrity.LostPart
	// Silent are the IDs of nodes that are alive in gossip, but do not answer RPCs.
	Silent []string
	// DialErrors has the last connection error of silent nodes, by their IDs.
	DialErrors map[string]string
	// KeysDiffer is set if this node has recently received gossip that it could not decrypt, or that was not encrypted.
	KeysDiffer bool
	// Links are those between living nodes that are broken or healing.
	Links []links.Link
	// Admin is true if the node serves the admin API.
	Admin bool
	// Rules that fail.
	Rules []Rule
	// Paused has the owner of each rule group that is paused, in order.
	Paused []string
	// DifferingRuleFiles has the names of the nodes whose rule files are not in force.
	DifferingRuleFiles []string
	// Differences are the settings that the nodes should share, but do not.
	Differences []Difference
	// ShorterKeep is a barograph.backup.keep that waits to take effect, or nil.
	ShorterKeep *backup.Shortening
	// RuleStateFull is set if rules leave out alerts for lack of room.
	RuleStateFull bool
	// Now is the current time, and Started the start of this node. If Now is zero, the lag of a standby is not checked.
	Now, Started time.Time
	// FollowInterval is barograph.follow.every.
	FollowInterval time.Duration
	RemoteWrite    sender.Overview
	// Archive is barograph.follow.archive.
	Archive bool
	// Replay is nil unless this node is replaying its write-ahead log.
	Replay    *storage.ReplayProgress
	Retention retentionrules.Status
}

// List returns all problems, the most severe first.
func List(k Known) []Problem {
	l := &list{Known: k}
	for i := range k.Status.Nodes {
		n := &k.Status.Nodes[i]
		if n.Health == "alive" {
			l.alive = append(l.alive, n)
		} else if n.State != "outside" {
			l.down = append(l.down, n)
		}
	}

	// First come the problems that this node sees in the state of the cluster.
	for _, d := range kinds {
		l.current = d.properties()
		if l.current.find != nil {
			l.current.find(l)
		}
	}

	// Then come those that the nodes report about themselves.
	understood := map[string]bool{}
	for _, c := range conditions() {
		l.current = c.properties()
		understood[l.current.id] = true
		c.addReports(l)
	}

	// A node of another version may report a condition that this one can't decode. It is listed as it is.
	for _, n := range l.alive {
		for _, c := range n.Conditions {
			if !understood[c.ID] {
				l.current = kindOf(c.ID)
				l.add(Problem{
					Node: n.Name, Since: c.Since, Text: strings.TrimSpace(fmt.Sprintf("%s reports %s. %s", n.Name, c.ID, c.Text)),
					Mend: "The node runs a different version of Barograph. See its own Problems page for details.",
				})
			}
		}
	}

	sortList(l.found)
	return l.found
}

// list collects the problems for List.
type list struct {
	Known
	// alive are the live nodes, and down the members of the cluster that are not alive.
	alive, down []*cluster.NodeStatus
	// current is the kind whose problems are being added.
	current *kind
	found   []Problem
}

// add adds a problem of the current kind.
func (l *list) add(p Problem) {
	p.ID, p.Severity = l.current.id, cmp.Or(p.Severity, l.current.severity)
	l.found = append(l.found, p)
}

func sortList(list []Problem) {
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(
			cmp.Compare(severities[a.Severity], severities[b.Severity]), cmp.Compare(rank(a.ID), rank(b.ID)),
			a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node), cmp.Compare(a.about, b.about))
	})
}

// mute lowers the problems with some IDs to Info, so that no alert fires for them, and sorts the list again. Their texts say
// so, for the clients that show nothing else.
func mute(list []Problem, ids []string) {
	for i := range list {
		if p := &list[i]; slices.Contains(ids, p.ID) {
			p.Muted, p.Severity, p.Text = true, Info, "Muted: "+p.Text
		}
	}
	sortList(list)
}

// MuteWarnings returns a warning for each unknown ID in barograph.problems.mute. That is no error, since nodes of a newer
// version may report it.
func MuteWarnings(f *config.File) (warnings []string) {
	for _, id := range f.Barograph.Problems.Mute {
		if rank(id) == len(kinds) {
			warnings = append(warnings, fmt.Sprintf("barograph.problems.mute: this version has no problem with the ID %q", id))
		}
	}
	return warnings
}

// Steady debounces a list of problems. A problem is reported once it has lasted for its kind's wait. A problem that keeps returning stays in the
// list after it has ended, for longer the more often it has returned. The zero value is ready for use by one goroutine.
type Steady struct {
	seen  map[key]*occurrence
	looks int
}

type key struct{ id, node, about string }

// occurrence is the history of one problem.
type occurrence struct {
	last    Problem
	began   time.Time
	seen    time.Time // when Look last found it
	look    int       // number of the last look that found it
	returns int
}

const (
	// recurrenceWindow is the time within which a problem that returns counts as the same one.
	recurrenceWindow = 5 * time.Minute
	// longestLinger is the longest time for which an ended problem is still reported.
	longestLinger = time.Minute
)

// Look returns the problems to report, in the order of List, given those found now.
func (s *Steady) Look(now time.Time, found []Problem) []Problem {
	if s.seen == nil {
		s.seen = map[key]*occurrence{}
	}
	s.looks++
	for _, p := range found {
		k := key{p.ID, p.Node, p.about}
		t := s.seen[k]
		switch {
		case t == nil:
			t = &occurrence{began: now}
			s.seen[k] = t
		case t.look < s.looks-1 && t.gone(now):
			t.began = now
			t.returns++
		}
		if p.Since.IsZero() {
			p.Since = t.began.UTC()
		}
		t.last, t.seen, t.look = p, now, s.looks
	}
	list := []Problem{}
	for k, t := range s.seen {
		switch here := t.look == s.looks; {
		case !here && now.Sub(t.seen) > recurrenceWindow:
			delete(s.seen, k)
		case t.seen.Sub(t.began) >= kindOf(k.id).wait && (here || !t.gone(now)):
			p := t.last
			if !here {
				p.Text = "Resolved for now, but it keeps recurring: " + p.Text
			}
			list = append(list, p)
		}
	}
	sortList(list)
	return list
}

// gone reports whether the problem ended long enough ago to be left out of the list.
func (t *occurrence) gone(now time.Time) bool {
	linger := kindOf(t.last.ID).linger
	if t.returns > 1 && kindOf(t.last.ID).severity != Info {
		linger = max(linger, time.Second<<min(t.returns, 6))
	}
	return now.Sub(t.seen) > min(linger, longestLinger)
}
