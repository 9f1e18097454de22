package node

import (
	"errors"
	"os"

	"github.com/barograph-db/barograph/ingest/standby"
)

// saveInitialRole writes the role file of a standby or a secondary whose role has never changed. That tells barograph import that the
// directory may lack what its other site has. It must be called before watchRole runs.
func (n *Node) saveInitialRole() {
	_, err := n.cfg.disk.Stat(n.rolePath())
	if n.role.IsPrimary() || !errors.Is(err, os.ErrNotExist) {
		return
	}

	// To a node, the role without a cursor means the same as no file, so a full disk need not stop it.
	if err := standby.RoleOf(standby.Cursor{}).Save(n.cfg.disk, n.rolePath()); err != nil {
		n.logger.Warn("Could not record that this node belongs to a standby; retrying at the next start", "err", err)
	}
}
