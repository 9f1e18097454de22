package main

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
)

// tokenPrefix lets people and secret scanners recognize a token.
const tokenPrefix = "bgt_"

// tokenMaker has the parameters of barograph token new.
type tokenMaker struct {
	name, file string
	roles      []string
}

func tokenCommand(app *kingpin.Application) command {
	clause := app.Command("token", "Manage the tokens of users.").
		Command("new", "Generate a random token, and show the entry for barograph.access.users. No node is contacted.")
	m := &tokenMaker{}
	clause.Flag("file", "Write the token to this new file, which only its owner can read. Default: print the token.").PlaceHolder("FILE").StringVar(&m.file)
	clause.Flag("role", "Role to show in the entry, one of "+strings.Join(access.RoleNames(), ", ")+". Can be repeated.").
		Default("read").EnumsVar(&m.roles, access.RoleNames()...)
	clause.Arg("name", "Name of the user to show in the entry.").Default("NAME").StringVar(&m.name)
	return command{clause: clause, run: m.run}
}

// run prints either the token or the entry to standard output, so that scripts can capture it.
func (m *tokenMaker) run(s cli.Streams) error {
	random := make([]byte, 32)
	_, _ = rand.Read(random) // It never fails.
	token := tokenPrefix + base64.RawURLEncoding.EncodeToString(random)
	entry := fmt.Sprintf("- {name: %q, roles: [%s], scope: all, token_sha256: [\"%x\"]}\n", m.name, strings.Join(m.roles, ", "), sha256.Sum256([]byte(token)))
	const advice = "Add this entry to barograph.access.users in the configuration file of every node, and reload them:"
	if m.file == "" {
		_, err := fmt.Fprintln(s.Out, token)
		fmt.Fprintf(s.Err, "%s\n%s", advice, entry)
		return err
	}
	path, err := filepath.Abs(m.file)
	if err != nil {
		return fmt.Errorf("--file: %w", err)
	}
	if err := cli.WriteSecret(m.file, token+"\n"); err != nil {
		return err
	}
	fmt.Fprintf(s.Err, "Wrote the token to %s. %s\n", m.file, advice)
	_, err = io.WriteString(s.Out, entry)
	fmt.Fprintf(s.Err, "If the nodes can read the file, you can use token_file: %q instead of token_sha256.\n", path)
	return err
}
