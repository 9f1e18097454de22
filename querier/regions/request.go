package regions

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/scope"
)

// maxSeriesBytes is how much a request, or each slice of a long range query, may receive from other regions.
const maxSeriesBytes = 64 << 20

// Request is a request to some regions. Its engine reads from these.
type Request struct {
	*querier.Engine
	label      string
	incomplete bool  // Regions may be left out.
	scoped     bool  // The user has a scope, so warnings name no addresses or nodes.
	rule       *rule // nil for the request of a client
	members    []*member
	received   atomic.Int64

	mu struct {
		sync.Mutex
		warnings []error
		again    bool
		failed   bool // A region is missing that must not be left out.

		began, deadline time.Time // zero until the first region is asked
	}
}

// Admit prepares the request for a user's scope, which may be nil. Scopes apply to labels as they are stored, but matchers in
// a request to regions see the Tag in their place. So a scope that depends on the tag's label is an error.
func (q *Request) Admit(s *scope.Scope) error {
	for _, m := range s.Matchers() {
		if (Tag{Label: q.label}).renames(m.Name) {
			return fmt.Errorf("the user's scope has a matcher for the label %s, which queries over regions replace; query each region directly", m.Name)
		}
	}
	q.scoped = s != nil
	return nil
}

// because returns a warning with its cause, unless the user has a scope.
func (q *Request) because(warning string, cause error) error {
	if q.scoped {
		return errors.New(warning)
	}
	return fmt.Errorf("%s: %w", warning, cause)
}

// passOn adds a warning of a region, and returns it as the user sees it.
func (q *Request) passOn(region, text string) string {
	if q.scoped && !strings.HasPrefix(text, fromStandby) && !strings.HasPrefix(text, mergedSeries) {
		text = "the answer is not complete"
	}

	warning := fmt.Errorf("region %s: %s", region, text)
	q.warn(warning)
	return warning.Error()
}

// Warnings say which regions are not in the response, and what the others lack.
func (q *Request) Warnings() []error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.mu.warnings)
}

// Again reports whether the request must be answered anew: a region has failed after something was read from it, so the
// answer would have it in some places only. The next response leaves it out.
func (q *Request) Again() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	again := q.mu.again && !q.mu.failed
	q.mu.again = false
	for _, m := range q.members {
		m.used = false
	}
	q.restartLocked()
	return again
}

// restart renews the limits on bytes and on each region's time, since the same series are about to be read again.
func (q *Request) restart() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.restartLocked()
}

func (q *Request) restartLocked() {
	q.received.Store(0)
	for _, m := range q.members {
		m.waited.reset()
	}
}

func (q *Request) warn(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.warnLocked(err)
}

func (q *Request) warnLocked(err error) {
	const most = 100
	if len(q.mu.warnings) < most && !slices.ContainsFunc(q.mu.warnings, func(known error) bool { return known.Error() == err.Error() }) {
		q.mu.warnings = append(q.mu.warnings, err)
	}
}

// Error is an error of one region.
type Error struct {
	Region string
	Err    error
}

// Error begins with the region's name.
func (e *Error) Error() string { return fmt.Sprintf("region %s: %s", e.Region, e.Err) }

// Unwrap returns the error without the region.
func (e *Error) Unwrap() error { return e.Err }

// MissingError means that a request has failed for lack of regions.
type MissingError struct {
	// Regions are their names, sorted.
	Regions []string
	causes  []error // by region; nil if the user has a scope
}

// Error names each region, with the reason unless the user has a scope.
func (e *MissingError) Error() string {
	texts := make([]string, len(e.Regions))
	for i, name := range e.Regions {
		texts[i] = fmt.Sprintf("region %s is unavailable", name)
		if e.causes != nil {
			texts[i] = (&Error{name, e.causes[i]}).Error()
		}
	}
	return strings.Join(texts, "; ")
}

// Concealed implements querier.Concealer.
func (e *MissingError) Concealed() error { return &MissingError{Regions: e.Regions} }

// missing returns the regions for lack of which the request has failed, or nil.
func (q *Request) missing() *MissingError {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mu.failed {
		return nil
	}
	e := &MissingError{}
	for _, m := range slices.SortedFunc(slices.Values(q.members), func(a, b *member) int { return strings.Compare(a.name, b.name) }) {
		if m.lost == nil {
			continue
		}
		if e.Regions = append(e.Regions, m.name); !q.scoped {
			e.causes = append(e.causes, m.lost)
		}
	}
	return e
}

// Explain returns an error of the engine as users should see it: without the plan, in which regions are nodes.
func (q *Request) Explain(err error) error {
	if missing := q.missing(); err != nil && missing != nil {
		return &querier.Error{Kind: querier.Unavailable, Err: missing}
	}
	var of *Error
	if !errors.As(err, &of) {
		return err
	}
	return &querier.Error{Kind: querier.KindOf(err), Err: of}
}

// cluster makes each member a node that holds shards of its own. These only say that no two members have the same
// series, and nothing about which ones. For a global rule, one more node has the local metrics of stored, which is this cluster.
func (q *Request) cluster(self string, stored leaf.Node) querier.Cluster {
	members := q.members
	if q.rule != nil {
		members = append([]*member{{request: q, name: self, own: stored}}, members...)
	}
	p := &placement.Placement{Epoch: 1, Factor: 1, Bits: uint8(bits.Len(uint(len(members) - 1)))}
	here := plan.Node{ID: nodeID(len(members)), Name: self}
	nodes := make([]leaf.Node, len(members))
	for i, m := range members {
		p.Nodes = append(p.Nodes, placement.Node{ID: nodeID(i), Name: m.name, Weight: 1})
		if m.own != nil {
			here.ID = nodeID(i)
		}
		if nodes[i] = m; q.rule != nil {
			nodes[i] = half{Node: m, local: q.rule.local, isLocal: i == 0}
		}
	}
	for s := range 1 << p.Bits {
		p.Shards = append(p.Shards, []placement.Replica{{Node: nodeID(s % len(members))}})
	}
	view := plan.NewView(plan.Cluster{Placement: p, Self: here.ID, Alive: func(placement.NodeID) bool { return true }})
	view.Self = here
	return querier.Cluster{
		Self:        here.ID,
		RegionLabel: q.label,
		View:        func() plan.View { return view },
		Reach:       func(n plan.Node) (leaf.Node, error) { return nodes[number(n.ID)], nil },
	}
}

// nodeID returns an ID for a member; IDs are in the order of the members.
func nodeID(i int) (id placement.NodeID) {
	binary.BigEndian.PutUint32(id[:], uint32(i+1))
	return id
}

func number(id placement.NodeID) int { return int(binary.BigEndian.Uint32(id[:])) - 1 }

// kindsPassed are the kinds of errors for which a region is left out. Others are the request's own fault.
var kindsPassed = []querier.Kind{querier.Internal, querier.Timeout, querier.TooMany, querier.Unavailable}

// leavesOut reports whether a region is left out after this error of it.
func leavesOut(ctx context.Context, err error) bool {
	if errors.Is(err, panics.Err) {
		return false
	}

	var down *downError
	var late *lateError
	var failure *leaf.Failure
	return ctx.Err() == nil && (errors.As(err, &down) || errors.As(err, &late) || errors.Is(err, errWaiting) || errors.Is(err, errStandby) ||
		errors.As(err, &failure) && !failure.Fallback && slices.Contains(kindsPassed, querier.Kind(failure.Kind)))
}
