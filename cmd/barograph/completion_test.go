package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// fish completes commands with their help, flags of the given command alone, choices, and names of files.
func TestFishCompletion(t *testing.T) {
	code, script, _ := do(fishFlag)
	require.Zero(t, code)
	_, commands := newApp(cli.Streams{}, promflags.Translation{})
	for _, c := range commands {
		for _, f := range c.clause.Model().Flags {
			require.Regexp(t, `-n '__barograph_words -m `+c.clause.FullCommand()+`' -l (no-)?`+f.Name+" ", script)
		}
	}
	fish := testenv.Program(t, "fish")
	for line, want := range map[string]string{
		"barograph ser":                        "serve\tRun a node.",
		"barograph cluster ":                   "drain\tMove all shards off a node, so that it can be removed for good. A restart needs no drain.",
		"barograph query range --format=":      "--format=json\tOutput format: table, json,",
		"barograph query range --format ":      "json\tOutput format: table, json,",
		"barograph check rules completion_tes": "completion_test.go",
		"barograph serve --config.file=mai":    "--config.file=main.go\n",
		"barograph cluster drain n1 --no":      "--no-wait\tWait until the node is empty, and show the progress.",
		"barograph query instant --explai":     "--explain\t",
	} {
		cmd := exec.Command(fish, "--no-config", "-c", "source; complete -C'"+line+"'")
		cmd.Stdin = strings.NewReader(script)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err)
		require.Contains(t, "\n"+string(out), "\n"+want, line)
		require.NotContains(t, string(out), "--storage.path", line)
	}
}
