package node

import (
	"errors"

	"github.com/barograph-db/barograph/cluster/trust"
)

// openTrust reads the certificates and keys with which the nodes of a cluster authenticate each other.
func (n *Node) openTrust() (err error) {
	if n.cfg.Cluster.Name == "" {
		return nil
	}
	o := n.cfg.Cluster.Trust()
	o.Clock, o.Logger, o.Registerer = n.clock, n.logger, n.registry
	if n.trust, err = trust.Open(o); err != nil {
		return err
	}
	if gossip := len(n.trust.GossipKeys()) > 0; gossip != n.trust.TLS() {
		n.logger.Warn("Only one of TLS and gossip encryption is enabled: set both --cluster.tls-cert-file and --cluster.gossip-key-file, or only --cluster.key-file",
			"tls", n.trust.TLS(), "gossip", gossip)
	}
	return nil
}

// setMember subjects the node's cluster to later reloads of its keys, and loads the latest keys.
func (n *Node) setMember(m *member) error {
	n.reload.Lock()
	defer n.reload.Unlock()
	n.membership.Store(m)
	return m.cluster.ReloadKeys()
}

// reloadTrust reads the certificates and keys again. It applies those that are valid, even if it returns an error.
func (n *Node) reloadTrust() error {
	if n.trust == nil {
		return nil
	}
	err := n.trust.Reload()
	if c := n.cluster(); c != nil {
		err = errors.Join(err, c.ReloadKeys())
	}
	return err
}
