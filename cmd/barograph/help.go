package main

import (
	"slices"
	"strings"
	"text/template"

	"github.com/alecthomas/kingpin/v2"
)

// helpTopic is a heading of --help, with the first words of its commands or flags. The last topic of a list takes all others.
type helpTopic struct {
	title string
	words []string
}

var (
	commandTopics = []helpTopic{
		{"Running a node", []string{"serve", "check", "token", "key"}},
		{"Queries and rules", []string{"query", "rules"}},
		{"Moving data in and out", []string{"import", "compare", "export"}},
		{"Backups", []string{"backup", "restore"}},
		{"Retention and cost", []string{"retention", "usage"}},
		{"Clusters and sites", []string{"cluster"}},
		{"Other commands", nil},
	}

	// serveTopics are for the flags of serve. No other command has enough of them to need headings.
	serveTopics = []helpTopic{
		{"Configuration flags", []string{"config", "alertmanager"}},
		{"Storage flags", []string{"storage"}},
		{"Network flags", []string{"web", "push", "otlp"}},
		{"Cluster flags", []string{"node", "cluster"}},
		{"Query and rule flags", []string{"query", "rules"}},
		{"Other flags", nil},
	}
)

// helpSection is a topic with its commands or flags.
type helpSection[T any] struct {
	Title string
	Items []T
}

// byTopic sorts items into the sections that have any.
func byTopic[T any](topics []helpTopic, items []T, firstWord func(T) string) []helpSection[T] {
	sections := make([]helpSection[T], len(topics))
	for _, item := range items {
		i := slices.IndexFunc(topics, func(t helpTopic) bool { return t.words == nil || slices.Contains(t.words, firstWord(item)) })
		sections[i] = helpSection[T]{Title: topics[i].title, Items: append(sections[i].Items, item)}
	}
	return slices.DeleteFunc(sections, func(s helpSection[T]) bool { return len(s.Items) == 0 })
}

func commandSections(app *kingpin.ApplicationModel) []helpSection[*kingpin.CmdModel] {
	shown := slices.DeleteFunc(app.FlattenedCommands(), func(c *kingpin.CmdModel) bool { return c.Hidden })
	return byTopic(commandTopics, shown, func(c *kingpin.CmdModel) string { return strings.Fields(c.FullCommand)[0] })
}

// flagSections groups the flags of a command, which is nil for the program itself.
func flagSections(command *kingpin.CmdModel, flags []*kingpin.FlagModel) []helpSection[*kingpin.FlagModel] {
	topics := []helpTopic{{title: "Flags"}}
	if command != nil && command.Name == "serve" {
		topics = serveTopics
	}
	return byTopic(topics, flags, func(f *kingpin.FlagModel) string { return strings.Split(f.Name, ".")[0] })
}

// commandRows returns the name of each command, and the first sentence of its help.
func commandRows(commands []*kingpin.CmdModel) (rows [][2]string) {
	for _, c := range commands {
		summary, _, _ := strings.Cut(c.Help, ". ")
		rows = append(rows, [2]string{c.FullCommand, strings.TrimSuffix(summary, ".") + "."})
	}
	return rows
}

// groupHelp replaces the two long lists of kingpin's help with sections.
func groupHelp(app *kingpin.Application) {
	const (
		flagList     = "Flags:\n{{.Context.Flags|FlagsToTwoColumns|FormatTwoColumns}}\n"
		groupedFlags = "{{range FlagSections .Context.SelectedCommand .Context.Flags}}{{.Title}}:\n{{.Items|FlagsToTwoColumns|FormatTwoColumns}}\n{{end}}"

		commandList     = "Commands:\n{{template \"FormatCommands\" .App}}\n"
		groupedCommands = "{{range CommandSections .App}}{{.Title}}:\n{{.Items|CommandRows|FormatTwoColumns}}\n{{end}}" +
			"Run `barograph COMMAND --help` for the flags of a command.\n"
	)
	app.UsageFuncs(template.FuncMap{"FlagSections": flagSections, "CommandSections": commandSections, "CommandRows": commandRows})
	app.UsageTemplate(strings.NewReplacer(flagList, groupedFlags, commandList, groupedCommands).Replace(kingpin.DefaultUsageTemplate))
}
