package problems

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/storage/base/diskfull"
)

const (
	// lowDiskPercent is the percentage of free disk space below which a node reports disk-low.
	lowDiskPercent = 5

	checkDisk = "Check the disk and the path to it. The kernel log shows disk errors:"
	kernelLog = "dmesg --level=err,warn"
)

// spaceLevel says how short of space the disk is. Each level but the first has a condition.
type spaceLevel int

const (
	enoughSpace spaceLevel = iota
	littleSpace
	onlyReserve
	noSpace
)

func (s *nodeState) spaceLevel() spaceLevel {
	isKnown := s.disk.TotalBytes > 0
	switch {
	case s.storage.Paused || s.outbox.Paused || s.raftPaused:
		return noSpace
	case s.storage.Full || s.outbox.Full || isKnown && diskfull.Full(s.disk, diskfull.DefaultReserve, false):
		return onlyReserve
	case isKnown && s.disk.AvailBytes < max(2*s.reserve(), s.disk.TotalBytes/100*lowDiskPercent):
		return littleSpace
	}
	return enoughSpace
}

// reserve returns the number of bytes that the node keeps free.
func (s *nodeState) reserve() uint64 { return diskfull.Reserve(s.disk, diskfull.DefaultReserve) }

// freeSpace is an amount of free space in a data directory.
type freeSpace struct {
	dir   string
	bytes int64
}

func (f *freeSpace) layout() layout { return layout{count: &f.bytes, lines: []any{&f.dir}} }

var diskLow = &condition[freeSpace]{
	id: "disk-low", severity: Warning, position: 120,
	detect: func(s *nodeState) []freeSpace {
		return when(s.spaceLevel() == littleSpace, freeSpace{s.dataDir, int64(s.disk.AvailBytes)})
	},
	describe: func(_ *list, n *cluster.NodeStatus, free freeSpace) Problem {
		return Problem{
			Text: fmt.Sprintf("The disk of %s has only %s of free space. When it is full, writes are rejected.", n.Name, size(free.bytes)),
			Mend: "Delete other files from the disk, enlarge it, or restart the nodes with a smaller --storage.retention-size or --storage.retention. " +
				"Repeat a shorter time, or a size below half of the data, in --storage.retention-confirm, or it does not apply at once. This shows the size of each directory:",
			Command: "du -xhd1 " + Quote(free.dir),
		}
	},
}

var diskFull = &condition[freeSpace]{
	id: "disk-full", severity: Critical, impairsRules: true, position: 110,
	detect: func(s *nodeState) []freeSpace {
		resumesAt := s.reserve() + s.reserve()/4
		return when(s.spaceLevel() == onlyReserve, freeSpace{s.dataDir, int64(resumesAt)})
	},
	describe: func(l *list, n *cluster.NodeStatus, needed freeSpace) Problem {
		text := fmt.Sprintf("The disk of %s is full except for a reserve: writes get 503. Queries continue, and no acknowledged sample is lost.", n.Name)
		if !l.Standalone {
			text = fmt.Sprintf("The disk of %[1]s is full except for a reserve. Writes sent to %[1]s get 503. Other nodes accept writes and buffer the samples of %[1]s. Queries continue.", n.Name)
		}
		return Problem{
			Text: text, Mend: fmt.Sprintf("Delete other files from the disk, or enlarge it, until %s are free. Writes then resume automatically. This shows the free space:", size(needed.bytes)),
			Command: "df -h " + Quote(needed.dir),
		}
	},
}

var diskWaiting = &condition[string]{
	id: "disk-waiting", severity: Critical, linger: soon, impairsRules: true, position: 100,
	detect: func(s *nodeState) []string { return when(s.spaceLevel() == noSpace, s.dataDir) },
	describe: func(_ *list, n *cluster.NodeStatus, dir string) Problem {
		return Problem{
			Text: fmt.Sprintf("The disk of %s has no free space at all: other files have used up the reserve, too. Writes to the disk wait until there is space. Queries continue.", n.Name),
			Mend: "Delete other files from the disk, and do not restart the node until you have. This shows the free space:", Command: "df -h " + Quote(dir),
		}
	},
}

