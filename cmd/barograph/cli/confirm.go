package cli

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

// Confirmation asks before a risky step. Without a terminal it only warns, so that scripts keep working.
type Confirmation struct{ yes bool }

// Register defines the flag --yes.
func (c *Confirmation) Register(clause *kingpin.CmdClause) {
	clause.Flag("yes", "Do not ask for confirmation on a terminal.").BoolVar(&c.yes)
}

// Ask warns of a risk, and returns an error if the user declines it. It does nothing if the risk is empty.
func (c *Confirmation) Ask(s Streams, risk string) error {
	if risk == "" {
		return nil
	}
	fmt.Fprintf(s.Err, "warning: %s\n", Escape(risk))
	if c.yes || !IsTerminal(s.Err) || !IsTerminal(os.Stdin) {
		return nil
	}
	fmt.Fprint(s.Err, "Continue? [y/N] ")
	return readConsent(os.Stdin)
}

func readConsent(in io.Reader) error {
	line, _ := bufio.NewReader(in).ReadString('\n') // The end of the input declines.
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return errDeclined
	}
	return nil
}
