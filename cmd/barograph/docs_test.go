package main

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// docs/reference/configuration.md has every flag of serve.
func TestDocsOfFlags(t *testing.T) {
	testenv.NoRace(t)
	text, err := os.ReadFile("../../docs/reference/configuration.md")
	require.NoError(t, err)
	_, commands := newApp(cli.Streams{Out: io.Discard, Err: io.Discard}, promflags.Translation{})
	require.Equal(t, "serve", commands[0].clause.FullCommand())
	for _, f := range commands[0].clause.Model().Flags {
		require.Contains(t, string(text), "| `--"+f.Name+"` |", "docs/reference/configuration.md lacks --%s", f.Name)
	}
}
