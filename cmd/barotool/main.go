package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cmd/internal/buildversion"
)

func main() {
	buildversion.Set()
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// errDamaged ends the process with exit code 1. The corrupt data was already reported.
var errDamaged = errors.New("the data is corrupt")

// run parses the command line, runs its command and returns the exit code: 1 if the command fails or finds corrupt
// data, 2 if the command line is wrong.
func run(args []string, stdout, stderr io.Writer) int {
	app := kingpin.New("barotool", "Inspect Barograph's data files.")
	app.HelpFlag.Short('h')
	app.UsageWriter(stdout).ErrorWriter(stderr)
	code := -1 // set when kingpin has finished the command itself, as with --help
	app.Terminate(func(c int) { code = c })
	app.Version(version.Print("barotool"))
	d := newDump(app)
	_, err := app.Parse(args)
	switch {
	case code >= 0:
		return code
	case err != nil:
		fmt.Fprintf(stderr, "barotool: %v (see barotool --help)\n", err)
		return 2
	}
	out := bufio.NewWriter(stdout)
	d.out = out
	err = errors.Join(d.run(), out.Flush())
	if err == nil && d.damaged {
		err = errDamaged
	}
	if err != nil {
		fmt.Fprintf(stderr, "barotool: %v\n", err)
		return 1
	}
	return 0
}
