package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
)

// access notes what a node needs in order to serve other machines, and to start in a cluster. The flags that decide this are
// only known with --url.
func (c *configCheck) access(s cli.Streams, path string, f *config.File) error {
	var flags map[string]string
	var found struct{ Problems []problems.Problem }
	if c.selectors.asks {
		client, ctx := &cli.API{Target: &c.selectors.Target}, context.Background()
		err := errors.Join(client.Do(ctx, http.MethodGet, "status/flags", nil, &flags), client.Do(ctx, http.MethodGet, "status/problems", nil, &found))
		if err != nil {
			return fmt.Errorf("read the status of %s: %w", client.Address(), err)
		}
	}

	hadUsers := slices.ContainsFunc(found.Problems, func(p problems.Problem) bool { return p.ID == "access-lost" || p.ID == "access-differs" })
	switch {
	case !f.LacksAccess():
	case hadUsers:
		fmt.Fprintf(s.Out, "%s: warning: %s or its cluster has had users, so with this file, it refuses all clients. Restore barograph.access, or %s\n",
			path, c.selectors.Address(), access.OpenOnPurpose)
	case !webconfig.ChecksClients(*c.web) && flags["web.open-access"] != "true":
		fmt.Fprintf(s.Err, "%s: note: without barograph.access, a node serves only its own machine. For other clients, add users, or set %s=true. "+
			"With Prometheus' command line, they may read, and write with --web.enable-remote-write-receiver\n", path, config.OpenAccessVariable)
	}

	cluster := config.ClusterFlags{
		Name: flags["cluster.name"], RPCAddress: flags["cluster.rpc-address"], GossipAddress: flags["cluster.gossip-address"],
		KeyFile: flags["cluster.key-file"], TLSCertFile: flags["cluster.tls-cert-file"], GossipKeyFile: flags["cluster.gossip-key-file"],
		TrustedNetwork: flags["cluster.trusted-network"] == "true",
	}
	if cluster.Exposed() {
		fmt.Fprintf(s.Out, "%s: warning: the cluster %q has no secret, so this release does not start with the flags of %s. "+
			"Set %s=true on every node before you upgrade it\n", path, cluster.Name, c.selectors.Address(), config.TrustedNetworkVariable)
	}
	return nil
}
