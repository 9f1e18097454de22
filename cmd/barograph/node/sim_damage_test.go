package node

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
)

// dataDirState is a situation in which some files of a data directory matter.
type dataDirState struct {
	nodes, factor int
	// build leads to the situation, and leaves all nodes stopped.
	build  func(*dataDirs)
	intact damageOutcome
	files  []fileCase
}

// fileCase says what follows from each kind of damage to a file.
type fileCase struct {
	// pattern is the name in the manual. If it matches several files, the first one is damaged. In a directory, garbage replaces all
	// files, and change applies to the largest one that matches within.
	pattern, within string
	// onHost is set for files that a node writes past its simulated disk.
	onHost bool
	// change makes a small change, which leaves the file plausible. By default it flips a bit in the middle.
	change func([]byte) []byte

	missing, garbage, changed damageOutcome
}

// damageOutcome is what an operator sees after a start. The zero value is a node that has everything, and reports no loss.
type damageOutcome struct {
	// refusal is part of the error with which the node exits. The other fields do not apply then.
	refusal string
	// answers is the worst response to the queries, once the nodes are at rest. No response is ever wrong.
	answers answerKind
	// problem is the ID of a problem, and log part of a line of the node's log.
	problem, log string
	// lacks is the key in dataDirs.has of what the node has lost.
	lacks string
}

type answerKind string

const (
	wholeAnswer  answerKind = ""
	warnedAnswer answerKind = "a warning"
	failedAnswer answerKind = "an error"
)

// dataDirs is a simulation that starts again and again from the same disks, with another file damaged.
type dataDirs struct {
	*losing
	victim *simNode
	// down are the nodes that stay stopped. The others then never come to rest, and neither do they if they are leaderless.
	down       []*simNode
	leaderless bool
	// written are the times at which a batch was acknowledged.
	written []time.Time
	// has reports, for all but samples, whether the cluster still has it. Each is asked when delay has passed after the start.
	has   map[string]func() bool
	delay time.Duration
	// reset returns everything outside of the nodes to the time of their stop. It may be nil.
	reset func()
}

func (s dataDirState) run(m *simulation) {
	d := &dataDirs{losing: newLosing(m), victim: m.nodes[0], has: map[string]func() bool{}, delay: 3 * time.Second}
	s.build(d)
	restore := d.saveDisks()

	restore()
	d.expectOutcome("an intact directory", s.intact, s.intact)
	for _, c := range s.files {
		for _, damage := range []struct {
			name  string
			apply func(fs vfs.FS, name string)
			want  damageOutcome
		}{
			{"is missing", func(fs vfs.FS, name string) { require.NoError(d.t, fs.RemoveAll(name)) }, c.missing},
			{"is garbage", d.overwrite, c.garbage},
			{"has changed", func(fs vfs.FS, name string) { d.changeFile(fs, name, c) }, c.changed},
		} {
			restore()
			var fs vfs.FS = d.victim.mem
			if c.onHost {
				fs = vfs.Default
			}
			damage.apply(fs, d.matching(fs, path.Join(d.victim.cfg.Storage.Path, c.pattern))[0])
			d.expectOutcome(c.pattern+" "+damage.name, damage.want, s.intact)
		}
	}
}

// saveDisks returns a function that puts back the disks as they are now.
func (d *dataDirs) saveDisks() (restore func()) {
	clone := func(disk *crashfs.Disk) *crashfs.Disk {
		return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
	}
	disks := map[*simNode]*crashfs.Disk{}
	for _, n := range d.nodes {
		syncAbove(d.t, n.mem, n.cfg.Storage.Path) // Otherwise the clone would still have the files that build has removed.
		disks[n] = clone(n.mem)
	}
	hostDir, hostCopy := d.victim.cfg.Storage.Path, d.t.TempDir()
	require.NoError(d.t, os.CopyFS(hostCopy, os.DirFS(hostDir)))

	return func() {
		for n, disk := range disks {
			n.mem = clone(disk)
		}
		require.NoError(d.t, os.RemoveAll(hostDir))
		require.NoError(d.t, os.CopyFS(hostDir, os.DirFS(hostCopy)))
		if d.reset != nil {
			d.reset()
		}
	}
}

