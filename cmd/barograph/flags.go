package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
)

// nameStdin replaces - by the name of the standard input, since kingpin takes a single - for an empty argument.
func nameStdin(args []string) []string {
	args = slices.Clone(args)
	for i, a := range args {
		switch a {
		case "--":
			return args
		case "-":
			args[i] = cli.Stdin
		}
	}
	return args
}

// complaint explains an error in the command line, and names the command's help.
func complaint(args []string, err error) string {
	app, _ := newApp(cli.Streams{}, promflags.Translation{})
	line, _ := app.ParseContext(args) // err is this call's error.
	help := "barograph"
	if line != nil && line.SelectedCommand != nil {
		help += " " + line.SelectedCommand.FullCommand()
	}
	text := err.Error()
	if name, unknown := strings.CutPrefix(text, "unknown long flag '--"); unknown {
		if answer := promflags.Advice(strings.TrimSuffix(name, "'")); answer != "" && help == "barograph serve" {
			text = answer
		}
	} else if value, extra := strings.CutPrefix(text, "unexpected "); extra {
		if name := switched(args, value); name != "" {
			text = fmt.Sprintf("--%s takes no value: write --%s, or --no-%s", name, name, name)
		}
	} else if line != nil {
		text = blamed(line, err)
	}
	return fmt.Sprintf("%s (see %s --help)", text, help)
}

// blamed adds the name of the flag or argument to an error about its value, which kingpin omits.
func blamed(line *kingpin.ParseContext, err error) string {
	for _, e := range line.Elements {
		var (
			value kingpin.Value
			name  string
		)
		switch clause := e.Clause.(type) {
		case *kingpin.FlagClause:
			value, name = clause.Model().Value, "--"+clause.Model().Name
		case *kingpin.ArgClause:
			value, name = clause.Model().Value, clause.Model().Name
		}
		if value == nil || e.Value == nil {
			continue
		}
		wrong := value.Set(*e.Value)
		if wrong == nil || wrong.Error() != err.Error() {
			continue
		}
		var number *strconv.NumError
		switch {
		case errors.As(wrong, &number) && errors.Is(number, strconv.ErrRange):
			return fmt.Sprintf("%s: %s is too large", name, number.Num)
		case errors.As(wrong, &number):
			return fmt.Sprintf("%s: %q is not a number (like 50000000)", name, number.Num)
		}
		return name + ": " + wrong.Error()
	}
	return err.Error()
}

// switched returns the flag that was given a value but takes none; "" if that is not the error.
func switched(args []string, value string) string {
	for _, a := range args {
		if name, is, ok := strings.Cut(a, "="); ok && is == value && (is == "true" || is == "false") && strings.HasPrefix(name, "--") {
			return name[2:]
		}
	}
	return ""
}
