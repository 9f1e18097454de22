package config

import (
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kingpin/v2"
	"github.com/stretchr/testify/require"
)

func parseFlags(t *testing.T, args string) *Flags {
	app, flags := kingpin.New("barograph", ""), &Flags{}
	flags.Register(app.Command("serve", ""))
	_, err := app.Parse(strings.Fields("serve " + args))
	require.NoError(t, err)
	require.NoError(t, flags.ReadEnvironment(os.Getenv))
	require.NoError(t, flags.EnsureDefaults())
	return flags
}

func TestClusterNeedsASecret(t *testing.T) {
	const (
		needsKey     = "needs a cluster key"
		certificates = "--cluster.tls-cert-file=c --cluster.tls-key-file=k --cluster.tls-ca-file=ca"
	)
	for args, want := range map[string]string{
		"":                                               needsKey,
		"--web.listen-address=127.0.0.1:11013":           needsKey,
		"--cluster.rpc-address=127.0.0.1:11014":          needsKey,
		"--cluster.gossip-address=[::1]:11015":           needsKey,
		"--cluster.advertise-host=127.0.0.1":             needsKey,
		"--cluster.key-file=":                            needsKey,
		"--cluster.gossip-key-file=g":                    needsKey,
		certificates:                                     needsKey,
		"--cluster.key-file=k " + certificates:           "cannot be combined",
		"--cluster.key-file=k --cluster.trusted-network": "remove --cluster.trusted-network",

		"--cluster.key-file=k":                                                   "",
		"--cluster.trusted-network":                                              "",
		"--cluster.gossip-key-file=g " + certificates:                            "",
		"--cluster.rpc-address=localhost:1 --cluster.gossip-address=127.1.2.3:2": "",
	} {
		err := parseFlags(t, "--cluster.name=prod "+args).Validate()
		if want == "" {
			require.NoError(t, err, args)
		} else {
			require.ErrorContains(t, err, want, args)
		}
	}
}

// The previous release ignores the variables, but not the flags.
func TestVariablesAllowARollback(t *testing.T) {
	t.Setenv(OpenAccessVariable, "true")
	t.Setenv(TrustedNetworkVariable, "true")
	flags := parseFlags(t, "--cluster.name=prod")
	require.NoError(t, flags.Validate())
	require.True(t, flags.Web.OpenAccess)
	require.Empty(t, RollbackSteps(flags, &File{}))

	require.Len(t, RollbackSteps(parseFlags(t, "--cluster.trusted-network --web.open-access"), &File{}), 2)
	require.False(t, parseFlags(t, "--no-web.open-access").Web.OpenAccess)

	t.Setenv(OpenAccessVariable, "yes")
	require.ErrorContains(t, new(Flags).ReadEnvironment(os.Getenv), OpenAccessVariable+`="yes"`)
}
