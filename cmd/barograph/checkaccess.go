package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/webconfig"
)

// access notes what a node needs in order to serve other machines, and to start in a cluster. The flags that decide this are
// only known with --url.
func (c *configCheck) access(s streams, path string, f *config.File) error {
	var flags map[string]string
	if target := c.selectors.target; c.selectors.asks {
		if err := (&clusterClient{target: target}).do(context.Background(), http.MethodGet, "status/flags", nil, &flags); err != nil {
			return fmt.Errorf("read the flags of %s: %w", target.address(), err)
		}
	}

	if f.LacksAccess() && !webconfig.ChecksClients(*c.web) && flags["web.open-access"] != "true" {
		fmt.Fprintf(s.err, "%s: note: without barograph.access, a node serves only its own machine. For other clients, add users, or set %s=true\n",
			path, config.OpenAccessVariable)
	}

	cluster := config.ClusterFlags{
		Name: flags["cluster.name"], RPCAddress: flags["cluster.rpc-address"], GossipAddress: flags["cluster.gossip-address"],
		KeyFile: flags["cluster.key-file"], TLSCertFile: flags["cluster.tls-cert-file"], GossipKeyFile: flags["cluster.gossip-key-file"],
		TrustedNetwork: flags["cluster.trusted-network"] == "true",
	}
	if cluster.Exposed() {
		fmt.Fprintf(s.out, "%s: warning: the cluster %q has no secret, so this release does not start with the flags of %s. "+
			"Set %s=true on every node before you upgrade it\n", path, cluster.Name, c.selectors.target.address(), config.TrustedNetworkVariable)
	}
	return nil
}
