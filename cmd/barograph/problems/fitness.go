package problems

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/ruler/alertmanager"
)

// The search for problems may hang with the disk. So a stalled node does not publish that as a health condition: each node takes
// it from package fitness, and so do the alarms.

const (
	diskStalled = "disk-stalled"
	logFailed   = "log-failed"

	checkDisk = "Check the disk and the path to it. The kernel log shows disk errors:"
	kernelLog = "dmesg --level=err,warn"
)

// WatchFitness adds the problems and alarms of disks that stall or fail.
func (m *Monitor) WatchFitness(f *fitness.Monitor) { m.fitness.Store(f) }

// DiskFull reports whether the last search has found this node's disk full.
func (m *Monitor) DiskFull() bool {
	return slices.ContainsFunc(m.ownConditions(), func(c Condition) bool { return c.ID == "disk-full" || c.ID == "disk-waiting" })
}

// addUnfit adds a condition to each node whose disk has stalled, or whose connections fail.
func (m *Monitor) addUnfit(s *cluster.Status) {
	f := m.fitness.Load()
	if f == nil {
		return
	}

	states := map[string]fitness.State{s.Self: f.Own()}
	for id, state := range f.Unfit() {
		states[id.String()] = state
	}
	ids := map[fitness.State]string{fitness.Stalled: diskStalled, fitness.Disconnected: nodeDisconnected}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if id, ok := ids[states[n.ID]]; ok {
			n.Conditions = append(slices.Clip(n.Conditions), Condition{ID: id})
		}
	}
}

func describeDiskStalled(l *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{Text: stallText(n.Name, l.Standalone), Mend: checkDisk, Command: kernelLog}
}

func stallText(node string, standalone bool) string {
	text := fmt.Sprintf("The disk of %s has stalled: its writes or syncs hang, or keep taking seconds. ", node)
	if standalone {
		return text + "Writes wait, and no rules are evaluated."
	}
	return text + "Nodes with healthy disks take over its work. If they can do without it, it exits once an operation has hung for --cluster.disk-stall-timeout."
}

// diskAlarms returns the alarms of a disk that has stalled or failed. They are urgent, since the node may be about to exit.
func (m *Monitor) diskAlarms() (alarms []alertmanager.Alarm) {
	f, flags := m.fitness.Load(), m.opts.Flags
	if f == nil {
		return nil
	}
	add := func(id, text string) {
		if !slices.Contains(m.opts.File().Barograph.Problems.Mute, id) {
			alarms = append(alarms, alertmanager.Alarm{ID: id, Node: flags.Name, Text: text, Advice: checkDisk + " " + kernelLog, Urgent: true})
		}
	}

	if f.Own() == fitness.Stalled {
		add(diskStalled, stallText(flags.Name, flags.Cluster.Name == ""))
	}
	if err := f.Failure(); err != nil {
		add(logFailed, fmt.Sprintf("%s could not write to its disk: %v. It exits if the file is a log or a manifest.", flags.Name, err))
	}
	return alarms
}
