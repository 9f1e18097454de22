package problems

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/cluster"
)

// address is a placeholder in commands for the URL of the node, which only the client knows.
const address = "\x00"

// Quote quotes a text as one word of a shell command.
func Quote(s string) string {
	plain := func(r rune) bool {
		return r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("_@%+=:,./-"+address, r)
	}
	if s != "" && strings.TrimFunc(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// argument returns the name of a node for a command line. It returns the node's ID if the name is not unique, cannot be typed, or would be parsed as a flag or a file of
// arguments.
func (l *list) argument(n *cluster.NodeStatus) string {
	same := 0
	for i := range l.Status.Nodes {
		if l.Status.Nodes[i].Name == n.Name {
			same++
		}
	}
	if n.Name == "" || same > 1 || strings.ContainsAny(n.Name[:1], "-@") || strings.ContainsFunc(n.Name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return Quote(n.ID)
	}
	return Quote(n.Name)
}

// clusterCommand returns a `barograph cluster` command.
func (l *list) clusterCommand(words ...string) string {
	return "barograph cluster " + strings.Join(words, " ") + " --url=" + address
}

// join returns words as a list in a sentence: a, b and c.
func join(words []string, last string) string {
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " " + last + " " + words[n-1]
	}
	return strings.Join(words, "")
}

// throughAdmin ends a sentence that introduces a command of the admin API.
func (l *list) throughAdmin(sentence string) string {
	if l.Admin {
		return sentence + ":"
	}
	return sentence + " (through a node that runs with --web.enable-admin-api):"
}

// maxNamed is the number of nodes that a sentence names before it only counts them.
const maxNamed = 3

// joinOrCount names some nodes, or counts them if there are many.
func joinOrCount(nodes []string) string {
	if len(nodes) > maxNamed {
		return fmt.Sprint(len(nodes), " nodes")
	}
	return join(nodes, "and")
}

// differ lists the live nodes by a value that they do not all share; "" if they do.
func (l *list) differ(several, one string, value func(*cluster.NodeStatus) string) string {
	by := map[string][]string{}
	for _, n := range l.alive {
		if value(n) != "" {
			by[value(n)] = append(by[value(n)], n.Name)
		}
	}
	if len(by) < 2 {
		return ""
	}
	var parts []string
	for v, nodes := range by {
		verb := several
		if len(nodes) == 1 {
			verb = one
		}
		parts = append(parts, fmt.Sprintf("%s %s %s", join(nodes, "and"), verb, v))
	}
	slices.Sort(parts)
	return join(parts, "and")
}

// others formats a sentence about the remaining cases of a problem, with a leading space, unless there is only one.
func others(count int64, format string) string {
	if count <= 1 {
		return ""
	}
	return " " + fmt.Sprintf(format, count-1)
}

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// size formats a number of bytes.
func size(bytes int64) string {
	return units.Base2Bytes(bytes).Round(1).String()
}

// timeText formats a time for a sentence.
func timeText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// roughly formats a number of seconds in the largest unit of which there are at least two.
func roughly(seconds int64) string {
	for _, unit := range []struct {
		name    string
		seconds int64
	}{{"days", 86400}, {"hours", 3600}, {"minutes", 60}} {
		if seconds >= 2*unit.seconds {
			return fmt.Sprint(seconds/unit.seconds, " ", unit.name)
		}
	}
	return "a minute"
}

// absolute returns the absolute path, since users run commands in other directories than the node's.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}
