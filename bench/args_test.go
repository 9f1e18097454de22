package main

import (
	"flag"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func mustParse(t *testing.T, line string) (string, *settings) {
	t.Helper()
	cmd, s, err := parseArgs(strings.Fields(line))
	require.NoError(t, err, line)
	return cmd.name, s
}

func TestBothFormsMeanTheSame(t *testing.T) {
	for _, c := range []struct{ withCommand, flagsOnly string }{
		{"compare", ""},
		{
			"compare -barograph b -dir d -baseline old -targets barograph -scenarios day -clusters 1x0,3x3 -measure -runs 2 -series 5 -span 1m",
			"-barograph b -dir d -baseline old -targets barograph -scenarios day -clusters 1x0,3x3 -measure -runs 2 -series 5 -span 1m",
		},
		{
			"compare -per-series 3 -kill-after 0 -clients-for 1s -interval 1m -batch 7 -connections 12 -seed 9 -repeat 0",
			"-per-series 3 -kill-after 0 -clients-for 1s -interval 1m -batch 7 -connections 12 -seed 9 -repeat 0",
		},
		{"live -for 1m -clusters 3x3", "-live -live-for 1m -clusters 3x3"},
		{"rules -groups 5 -group-interval 1s -interval 2s -for 3s", "-rules -rules-groups 5 -rules-interval 1s -interval 2s -rules-for 3s"},
		{
			"pushes -groups 5 -series 6 -interval 1s -for 2s -reconnect",
			"-pushes -pushes-groups 5 -pushes-series 6 -pushes-interval 1s -pushes-for 2s -pushes-reconnect",
		},
		{"remote-write", "-remote-write=latency,catch-up"},
		{"remote-write -parts latency -for 1s", "-remote-write latency -remote-write-for 1s"},
		{"backup", "-backup=cpu,age,transfer"},
		{"backup -parts age -every 1m", "-backup age -backup-every 1m"},
		{
			"scale -nodes 3,48 -for 1s -rate 0.5 -ready-timeout 2s -victoria v -profiles p",
			"-scale 3,48 -scale-for 1s -scale-rate 0.5 -scale-ready-timeout 2s -scale-victoria v -scale-profiles p",
		},
		{
			"soak -parts away -away 1m -seal-rounds 5 -series-bytes 6 -series 7",
			"-soak -soak-parts away -soak-away 1m -soak-seal-rounds 5 -soak-series-bytes 6 -series 7",
		},
		{
			"overload -nodes 6 -senders 99 -for 1s -upgrade -retry-after ignore",
			"-overload -overload-nodes 6 -overload-senders 99 -overload-for 1s -overload-upgrade -overload-retry-after ignore",
		},
		{"soak", "-live -overload -soak"},
	} {
		wantName, want := mustParse(t, c.withCommand)
		name, got := mustParse(t, c.flagsOnly)
		require.Equal(t, strings.Fields(c.withCommand)[0], wantName)
		require.Equal(t, wantName, name, c.flagsOnly)
		require.Equal(t, want, got, c.flagsOnly)
	}
}

func TestEmptyFlagsSelectNothing(t *testing.T) {
	name, s := mustParse(t, "-overload=false -scale= -backup= -clusters=")
	require.Equal(t, "compare", name)
	require.Empty(t, s.clusters)
}

func TestFlagsReachTheirSettings(t *testing.T) {
	_, s := mustParse(t, "overload -nodes 6 -batch 7")
	require.Equal(t, overloadRun{sizes: "6", senders: 1000, retryAfter: "obey,ignore", span: 30 * time.Second}, s.overload)
	require.Equal(t, 7, s.batch)

	want := kubernetesOptions{pods: 5, days: 6, folders: "q", details: true}
	_, s = mustParse(t, "kubernetes -pods 5 -days 6 -queries q -details")
	require.Equal(t, want, s.kubernetes)
	_, s = mustParse(t, "-scenarios kubernetes -kubernetes-pods 5 -kubernetes-days 6 -kubernetes-queries q -kubernetes-details")
	require.Equal(t, want, s.kubernetes)
	_, s = mustParse(t, "compare -scenarios kubernetes")
	require.Equal(t, kubernetesOptions{pods: 600, days: 3}, s.kubernetes)
}

func TestInvalidArguments(t *testing.T) {
	for line, want := range map[string]string{
		"overlord":             `there is no command "overlord"`,
		"help overlord":        `there is no command "overlord"`,
		"overload -repeat 3":   "not defined: -repeat",
		"-seed 2 overload":     `unexpected argument "overload"`,
		"overload soak":        `unexpected argument "soak"`,
		"live -clusters three": `invalid value "three"`,
	} {
		_, _, err := parseArgs(strings.Fields(line))
		require.ErrorContains(t, err, want, line)
		require.NotErrorIs(t, err, flag.ErrHelp, line)
	}
}

func TestHelp(t *testing.T) {
	help := func(args ...string) string {
		var out strings.Builder
		require.NoError(t, run(args, &out))
		return out.String()
	}

	overview := help("help")
	require.Equal(t, overview, help("-h"))
	for _, cmd := range commands {
		require.Contains(t, overview, "\n  "+cmd.name+" ")
		require.Contains(t, help("help", cmd.name), "Usage: bench "+cmd.name+" ")
		require.Equal(t, help("help", cmd.name), help(cmd.name, "-h"))
	}

	flags := regexp.MustCompile(`(?m)^  -\S+`).FindAllString(help("help", "pushes"), -1)
	want := "-barograph -batch -dir -for -groups -interval -reconnect -series"
	require.Equal(t, strings.Fields(want), strings.Fields(strings.Join(flags, "")))
}
