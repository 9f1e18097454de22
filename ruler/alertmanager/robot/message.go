package robot

import (
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// Message is what a robot posts. Only DingTalk shows the title, in its list of chats.
type Message struct{ Title, Text string }

var (
	link   = regexp.MustCompile(`https?://[!#-;=?-~]+`)
	inLink = strings.NewReplacer("@", "%40", "[", "%5B", "]", "%5D", "*", "%2A", "`", "%60")
)

// Escape replaces the characters with which a text could mention someone, hide the target of a link, or begin a line of its own.
// The services have no escape sequences, so it uses their full-width forms, and within URLs percent-encoding.
func Escape(text string) string {
	text = link.ReplaceAllStringFunc(text, inLink.Replace)
	const fullWidth = '＠' - '@'
	return strings.Map(func(r rune) rune {
		switch {
		case strings.ContainsRune("<@[]*`", r):
			return r + fullWidth
		case unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control):
			return ' '
		}
		return r
	}, text)
}

const (
	maxTitleBytes = 256
	// maxAlerts is more than fit into any message that describes them.
	maxAlerts = 1000
)

// Compose returns a message about as many alerts as fit, which says how many are left out. render returns the text for the first n.
// If even one alert is too long, the text is cut.
func (r *Robot) Compose(title string, alerts int, render func(n int) (string, error)) (m Message, err error) {
	m.Title = cut(title, maxTitleBytes)
	with := func(text string, shown int) Message {
		if shown < alerts {
			text += fmt.Sprintf("\n\n… and %d more", alerts-shown)
		}
		return Message{m.Title, r.withMentions(text)}
	}
	try := func(n int) (text string) {
		if err == nil {
			text, err = render(n)
		}
		return text
	}
	shown := min(alerts, maxAlerts)
	text := try(shown)
	if !r.fits(with(text, shown)) {
		shown = max(1, sort.Search(shown-1, func(i int) bool { return !r.fits(with(try(i+1), i+1)) }))
		text = try(shown)
	}
	if !r.fits(with(text, shown)) {
		text = cut(text, sort.Search(len(text), func(n int) bool { return !r.fits(with(cut(text, n+1), shown)) }))
	}
	return with(text, shown), err
}

// people returns those whom the robot mentions one by one.
func (r *Robot) people() []string { return slices.Concat(r.config.AtMobiles, r.config.AtUserIDs) }

// withMentions appends the people that a text lacks. DingTalk alerts only those who are in both the text and the object "at".
func (r *Robot) withMentions(text string) string {
	words := strings.Fields(text)
	missing := slices.DeleteFunc(r.people(), func(person string) bool { return slices.Contains(words, "@"+person) })
	if len(missing) == 0 {
		return text
	}
	return text + "\n\n@" + strings.Join(missing, " @")
}

// fits reports whether the service accepts a message, together with the list of its mentions.
func (r *Robot) fits(m Message) bool {
	m.Text += strings.Join(r.people(), `","`)
	return r.dialect.fits(m)
}

// cut shortens a text to some bytes and an ellipsis.
func cut(text string, bytes int) string { return excerpt.Head(text, bytes, "…") }
