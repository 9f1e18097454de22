package config

import (
	"errors"
	"net"
	"net/netip"
	"strings"
)

// SecureCluster is the advice for a cluster that is Exposed.
const SecureCluster = "Run `barograph key new --file=cluster.key` once, copy that file to all nodes, and start them with --cluster.key-file. " +
	"To upgrade a running cluster one node at a time, or if a firewall protects these ports, set " + TrustedNetworkVariable + "=true instead"

// Exposed reports whether other machines could join the cluster without a secret, although its network is not declared as trusted.
func (c *ClusterFlags) Exposed() bool {
	hasSecret := c.KeyFile != "" || c.TLSCertFile != "" && c.GossipKeyFile != ""
	isLocal := isLoopback(c.RPCAddress) && isLoopback(c.GossipAddress)
	return c.Name != "" && !hasSecret && !isLocal && !c.TrustedNetwork
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // An invalid address has no host.
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// validateTrust checks the flags with which nodes recognize each other.
func (c *ClusterFlags) validateTrust() error {
	switch files := len(c.Files()); {
	case c.Name == "" && (files > 0 || c.TLSServerName != ""):
		return errors.New("--cluster.key-file, --cluster.tls-... and --cluster.gossip-key-file require --cluster.name")
	case c.KeyFile != "" && files > 1:
		return errors.New("--cluster.key-file takes the place of --cluster.tls-... and --cluster.gossip-key-file, so it cannot be combined with them")
	case c.KeyFile != "" && c.TrustedNetwork:
		return errors.New("with --cluster.key-file, remove --cluster.trusted-network and " + TrustedNetworkVariable +
			", which would open the cluster if the key were ever left out")
	case (c.TLSCertFile == "") != (c.TLSKeyFile == "") || (c.TLSCertFile == "") != (c.TLSCAFile == ""):
		return errors.New("set --cluster.tls-cert-file, --cluster.tls-key-file and --cluster.tls-ca-file together, or none of them")
	case c.TLSServerName != "" && c.TLSCertFile == "":
		return errors.New("--cluster.tls-server-name requires --cluster.tls-cert-file")
	case c.Exposed():
		return errors.New("this node needs a cluster key, or anybody who can reach its RPC and gossip ports could join the cluster, and read and delete all data. " +
			SecureCluster)
	}
	return nil
}
