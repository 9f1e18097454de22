package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/alecthomas/kingpin/v2"
)

var errDeclined = errors.New("nothing was changed")

// confirmation asks before a risky step. Without a terminal it only warns, so that scripts keep working.
type confirmation struct{ yes bool }

func (c *confirmation) register(clause *kingpin.CmdClause) {
	clause.Flag("yes", "Do not ask for confirmation on a terminal.").BoolVar(&c.yes)
}

// ask does nothing if the risk is empty.
func (c *confirmation) ask(s streams, risk string) error {
	if risk == "" {
		return nil
	}
	fmt.Fprintf(s.err, "warning: %s\n", escape(risk))
	if c.yes || !isTerminal(s.err) || !isTerminal(os.Stdin) {
		return nil
	}
	fmt.Fprint(s.err, "Continue? [y/N] ")
	return readConsent(os.Stdin)
}

func readConsent(in io.Reader) error {
	line, _ := bufio.NewReader(in).ReadString('\n') // The end of the input declines.
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return errDeclined
	}
	return nil
}
