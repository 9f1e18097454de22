package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// parseArgs returns the command to run and its settings. With flag.ErrHelp, it returns the command that help is wanted for, or
// nil for an overview.
func parseArgs(args []string) (*command, *settings, error) {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return parseWithoutCommand(args)
	}

	name, flags := args[0], args[1:]
	if name == "help" {
		if len(flags) == 0 {
			return nil, nil, flag.ErrHelp
		}
		name, flags = flags[0], []string{"-help"}
	}
	cmd := commandNamed(name)
	if cmd == nil {
		return nil, nil, fmt.Errorf("there is no command %q", name)
	}

	s := defaultSettings()
	return cmd, s, parseFlags(cmd.flags(s), flags)
}

// defaultSettings returns the defaults of all flags. Those of other commands count too: "compare" can run the scenario "kubernetes".
func defaultSettings() *settings {
	s := &settings{}
	s.allFlags()
	return s
}

func parseFlags(fs *flag.FlagSet, args []string) error {
	fs.SetOutput(io.Discard) // The caller reports errors and prints the help.
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q: a command goes before all flags", fs.Arg(0))
	}
	return nil
}

func newFlagSet() *flag.FlagSet { return flag.NewFlagSet("bench", flag.ContinueOnError) }

// flags returns the flags of a command, which store their values in s.
func (c *command) flags(s *settings) *flag.FlagSet {
	shared := newFlagSet()
	s.sharedFlags(shared)

	fs := c.ownFlags(s)
	for _, name := range slices.Concat(commonFlags, c.shared) {
		f := shared.Lookup(name)
		fs.Var(f.Value, f.Name, f.Usage)
	}
	return fs
}

func (c *command) ownFlags(s *settings) *flag.FlagSet {
	fs := newFlagSet()
	if c.own != nil {
		c.own(s, fs)
	}
	return fs
}

// selectable are the commands that a flag of the same name selects. If several are given, the first in this list runs.
var selectable = []string{"scale", "backup", "remote-write", "soak", "overload", "pushes", "rules", "live"}

// irregularNames has the flags whose name without a command is not COMMAND-FLAG. Three of them also select their command.
var irregularNames = map[string]string{
	"scale-nodes":          "scale",
	"backup-parts":         "backup",
	"remote-write-parts":   "remote-write",
	"rules-group-interval": "rules-interval",
}

// allFlags returns the flags of a command line without a command: the shared ones, and those of each command with its name as a
// prefix. So "-overload -overload-nodes 6" means "overload -nodes 6".
func (s *settings) allFlags() *flag.FlagSet {
	fs := newFlagSet()
	s.sharedFlags(fs)
	for _, cmd := range commands {
		cmd.ownFlags(s).VisitAll(func(f *flag.Flag) {
			name := cmd.name + "-" + f.Name
			fs.Var(f.Value, cmp.Or(irregularNames[name], name), f.Usage)
		})
	}
	for _, name := range selectable {
		if fs.Lookup(name) == nil {
			fs.Bool(name, false, commandNamed(name).summary)
		}
	}
	return fs
}

func parseWithoutCommand(args []string) (*command, *settings, error) {
	s := &settings{}
	fs := s.allFlags()
	if err := parseFlags(fs, args); err != nil {
		return nil, nil, err
	}

	enabled := map[string]bool{}
	fs.Visit(func(f *flag.Flag) {
		value := f.Value.String()
		enabled[f.Name] = value != "" && value != "false"
	})
	for _, name := range selectable {
		if enabled[name] {
			return commandNamed(name), s, nil
		}
	}
	return commandNamed(defaultCommand), s, nil
}

// printHelp describes a command, or lists all commands if it is nil.
func printHelp(out io.Writer, cmd *command) {
	if cmd != nil {
		fmt.Fprintf(out, "Usage: bench %s [FLAGS]\n\n%s%s.\n\nFlags:\n", cmd.name, strings.ToUpper(cmd.summary[:1]), cmd.summary[1:])
		fs := cmd.flags(&settings{})
		fs.SetOutput(out)
		fs.PrintDefaults()
		return
	}

	fmt.Fprint(out, "Usage: bench [COMMAND] [FLAGS]\n\nCommands:\n")
	for _, c := range commands {
		fmt.Fprintf(out, "  %-14s%s\n", c.name, c.summary)
	}
	fmt.Fprintf(out, "\nThe default command is %s. \"bench help COMMAND\" lists the flags of a command.\n", defaultCommand)
	fmt.Fprintln(out, `Flags can select a command too: "bench -overload -overload-nodes 6" means "bench overload -nodes 6".`)
}
