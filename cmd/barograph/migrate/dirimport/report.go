package dirimport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// maxListed is how many pieces of unreadable data are listed. Any more are only counted.
const maxListed = 20

// losses collects what an import leaves out.
type losses struct {
	listed   []string
	unread   int // how many of these are unreadable data
	unlisted int
}

// add lists something of which there are few, and which the user must see.
func (l *losses) add(format string, args ...any) {
	l.listed = append(l.listed, oneLine(fmt.Sprintf(format, args...)))
}

// addUnreadable lists data that could not be read. A chunk that spans two time ranges is listed once.
func (l *losses) addUnreadable(err error) {
	if l.unread == maxListed {
		l.unlisted++
	} else if text := oneLine(err.Error()); !slices.Contains(l.listed, text) {
		l.listed, l.unread = append(l.listed, text), l.unread+1
	}
}

// err returns the list, or nil if it is empty.
func (l *losses) err() error {
	if len(l.listed) == 0 {
		return nil
	}
	text := "the following data was not imported:\n  - " + strings.Join(l.listed, "\n  - ")
	if l.unlisted > 0 {
		text += fmt.Sprintf("\n  - %d more chunks, series or files that could not be read", l.unlisted)
	}
	return errors.New(text)
}

// oneLine keeps the text of files and servers from adding lines to a list.
func oneLine(s string) string { return strings.ReplaceAll(s, "\n", `\n`) }

// counted returns a number with its noun.
func counted[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// date formats a time for a message.
func date(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }

func between(s series.Span) string { return fmt.Sprintf("from %s to %s", date(s.Mint), date(s.Maxt)) }
