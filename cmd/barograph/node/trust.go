package node

import (
	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/trust"
)

// openTrust reads the certificates and keys with which the nodes of a cluster authenticate each other.
func (n *Node) openTrust() (err error) {
	if n.cfg.Cluster.Name == "" {
		return nil
	}
	o := n.cfg.Cluster.Trust()
	o.Logger, o.Registerer = n.logger, n.registry
	if n.trust, err = trust.Open(o); err != nil {
		return err
	}
	if gossip := o.GossipKeyFile != ""; gossip != n.trust.TLS() {
		n.logger.Warn("Only one of TLS and gossip encryption is enabled: set both --cluster.tls-cert-file and --cluster.gossip-key-file, or neither",
			"tls", n.trust.TLS(), "gossip", gossip)
	}
	return nil
}

// secure connects a cluster to later reloads of its keys, and loads the latest keys.
func (n *Node) secure(c *cluster.Cluster) error {
	n.reload.Lock()
	defer n.reload.Unlock()
	n.cluster.Store(c)
	return c.ReloadKeys()
}

// reloadTrust reads the certificates and keys again. After an error the old ones stay in use.
func (n *Node) reloadTrust() error {
	if n.trust == nil {
		return nil
	}
	if err := n.trust.Reload(); err != nil {
		return err
	}
	if c := n.cluster.Load(); c != nil {
		return c.ReloadKeys()
	}
	return nil
}