// matching returns the sorted paths whose last element matches a pattern, and requires that there is one.
func (d *dataDirs) matching(fs vfs.FS, pattern string) (paths []string) {
	names, err := fs.List(path.Dir(pattern))
	require.NoError(d.t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if matches, _ := path.Match(path.Base(pattern), name); matches {
			paths = append(paths, path.Join(path.Dir(pattern), name))
		}
	}
	require.NotEmpty(d.t, paths, "there is no %s to damage among %q", pattern, names)
	return paths
}

// filesAt returns a file, or all files below a directory.
func (d *dataDirs) filesAt(fs vfs.FS, name string) (files []string) {
	info, err := fs.Stat(name)
	require.NoError(d.t, err)
	if !info.IsDir() {
		return []string{name}
	}
	for _, entry := range d.matching(fs, path.Join(name, "*")) {
		files = append(files, d.filesAt(fs, entry)...)
	}
	return files
}

func (d *dataDirs) readFile(fs vfs.FS, name string) []byte {
	const maxBytes = 16 << 20
	content, err := durable.Read(fs, name, maxBytes)
	require.NoError(d.t, err)
	return content
}

func (d *dataDirs) overwrite(fs vfs.FS, name string) {
	const minBytes = 16
	for _, file := range d.filesAt(fs, name) {
		garbage := make([]byte, max(minBytes, len(d.readFile(fs, file))))
		_, _ = rand.NewChaCha8([32]byte{}).Read(garbage) // It never fails.
		require.NoError(d.t, durable.Replace(fs, file, garbage))
	}
}

func (d *dataDirs) changeFile(fs vfs.FS, name string, c fileCase) {
	files := slices.DeleteFunc(d.filesAt(fs, name), func(file string) bool {
		matches, _ := path.Match(c.within, path.Base(file))
		return c.within != "" && !matches
	})
	require.NotEmpty(d.t, files, "%s has no %s", name, c.within)
	largest := slices.MaxFunc(files, func(a, b string) int { return len(d.readFile(fs, a)) - len(d.readFile(fs, b)) })

	change := c.change
	if change == nil {
		change = flipMiddle
	}
	content := d.readFile(fs, largest)
	changed := change(bytes.Clone(content))
	require.NotEqual(d.t, content, changed, "%s has nothing to change: %q", largest, content)
	require.NoError(d.t, durable.Replace(fs, largest, changed))
}

func flipMiddle(content []byte) []byte {
	if len(content) == 0 {
		return []byte("1")
	}
	return flipAt(len(content) / 2)(content)
}

func flipAt(offset int) func([]byte) []byte {
	return func(content []byte) []byte {
		content[offset] ^= 1
		return content
	}
}

// changeDigitAfter replaces the digit that follows a text with the next lower one, or a 0 or a 1 with the next higher one. The sign of
// a number is skipped.
func changeDigitAfter(text string) func([]byte) []byte {
	return func(content []byte) []byte {
		_, rest, found := bytes.Cut(content, []byte(text))
		rest = bytes.TrimPrefix(rest, []byte("-"))
		switch {
		case !found:
		case rest[0] <= '1':
			rest[0]++
		default:
			rest[0]--
		}
		return content
	}
}

