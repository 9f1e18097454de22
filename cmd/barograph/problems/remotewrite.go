package problems

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// maxRemoteWriteLag is the lag above which a destination is late.
	maxRemoteWriteLag = 5 * time.Minute
	// Gossip has room for the conditions of maxUnusable entries, with names of maxDestinationBytes.
	maxUnusable         = 3
	maxDestinationBytes = 64
)

var remoteWriteOff = &kind{
	id: "remote-write-off", severity: Warning,
	find: func(l *list) {
		if l.RemoteWrite.Unconfirmed {
			what := "cluster"
			if l.Standalone {
				what = "data directory"
			}
			l.add(Problem{
				Text: fmt.Sprintf("No samples are sent to the destinations under remote_write, because this %s comes from a snapshot or from a release that ignored that key.", what),
				Mend: "Set barograph.remote_write.enabled to true to start sending, or to false to leave it off. Then reload the configuration.",
			})
		}
	},
}

var remoteWriteLate = &kind{
	id: "remote-write-late", severity: Warning, wait: later,
	find: func(l *list) {
		for _, d := range l.RemoteWrite.Destinations {
			if d.Lag > maxRemoteWriteLag {
				p := Problem{
					about: d.ID,
					Text:  fmt.Sprintf("Remote write to %s is about %s behind. The samples wait in the storage until they leave the raw retention.", d.ID, roughly(int64(d.Lag.Seconds()))),
					Mend:  "Check the receiver, the link to it, and its entry under remote_write. If there is no error, wait until it has caught up, or raise queue_config.max_shards.",
				}
				if d.Error != "" {
					p.Text += fmt.Sprintf(" The last error was: %s.", strings.TrimSuffix(d.Error, "."))
					p.Mend = "Check the receiver, the link to it, and its entry under remote_write. If the receiver keeps answering 500 " +
						"because the samples are too old for it, set queue_config.sample_age_limit to skip them."
				}
				l.add(p)
			}
		}
	},
}

var remoteWriteRejected = &kind{
	id: "remote-write-rejected", severity: Warning,
	find: func(l *list) {
		for _, d := range l.RemoteWrite.Destinations {
			if d.Rejection != "" {
				l.add(Problem{
					about: d.ID,
					Text:  fmt.Sprintf("Remote write to %s has recently lost samples, which will not be sent again: %s.", d.ID, strings.TrimSuffix(d.Rejection, ".")),
					Mend:  "Check the receiver's limits and the writers' clocks. Drop series that the receiver never accepts with write_relabel_configs.",
				})
			}
		}
	},
}

var remoteWriteRemoved = &kind{
	id: "remote-write-removed", severity: Warning,
	find: func(l *list) {
		for _, backlog := range l.RemoteWrite.Unlisted {
			l.add(Problem{
				about: backlog.Destination,
				Text: fmt.Sprintf("The entry for %s has gone from remote_write. Its backlog, the samples since %s, will be discarded at %s.",
					cmp.Or(backlog.Destination, "a former destination"), timeText(backlog.Since), timeText(backlog.Discard)),
				Mend: "If that is a mistake, bring the entry back before then, and reload the configuration. Otherwise there is nothing to do.",
			})
		}
	},
}

var remoteWriteLost = &kind{
	id: "remote-write-lost", severity: Warning,
	find: func(l *list) {
		for _, loss := range l.RemoteWrite.Losses {
			switch loss.Cause {
			case sender.Unconfirmed, sender.Untracked: // That is remote-write-unconfirmed.
			case sender.Removed:
				l.addLostBacklog(loss, "has given up "+lostSamples(loss)+", because its entry was removed, renamed or turned off, or got another URL",
					"Give entries a name, so that they keep their backlog when other keys change.")
			default:
				l.addLostBacklog(loss, "has given up "+lostSamples(loss)+", because they left the retention before they were sent",
					"Bring the receiver back, or raise the retention.")
			}
		}
	},
}

var remoteWriteUnconfirmed = &kind{
	id: "remote-write-unconfirmed", severity: Warning,
	find: func(l *list) {
		for _, loss := range l.RemoteWrite.Losses {
			switch loss.Cause {
			case sender.Unconfirmed:
				l.addLostBacklog(loss, "may have lost some "+lostSamples(loss)+". The receiver refused requests with repeated samples, and there were too many to send one by one",
					"Check the receiver for gaps in that time. To prevent this, use remote write 2.0, or let the receiver accept out-of-order samples.")
			case sender.Untracked:
				l.addLostBacklog(loss, "has lost track of the last writes before a crash or the loss of a disk. If those had "+lostSamples(loss)+", they were not sent",
					"If a writer was over ten minutes behind then, check the receiver for gaps in its series. Otherwise nothing is missing.")
			}
		}
	},
}

func lostSamples(loss sender.Loss) string {
	date := func(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }
	return fmt.Sprintf("samples from %s to %s", date(loss.Mint), date(loss.Maxt))
}

func (l *list) addLostBacklog(loss sender.Loss, what, mend string) {
	l.add(Problem{
		about: loss.Destination + " " + string(loss.Cause),
		Text:  fmt.Sprintf("Remote write to %s %s.", cmp.Or(loss.Destination, "a former destination"), what),
		Mend:  mend + " This problem ends an hour after the loss.",
	})
}

// unusableDestination is an entry of remote_write that a node leaves out.
type unusableDestination struct {
	name, cause string
	total       int64 // on this node
}

func (d *unusableDestination) layout() layout {
	return layout{count: &d.total, lines: []any{&d.name, &d.cause}}
}

// remoteWriteUnusable is a condition, since nodes may have different files. It is listed once for each entry.
var remoteWriteUnusable = &condition[unusableDestination]{
	id: "remote-write-unusable", severity: Warning, position: 360,
	detect: func(s *nodeState) (all []unusableDestination) {
		destinations := slices.Clone(from(s.RemoteWrite, RemoteWrite.Overview).Destinations)
		unusable := slices.DeleteFunc(destinations, func(d sender.Status) bool { return d.State != sender.Unusable })
		for _, d := range unusable[:min(len(unusable), maxUnusable)] {
			all = append(all, unusableDestination{excerpt.Head(d.ID, maxDestinationBytes, "…"), d.Error, int64(len(unusable))})
		}
		return all
	},
	summarize: func(l *list, reports []report[unusableDestination]) {
		nodes, shown := map[string][]string{}, map[string]report[unusableDestination]{}
		for _, r := range reports {
			name := r.payload.name
			if nodes[name] == nil || r.node.ID == l.Status.Self { // Gossip shortens the errors of other nodes.
				shown[name] = r
			}
			nodes[name] = append(nodes[name], r.node.Name)
		}

		for _, name := range slices.Sorted(maps.Keys(nodes)) {
			d := shown[name].payload
			p := Problem{
				about: name, Since: shown[name].Since,
				Text: fmt.Sprintf("The entry %q of remote_write is left out on %s: %s.", name, joinOrCount(nodes[name]), strings.TrimSuffix(d.cause, ".")),
				Mend: "Correct or remove the entry, and reload the configuration. If a file is missing, it is enough to create it.",
			}
			if d.total > maxUnusable {
				p.Text += fmt.Sprintf(" In all, %d entries are left out; /api/v1/status/remote_write lists them.", d.total)
			}
			l.add(p)
		}
	},
}
