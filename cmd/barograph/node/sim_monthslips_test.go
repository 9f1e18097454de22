package node

import (
	"net/http"
	"time"
)

// The model is told of no slip, because none may cost anything.

// omitRetention forgets the flag or the key of the retention.
func (m *month) omitRetention() {
	s := m.settings
	s.retention = 0
	m.deployByMistake(s)
}

// emptyFile starts nodes with a configuration file that has been truncated.
func (m *month) emptyFile() {
	// The file has no destination either, and nothing is due to one that is not configured.
	m.stopOrderlyClients()
	m.checkSent()

	s := m.settings
	s.emptyFile = true
	if m.aged != nil {
		m.checkLocked(s)
		s.emptyFile, s.onlyUsers = false, true
	}
	m.deployByMistake(s)
	m.startOrderlyClients()
}

// mistypeRetention writes 6m for six months.
func (m *month) mistypeRetention() {
	s := m.settings
	s.retention = 6 * time.Minute
	m.deployByMistake(s)
}

// deployByMistake gives all nodes wrong settings, so that no replica is spared, and corrects them later on the same day.
func (m *month) deployByMistake(wrong nodeSettings) {
	m.restartInTurn(m.byRole(), wrong)
	m.linger()
	m.check()
	m.deploy()
}

// finalizeTooEarly tries to finalize an upgrade while a member is down, or runs the previous release.
func (m *month) finalizeTooEarly(n *simNode) {
	m.await("the refusal to finalize", serviceTimeout, func() error {
		err := n.request(http.MethodPost, finalizePath, "", nil)
		if err == nil {
			m.fail("%s has finalized the upgrade too early", n.name)
		}
		if hasStatus(err, http.StatusUnprocessableEntity) {
			return nil
		}
		return err
	})
}