// expectOutcome starts the nodes, compares what happens with want, and stops them. The problem of intact must not be reported unless
// it is wanted too.
func (d *dataDirs) expectOutcome(situation string, want, intact damageOutcome) {
	d.note("CASE: %s", situation)
	fail := func(format string, args ...any) { d.fail("%s: %s", situation, fmt.Sprintf(format, args...)) }
	if want.refusal != "" {
		err := d.runUntilExit(d.victim)
		d.note("%s has exited: %v", d.victim.name, err)
		if err == nil || !strings.Contains(err.Error(), want.refusal) {
			fail("the node does not refuse with %q: %v", want.refusal, err)
		}
		return
	}

	logBegin := len(d.historyFrom(0))
	up := slices.DeleteFunc(slices.Clone(d.nodes), func(n *simNode) bool { return slices.Contains(d.down, n) })
	d.startAll(up)
	defer d.stopEach()
	if err := d.awaitAnswers(up, want.answers); err != nil {
		fail("%v", err)
		return
	}
	time.Sleep(d.delay)
	if err := d.awaitAnswers(up, want.answers); err != nil {
		fail("later, %v", err)
		return
	}

	reports := func(id string) bool { return strings.Contains(d.problemsOf(d.victim), `"id":"`+id+`"`) }
	if want.problem != "" && !d.eventually(time.Minute, func() bool { return reports(want.problem) }) {
		fail("%s is not among the problems: %s", want.problem, d.problemsOf(d.victim))
	}
	for _, id := range []string{"samples-lost", intact.problem} {
		if id != want.problem && reports(id) {
			fail("the node reports %s", id)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(d.has)) {
		wanted := name != want.lacks
		if !d.eventually(time.Minute, func() bool { return d.has[name]() == wanted }) {
			fail("the node has its %s: %t", name, !wanted)
		}
	}

	logged := slices.ContainsFunc(d.historyFrom(logBegin), func(line string) bool {
		return strings.Contains(line, " "+d.victim.name+": ") && strings.Contains(line, want.log)
	})
	if !logged {
		fail("the log lacks %q", want.log)
	}
}

func (f *fleet) historyFrom(line int) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.mu.history[line:])
}

// awaitAnswers queries the nodes until they are at rest, and their worst answer is of a kind. It begins with short pauses, because a
// wrong answer is most likely just after a start.
func (d *dataDirs) awaitAnswers(up []*simNode, want answerKind) error {
	const timeout = 2 * time.Minute
	notReady := func(n *simNode) bool { return n.running() == nil || !n.running().node.Ready() }
	for began := time.Now(); ; time.Sleep(time.Millisecond + time.Since(began)/2) {
		worst, response, err := d.worstAnswer(up)
		if err != nil {
			return err
		}

		var waitingFor string
		switch {
		case slices.ContainsFunc(up, notReady):
			waitingFor = "a node is not ready"
		case worst != want:
			waitingFor = fmt.Sprintf("the worst answer has %q instead of %q: %s", worst, want, response)
		case d.victim.cfg.Cluster.Name != "" && len(d.down) == 0 && !d.leaderless:
			waitingFor = d.settled()
		}
		if waitingFor == "" {
			return nil
		}
		if time.Since(began) > timeout {
			return fmt.Errorf("after %s, %s", timeout, waitingFor)
		}
	}
}

// worstAnswer asks each node that is ready for each batch. It returns an error if one lacks samples without a warning.
func (d *dataDirs) worstAnswer(up []*simNode) (worst answerKind, response string, _ error) {
	for _, n := range up {
		for _, at := range d.written {
			if p := n.running(); p == nil || !p.node.Ready() {
				continue
			}
			justAfter := at.Add(time.Second / 2).UTC().Format(time.RFC3339Nano)
			body := d.bodyOf(n, "/api/v1/query?query=sum(count_over_time(some[1s]))&time="+justAfter)

			switch {
			case !strings.Contains(body, `"status":"success"`):
				worst, response = failedAnswer, body
			case strings.Contains(body, `"warnings"`):
				if worst == wholeAnswer {
					worst, response = warnedAnswer, body
				}
			case !strings.Contains(body, fmt.Sprintf(`,"%d"]`, someSeries)):
				return worst, body, fmt.Errorf("%s lacks samples of %s without a warning: %s", n.name, at, body)
			}
		}
	}
	return worst, response, nil
}
