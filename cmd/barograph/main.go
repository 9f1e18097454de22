package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	_ "time/tzdata" // The image has no zone files, and alertmanager.yml, templates and TZ can name a time zone.

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	_ "github.com/barograph-db/barograph/cmd/barograph/process/hangup" // ignores SIGHUP until serve handles it
	"github.com/barograph-db/barograph/cmd/internal/buildversion"
	"github.com/barograph-db/barograph/storage/base/filemode"
	"github.com/barograph-db/barograph/storage/base/printable"
)

func main() {
	if len(os.Args) > 1 && (os.Args[1] == "serve" || promflags.Recognize(os.Args[1:])) {
		slacken()
	}
	keepFilesPrivate()
	buildversion.Set()
	os.Exit(run(os.Args[1:], cli.Streams{Out: os.Stdout, Err: os.Stderr}))
}

// keepFilesPrivate adds the rights of other users to the umask, which also covers the files that libraries create.
func keepFilesPrivate() {
	syscall.Umask(syscall.Umask(filemode.Others) | filemode.Others)
}

// command is a subcommand and its function.
type command struct {
	clause *kingpin.CmdClause
	run    func(cli.Streams) error
}

// newApp defines the command line. prometheus is its translation, if it has Prometheus' form.
func newApp(s cli.Streams, prometheus promflags.Translation) (*kingpin.Application, []command) {
	app := kingpin.New("barograph", "A Prometheus-compatible time-series database.")
	app.HelpFlag.Short('h')
	groupHelp(app)
	app.UsageWriter(cli.Unescaped(s.Out)).ErrorWriter(s.Err) // kingpin needs the file to find the width of the terminal.
	return app, slices.Concat(
		[]command{serveCommand(app, prometheus)},
		checkCommands(app),
		[]command{importCommand(app), exportCommand(app), restoreCommand(app), compareCommand(app)},
		queryCommands(app),
		[]command{tokenCommand(app), keyCommand(app), usageCommand(app), versionCommand(app)},
		backupCommands(app),
		clusterCommands(app),
		retentionCommands(app),
		rulesCommands(app),
	)
}

// run parses the command line, runs its command and returns the exit code: 1 if the command fails, 2 if the command
// line is wrong.
func run(args []string, s cli.Streams) int {
	s = cli.Streams{Out: printable.Writer{To: s.Out}, Err: printable.Writer{To: s.Err}}
	if slices.Equal(args, []string{"--version"}) { // Other servers have this flag. A real flag would be accepted by every command.
		args = []string{"version"}
	}
	var prometheus promflags.Translation
	if promflags.Recognize(args) {
		translated, err := promflags.Translate(args)
		if err != nil {
			fmt.Fprintf(s.Err, "barograph: %v\n", err)
			return 2
		}
		args, prometheus = append([]string{"serve"}, translated.Args...), translated
	}
	args = nameStdin(args)
	app, commands := newApp(s, prometheus)
	if slices.Equal(args, []string{fishFlag}) {
		_, _ = io.WriteString(s.Out, fishScript(app, commands))
		return 0
	}
	code := -1 // set when kingpin has finished the command itself, as with --help
	app.Terminate(func(c int) {
		code = c
		app.UsageWriter(io.Discard) // Parse continues, and would print the help again because there is no command.
	})
	selected, err := app.Parse(args)
	// Beside --help, other commands lack their arguments. serve has none, so the Helm chart can check its flags that way.
	badServeFlag := err != nil && len(args) > 0 && args[0] == "serve"
	switch {
	case code >= 0 && !badServeFlag:
		return code
	case err != nil:
		fmt.Fprintf(s.Err, "barograph: %s\n", complaint(args, err))
		return 2
	}
	for _, c := range commands {
		if c.clause.FullCommand() != selected {
			continue
		}
		if err := c.run(s); err != nil {
			if !errors.Is(err, cli.ErrSilent) {
				fmt.Fprintf(s.Err, "barograph: %v\n", err)
			}
			return 1
		}
	}
	return 0
}

func versionCommand(app *kingpin.Application) command {
	return command{
		clause: app.Command("version", "Print the version."),
		run: func(s cli.Streams) error {
			_, err := fmt.Fprintln(s.Out, version.Print("barograph"))
			return err
		},
	}
}
