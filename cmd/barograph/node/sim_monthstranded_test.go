package node

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/gaps"
	"github.com/barograph-db/barograph/storage/coverage"
)

// strandedDays is the state in which one member is down, and the size limit of another has dropped days. The third replica can't
// know what those two have acknowledged. For the dropped days, and for no others:
//
//   - queries get 503 from an hour before the failure on,
//   - earlier ones have a warning once a node has restarted, and
//   - backups wait.
//
// The third replica does have every sample, so the results are checked as strictly as ever.
type strandedDays struct {
	small     placement.NodeID
	failed    time.Time
	restarted bool // A node has started since the failure.
}

// noteFailure begins that state if a node other than the absent one has had a size limit.
func (m *month) noteFailure() {
	if slices.Contains(m.nodes, m.small) {
		m.stranded.Store(&strandedDays{small: m.small.id(), failed: time.Now()})
	}
}

func (m *month) noteStart() {
	if s := m.stranded.Load(); s != nil {
		m.stranded.Store(&strandedDays{small: s.small, failed: s.failed, restarted: true})
	}
}

// droppedUntil returns the end of the dropped days, as it has been announced to a node.
func (s *strandedDays) droppedUntil(n *simNode) int64 {
	until := int64(math.MinInt64)
	p := n.running()
	if p == nil || !p.node.Ready() {
		return until
	}

	horizons, _ := p.node.membership.Load().replicas.Parts().Horizon.View()
	for _, g := range horizons {
		if g.Node == s.small && g.Kind == placement.Expired {
			until = max(until, g.Maxt)
		}
	}
	return until
}

// explains reports whether a response of a node is right to report samples as missing.
func (s *strandedDays) explains(n *simNode, missing coverage.Missing) bool {
	if missing.Maxt > s.droppedUntil(n) {
		return false
	}
	if missing.Cause == coverage.Unreachable {
		return missing.Mint >= s.failed.Add(-time.Hour-gaps.SaveInterval).UnixMilli()
	}
	return missing.Cause == coverage.OnDownNode && s.restarted
}

// backupsMayWait reports whether the stranded days include any to which the clients have written.
func (m *month) backupsMayWait() bool {
	s := m.stranded.Load()
	return s != nil && s.droppedUntil(m.small) >= m.began.Add(-maxLateness).Truncate(oneDay).UnixMilli()
}

// unblockBackups does what the manual asks of an operator whose backups wait: it starts the node that is down.
func (m *month) unblockBackups() {
	if m.backupsMayWait() {
		m.returnMember()
	}
}

// monthResponse is the response to a query or a lookup.
type monthResponse struct {
	Data     json.RawMessage
	Warnings []string
	Coverage coverage.Coverage
}

// read decodes the data of a query or a lookup. It returns an error for any refusal or warning that stranded days do not explain.
func (m *month) read(n *simNode, team, path string, data any) error {
	began, stranded := time.Now(), m.stranded.Load()
	var response monthResponse
	err := n.request(http.MethodGet, asTeam(team, path), "", &response)
	if stranded != nil && hasStatus(err, http.StatusServiceUnavailable) {
		// A partial response says which times the refusal was about.
		path += "&partial_response=true"
		partialErr := n.request(http.MethodGet, asTeam(team, path), "", &response)
		if partialErr == nil && response.Coverage.Has(coverage.Unreachable) {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(response.Data, data); err != nil || len(response.Warnings) == 0 {
		return err
	}

	// Around an outage the third replica may be unreachable too, and then samples are really missing.
	unexplained := fmt.Errorf("%w: %q", errWarning, response.Warnings)
	if stranded == nil || m.model.hadOutageSince(began.Add(-overNotice)) {
		return unexplained
	}

	// A team is not told the times, so the operator asks for them.
	if team != "" {
		response = monthResponse{}
		if err := n.request(http.MethodGet, path, "", &response); err != nil {
			return err
		}
	}
	if !stranded.explainsAll(n, response) {
		return unexplained
	}
	m.note("%s rightly reports: %s", n.name, response.Coverage)
	return nil
}

func (s *strandedDays) explainsAll(n *simNode, response monthResponse) bool {
	explained := response.Coverage.Filter(func(missing coverage.Missing) bool { return s.explains(n, missing) }).Warnings()
	isOther := func(warning string) bool { return !slices.Contains(explained, warning) }
	return len(explained) > 0 && !slices.ContainsFunc(response.Warnings, isOther)
}
