package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
)

func TestComplaintsAboutFlags(t *testing.T) {
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"serve", "--wings"}, "unknown long flag '--wings' (see barograph serve --help)"},
		{[]string{"check", "config", "--wings", "a"}, "unknown long flag '--wings' (see barograph check config --help)"},
		{[]string{"serve", "--storage.tsdb.path=/data"}, "--storage.tsdb.path is a Prometheus flag: write --storage.path (see barograph serve --help)"},
		{[]string{"serve", "--storage.tsdb.retention.time", "15d"}, "--storage.tsdb.retention.time is a Prometheus flag: write --storage.retention (see barograph serve --help)"},
		{[]string{"serve", "--web.enable-remote-write-receiver"}, "--web.enable-remote-write-receiver is a Prometheus flag: remove it, since a node accepts remote write from every client that may write (see barograph serve --help)"},
		{[]string{"serve", "--storage.tsdb.wal-compression"}, "--storage.tsdb.wal-compression is a Prometheus flag: remove it, since the storage works differently (see barograph serve --help)"},
		{[]string{"serve", "--web.enable-lifecycle=true"}, "--web.enable-lifecycle takes no value: write --web.enable-lifecycle, or --no-web.enable-lifecycle (see barograph serve --help)"},
		{[]string{"serve", "--query.timeout=120"}, `--query.timeout: "120" is not a duration: a unit is missing (like 15s, 5m or 30d) (see barograph serve --help)`},
		{[]string{"serve", "--storage.retention=30days"}, `--storage.retention: "30days" is not a duration: write 30d (see barograph serve --help)`},
		{[]string{"serve", "--storage.retention=300y"}, `--storage.retention: "300y" is too long: the maximum is 292y (see barograph serve --help)`},
		{[]string{"serve", "--query.max-samples=50,000,000"}, `--query.max-samples: "50,000,000" is not a number (like 50000000) (see barograph serve --help)`},
		{[]string{"serve", "--cluster.weight=99999999999"}, `--cluster.weight: 99999999999 is too large (see barograph serve --help)`},
		{[]string{"serve", "--storage.wal-sync=maybe"}, `--storage.wal-sync: enum value must be one of batch,interval,off, got 'maybe' (see barograph serve --help)`},
		{[]string{"fly"}, `expected command but got "fly" (see barograph --help)`},
		{[]string{"serve", "now"}, "unexpected now (see barograph serve --help)"},
	} {
		code, _, errOut := do(tc.args...)
		require.Equal(t, 2, code, tc.args)
		require.Equal(t, "barograph: "+tc.want+"\n", errOut)
	}
}

// The list of Prometheus' flags that serve lacks has none that it has.
func TestPrometheusFlagsAreNotOurs(t *testing.T) {
	app, _ := newApp(cli.Streams{}, promflags.Translation{})
	for _, f := range app.GetCommand("serve").Model().Flags {
		require.Empty(t, promflags.Advice(f.Name), f.Name)
	}
}

func TestStandardInputHasAName(t *testing.T) {
	require.Equal(t, []string{"import", cli.Stdin, "--url=-", "--", "-"}, nameStdin([]string{"import", "-", "--url=-", "--", "-"}))
}
