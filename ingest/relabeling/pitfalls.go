package relabeling

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"
)

// Subject is what a list of rules is applied to.
type Subject int

const (
	// TargetsOrAlerts have no metric name.
	TargetsOrAlerts Subject = iota
	// Series are scraped, or sent by remote write.
	Series
	// Received are the series that clients send.
	Received
)

// emptyAlternative finds a | in a regular expression that has nothing on one of its sides.
var emptyAlternative = regexp.MustCompile(`(^|[(|]|\(\?:)\||\|($|\))`)

// Pitfall says why a rule is probably a mistake. It returns "" for most.
func Pitfall(c *relabel.Config, subject Subject) string {
	all := "everything"
	if subject == Received {
		all = "all series"
	}
	text := c.Regex.String()
	drops, keeps := c.Action == relabel.Drop, c.Action == relabel.Keep
	matchesAnything := text == "(.*)" || text == ".*"

	switch {
	case strings.HasSuffix(text, "\n"):
		return "has a regex that ends with a line break, which values rarely do; in YAML, write >- or |- instead of > or |"
	case strings.Trim(text, "“”„‘’") != text:
		return "has a regex in curly quotes, which count as part of it; use straight quotes"
	case drops && matchesAnything:
		return "has no regex, or one that matches any value, so it drops " + all
	case (drops || keeps) && len(c.SourceLabels) == 0:
		return "has no source_labels, so it drops either " + all + " or nothing"
	case keeps && matchesAnything && subject == Received: // Generated scrape configurations have such rules.
		return "has no regex, or one that matches any value, so it keeps all series"
	case c.Action == relabel.LabelDrop && matchesAnything && subject == TargetsOrAlerts:
		return "has no regex, or one that matches any name, so it removes all labels"
	case drops && len(c.SourceLabels) == 1 && !ofName(c) && emptyAlternative.MatchString(text) && c.Regex.MatchString(""):
		return "has a regex with an empty alternative, so it also drops whatever lacks the label " + string(c.SourceLabels[0])
	case subject != TargetsOrAlerts:
		return seriesPitfall(c)
	}
	return ""
}

// seriesPitfall finds the mistakes that follow from series having a name, and no labels of service discovery.
func seriesPitfall(c *relabel.Config) string {
	text := c.Regex.String()
	drops, keeps := c.Action == relabel.Drop, c.Action == relabel.Keep
	blank := strings.TrimSpace(text) == ""
	onlyMeta := !slices.ContainsFunc(c.SourceLabels, func(name model.LabelName) bool { return !strings.HasPrefix(string(name), model.MetaLabelPrefix) })

	switch {
	case keeps && ofName(c) && blank:
		return "has an empty regex, which matches no metric name, so it drops all series"
	case drops && ofName(c) && blank:
		return "has an empty regex, which matches no metric name, so it drops nothing"
	case drops && ofName(c) && (text == ".+" || text == "(.+)"):
		return "matches any metric name, so it drops all series"
	case keeps && onlyMeta:
		return "reads only __meta_ labels, which targets have but series do not, so it drops either all series or none"
	case c.Action == relabel.LabelDrop && c.Regex.MatchString(model.MetricNameLabel), c.Action == relabel.LabelKeep && !c.Regex.MatchString(model.MetricNameLabel):
		return "removes __name__, so all series are rejected"
	}
	return ""
}
