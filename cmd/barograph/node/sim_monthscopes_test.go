package node

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// An aged month has two teams, each with a user of its name. The operator and the other clients send no credentials.
var monthTeams = []string{"red", "blue"}

func teamOf(id int) string { return monthTeams[id%len(monthTeams)] }

func mayRead(team string, id int) bool { return team == "" || team == teamOf(id) }

func teamToken(team string) string { return "the-token-of-team-" + team }

// asTeam returns the URL of a path with the credentials of a team, if there is one.
func asTeam(team, path string) string {
	if team == "" {
		return path
	}
	return fmt.Sprintf("http://%s:%s@example.com%s", team, teamToken(team), path)
}

// monthAccess returns the key access, with a scope of each kind.
func monthAccess() string {
	return accessWithScopes("scope: {labels: {team: red}}", `scope: {match: '{team="blue"}'}`)
}

func accessWithScopes(red, blue string) string {
	user := func(team, scope string) string {
		return fmt.Sprintf("{name: %s, token_sha256: %x, roles: [read, write], %s}", team, sha256.Sum256([]byte(teamToken(team))), scope)
	}
	return fmt.Sprintf("access: {anonymous: {roles: [admin]}, users: [%s, %s]}", user("red", red), user("blue", blue))
}

// checkScopes checks that no team can list or write the series of another. Its queries are among those of keepQuerying.
func (m *month) checkScopes(n *simNode) error {
	kept := m.keptWindows()
	list := fmt.Sprintf("/api/v1/label/team/values?start=%d&end=%d", kept.from.Unix(), kept.to.Unix())
	for i, team := range monthTeams {
		var listed []string
		if err := m.read(n, team, list, &listed); err != nil {
			return err
		}
		if !slices.Equal(listed, []string{team}) {
			m.fail("%s lists the teams %q for %s", n.name, listed, team)
		}

		err := n.request(http.MethodPost, asTeam(team, "/api/v1/import/prometheus"), fmt.Sprintf("intruder{team=%q} 1\n", teamOf(i+1)), nil)
		if err == nil {
			m.fail("%s lets %s write for another team", n.name, team)
		}
		if !hasStatus(err, http.StatusBadRequest) {
			return err
		}
	}
	return nil
}

func hasStatus(err error, code int) bool {
	refusal, ok := errors.AsType[*statusError](err)
	return ok && refusal.code == code
}

// checkLocked starts a node that has had users with an empty file. It must serve nobody, which ends the rollout.
func (m *month) checkLocked(empty nodeSettings) {
	const overAStart = 10 * time.Second
	if m.absent != nil {
		m.model.beginOutage()
		defer m.model.endOutage()
	}
	n := m.byRole()[0]
	m.halt(n)
	m.boot(n, empty)
	time.Sleep(overAStart)

	if err := n.request(http.MethodGet, asTeam(teamOf(0), "/api/v1/labels"), "", nil); !hasStatus(err, http.StatusServiceUnavailable) {
		m.fail("%s is not locked: %v", n.name, err)
	}

	m.stop(n)
	m.boot(n, m.settings)
	m.awaitWhole(n)
}
