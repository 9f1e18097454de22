package problems

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// The problems of remote write. Only remoteWriteUnusable is a condition, since nodes may have different files. Its Text is the
// destination, a line feed and the error; its Count is the number of the node's unusable entries.
const (
	remoteWriteLate        = "remote-write-late"
	remoteWriteRejected    = "remote-write-rejected"
	remoteWriteLost        = "remote-write-lost"
	remoteWriteUnconfirmed = "remote-write-unconfirmed"
	remoteWriteUnusable    = "remote-write-unusable"
	remoteWriteOff         = "remote-write-off"
	remoteWriteRemoved     = "remote-write-removed"
)

const (
	// maxRemoteWriteLag is the lag above which a destination is late.
	maxRemoteWriteLag = 5 * time.Minute
	// Gossip has room for the conditions of maxUnusable entries, with names of maxDestinationBytes.
	maxUnusable         = 3
	maxDestinationBytes = 64
)

// WatchRemoteWrite adds the problems of remote write. The function must not block.
func (m *Monitor) WatchRemoteWrite(status func() sender.Overview) { m.remoteWriteStatus.Store(&status) }

func (m *Monitor) remoteWrite() sender.Overview {
	if status := m.remoteWriteStatus.Load(); status != nil {
		return (*status)()
	}
	return sender.Overview{}
}

// remoteWriteConditions returns the conditions of the first entries that this node can't use.
func remoteWriteConditions(r sender.Overview) (all []cluster.HealthCondition) {
	unusable := slices.DeleteFunc(slices.Clone(r.Destinations), func(d sender.Status) bool { return d.State != sender.Unusable })
	for _, d := range unusable[:min(len(unusable), maxUnusable)] {
		d.ID = excerpt.Head(d.ID, maxDestinationBytes, "…")
		all = append(all, cluster.HealthCondition{ID: remoteWriteUnusable, Count: int64(len(unusable)), Text: d.ID + "\n" + d.Error})
	}
	return all
}

// remoteWrite adds the problems of remote write, each once for the whole cluster.
func (l *list) remoteWrite() {
	if l.RemoteWrite.Unconfirmed {
		what := "cluster"
		if l.Standalone {
			what = "data directory"
		}
		l.add(Problem{
			ID:   remoteWriteOff,
			Text: fmt.Sprintf("No samples are sent to the destinations under remote_write, because this %s comes from a snapshot or from a release that ignored that key.", what),
			Mend: "Set barograph.remote_write.enabled to true to start sending, or to false to leave it off. Then reload the configuration.",
		})
	}
	for _, d := range l.RemoteWrite.Destinations {
		if d.Lag > maxRemoteWriteLag {
			p := Problem{
				ID: remoteWriteLate, about: d.ID,
				Text: fmt.Sprintf("Remote write to %s is about %s behind. The samples wait in the storage until they leave the raw retention.", d.ID, roughly(int64(d.Lag.Seconds()))),
				Mend: "Check the receiver, the link to it, and its entry under remote_write. If there is no error, wait until it has caught up, or raise queue_config.max_shards.",
			}
			if d.Error != "" {
				p.Text += fmt.Sprintf(" The last error was: %s.", strings.TrimSuffix(d.Error, "."))
				p.Mend = "Check the receiver, the link to it, and its entry under remote_write. If the receiver keeps answering 500 " +
					"because the samples are too old for it, set queue_config.sample_age_limit to skip them."
			}
			l.add(p)
		}
		if d.Rejection != "" {
			l.add(Problem{
				ID: remoteWriteRejected, about: d.ID,
				Text: fmt.Sprintf("Remote write to %s has recently lost samples, which will not be sent again: %s.", d.ID, strings.TrimSuffix(d.Rejection, ".")),
				Mend: "Check the receiver's limits and the writers' clocks. Drop series that the receiver never accepts with write_relabel_configs.",
			})
		}
	}
	for _, loss := range l.RemoteWrite.Losses {
		l.lostBacklog(loss)
	}
	for _, backlog := range l.RemoteWrite.Unlisted {
		l.unlistedBacklog(backlog)
	}
	l.unusableDestinations()
}

func (l *list) unlistedBacklog(backlog sender.Unlisted) {
	l.add(Problem{
		ID: remoteWriteRemoved, about: backlog.Destination,
		Text: fmt.Sprintf("The entry for %s has gone from remote_write. Its backlog, the samples since %s, will be discarded at %s.",
			cmp.Or(backlog.Destination, "a former destination"), timeText(backlog.Since), timeText(backlog.Discard)),
		Mend: "If that is a mistake, bring the entry back before then, and reload the configuration. Otherwise there is nothing to do.",
	})
}

func (l *list) lostBacklog(loss sender.Loss) {
	date := func(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }
	samples := fmt.Sprintf("samples from %s to %s", date(loss.Mint), date(loss.Maxt))

	var id, what, mend string
	switch loss.Cause {
	case sender.Removed:
		id = remoteWriteLost
		what = "has given up " + samples + ", because its entry was removed, renamed or turned off, or got another URL"
		mend = "Give entries a name, so that they keep their backlog when other keys change."
	case sender.Unconfirmed:
		id = remoteWriteUnconfirmed
		what = "may have lost some " + samples + ". The receiver refused requests with repeated samples, and there were too many to send one by one"
		mend = "Check the receiver for gaps in that time. To prevent this, use remote write 2.0, or let the receiver accept out-of-order samples."
	case sender.Untracked:
		id = remoteWriteUnconfirmed
		what = "has lost track of the last writes before a crash or the loss of a disk. If those had " + samples + ", they were not sent"
		mend = "If a writer was over ten minutes behind then, check the receiver for gaps in its series. Otherwise nothing is missing."
	default:
		id = remoteWriteLost
		what = "has given up " + samples + ", because they left the retention before they were sent"
		mend = "Bring the receiver back, or raise the retention."
	}

	l.add(Problem{
		ID: id, about: loss.Destination + " " + string(loss.Cause),
		Text: fmt.Sprintf("Remote write to %s %s.", cmp.Or(loss.Destination, "a former destination"), what),
		Mend: mend + " This problem ends an hour after the loss.",
	})
}

// unusableDestinations adds one problem for each entry of remote_write that some nodes leave out.
func (l *list) unusableDestinations() {
	nodes, shown := map[string][]string{}, map[string]Condition{}
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		for _, s := range n.Conditions {
			if s.ID != remoteWriteUnusable || n.Health != "alive" {
				continue
			}
			id, _, _ := strings.Cut(s.Text, "\n")
			if nodes[id] == nil || n.ID == l.Status.Self { // Gossip shortens the errors of other nodes.
				shown[id] = s
			}
			nodes[id] = append(nodes[id], n.Name)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		on := join(nodes[id], "and")
		if n := len(nodes[id]); n > maxNamed {
			on = fmt.Sprint(n, " nodes")
		}
		_, why, _ := strings.Cut(shown[id].Text, "\n")
		p := Problem{
			ID: remoteWriteUnusable, about: id, Since: shown[id].Since,
			Text: fmt.Sprintf("The entry %q of remote_write is left out on %s: %s.", id, on, strings.TrimSuffix(why, ".")),
			Mend: "Correct or remove the entry, and reload the configuration. If a file is missing, it is enough to create it.",
		}
		if count := shown[id].Count; count > maxUnusable {
			p.Text += fmt.Sprintf(" In all, %d entries are left out; /api/v1/status/remote_write lists them.", count)
		}
		l.add(p)
	}
}
