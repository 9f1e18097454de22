package problems

import "strings"

const upgradeNotFinalized = "upgrade-not-finalized"

// upgrade adds that an upgrade can still be undone, and how.
func (l *list) upgrade() {
	u := l.Status.Upgrade
	if u == nil || u.Finalized {
		return
	}

	rollBack := "To roll back, restart each node with the binary of " + u.Version
	p := Problem{ID: upgradeNotFinalized, Text: u.String(), Mend: rollBack + "."}
	if len(u.RollbackSteps) > 0 {
		p.Mend = rollBack + ", but change its settings first. " + strings.Join(u.RollbackSteps, " ")
	}
	if len(u.WaitingFor) == 0 {
		p.Mend += l.throughAdmin(" To keep this release for good, finalize the upgrade")
		p.Command = l.clusterCommand("finalize")
	}
	l.add(p)
}

// throughAdmin ends a sentence that introduces a command of the admin API.
func (l *list) throughAdmin(sentence string) string {
	if l.Admin {
		return sentence + ":"
	}
	return sentence + " (through a node that runs with --web.enable-admin-api):"
}