// DiskFull reports whether the last search has found this node's disk full.
func (m *Monitor) DiskFull() bool {
	return slices.ContainsFunc(m.ownConditions(), func(c Condition) bool { return c.ID == diskFull.id || c.ID == diskWaiting.id })
}

// diskStalled has no detect, since a check may hang with the disk. See addUnfit.
var diskStalled = &condition[none]{
	id: "disk-stalled", severity: Critical,
	describe: func(l *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{Text: stallText(n.Name, l.Standalone), Mend: checkDisk, Command: kernelLog}
	},
}

func stallText(node string, standalone bool) string {
	text := fmt.Sprintf("The disk of %s has stalled: its writes or syncs hang, or keep taking seconds. ", node)
	if standalone {
		return text + "Writes wait, and no rules are evaluated."
	}
	return text + "Nodes with healthy disks take over its work. If they can do without it, it exits once an operation has hung for --cluster.disk-stall-timeout."
}

// addUnfit adds a condition to each node whose disk has stalled, or whose connections fail. Such a node does not publish that
// itself: each node takes it from package fitness, and so do the alarms. f may be nil.
func addUnfit(s *cluster.Status, f *fitness.Monitor) {
	if f == nil {
		return
	}

	states := map[string]fitness.State{s.Self: f.Own()}
	for id, state := range f.Unfit() {
		states[id.String()] = state
	}
	ids := map[fitness.State]string{fitness.Stalled: diskStalled.id, fitness.Disconnected: nodeDisconnected.id}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if id, ok := ids[states[n.ID]]; ok {
			n.Conditions = append(slices.Clip(n.Conditions), Condition{ID: id})
		}
	}
}

var logFailed = &condition[none]{
	id: "log-failed", severity: Critical, position: 90,
	detect: func(s *nodeState) []none { return when(s.storage.LogFailed, none{}) },
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: fmt.Sprintf("%s is exiting because a sync of its write-ahead log failed, and the state of the disk is uncertain.", n.Name),
			Mend: "Repair or replace the disk, then restart the node. The kernel log shows disk errors:", Command: kernelLog,
		}
	},
}

var filesDamaged = &condition[none]{
	id: "files-damaged", severity: Critical, position: 440,
	counters: func(s *nodeState) counts { return total(s.storage.Corruptions) },
	detect:   anyIncrease(corruptionWindow),
	describe: func(l *list, n *cluster.NodeStatus, _ none) Problem {
		p := Problem{
			Text: n.Name + " has found corrupt files. Their samples are lost: queries for that time fail or miss samples.",
			Mend: "Restore the samples from a backup. Replace the disk if the kernel log shows errors:", Command: kernelLog,
		}
		if !l.Standalone && l.Status.ReplicationFactor > 1 {
			p.Text = n.Name + " has found corrupt files. It fetches their samples from other replicas."
			p.Mend = "Replace the disk if the kernel log shows errors:"
		}
		return p
	},
}

var backgroundFails = &condition[string]{
	id: "background-fails", severity: Warning, position: 580,
	counters: func(s *nodeState) counts { return s.storage.Failures },
	detect:   eachIncrease(5 * recently),
	describe: func(_ *list, n *cluster.NodeStatus, task string) Problem {
		return Problem{
			about: task, Text: fmt.Sprintf("A background task on %s is failing and will be retried: %s.", n.Name, task),
			Mend: "See the error in the node's log. The usual causes are a full disk and disk errors.",
		}
	},
}

var seriesUnprocessed = &condition[none]{
	id: "series-unprocessed", severity: Warning, position: 540,
	counters: func(s *nodeState) counts { return total(s.storage.Unprocessed) },
	detect:   anyIncrease(corruptionWindow),
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " could not process the samples of a series, and has kept them as they are. Other series are not affected.",
			Mend: "The node's log names the series and the time range. If queries of it fail, delete it for that range. Please report the error in the log.",
		}
	},
}

var samplesDisplaced = &condition[none]{
	id: "samples-displaced", severity: Warning, position: 530,
	counters: func(s *nodeState) counts { return total(s.storage.Displaced) },
	detect:   anyIncrease(corruptionWindow),
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " has received samples that overlap its downsampled windows. It could keep only the samples or the window, whichever had more.",
			Mend: "If both matter, import all samples of that time in one command, with text files joined into one. They replace the windows.",
		}
	},
}
