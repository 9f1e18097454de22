package ruler_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rollout"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// fileFleet has nodes with rule files of their own. Each letter of a string stands for a group with that name.
type fileFleet struct {
	*fleet
	published map[string]*rollout.Set // guarded by the fleet's lock
}

// fileGossip implements ruler.Rollout for one node.
type fileGossip struct {
	*fileFleet
	self string
}

func (g fileGossip) Publish(s rollout.Set) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.published[g.self] = &s
	return nil
}

func (g fileGossip) Nodes() (nodes []rollout.Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range g.nodes {
		nodes = append(nodes, rollout.Node{ID: n.name, Name: n.name, Alive: n.seen(), Files: g.published[n.name]})
	}
	return nodes
}

func (f *fileFleet) filesOf(node int, names string) []rules.Source {
	if names == "" {
		return nil
	}
	var groups []string
	for _, name := range names {
		groups = append(groups, "\n- {name: "+string(name)+", interval: 5s, rules: [{alert: Down, expr: down}]}")
	}
	return []rules.Source{f.file(f.nodes[node].name+"/rules.yml", groups...)}
}

func (f *fileFleet) restartWith(node int, names string) {
	f.kill(node)
	f.files = f.filesOf(node, names)
	f.start(node)
}

func (f *fileFleet) reloadWith(node int, names string) {
	f.nodes[node].Apply(ruler.Settings{Files: f.filesOf(node, names)})
}

// expect checks the groups in force half a minute later, and the nodes that are reported.
func (f *fileFleet) expect(names string, differing ...string) {
	f.t.Helper()
	time.Sleep(30 * time.Second)
	view, _ := f.nodes[0].ledger.View()
	inForce := ""
	for _, g := range view.Groups {
		inForce += g.Key.Name
	}
	require.Equal(f.t, names, inForce)
	require.Equal(f.t, differing, f.nodes[0].DifferingFiles())
}

func TestFilesThatRemoveGroups(t *testing.T) {
	everywhere := []string{"ab", "ab", "ab"}
	for name, tc := range map[string]struct {
		files []string
		play  func(*fileFleet)
	}{
		"an empty folder": {everywhere, func(f *fileFleet) {
			f.restartWith(2, "")
			f.expect("ab", "n2")
			require.Contains(f.t, f.nodes[2].HeldFiles(), `would remove the group "a" and 1 more`)
			f.reloadWith(2, "ab")
			require.Empty(f.t, f.nodes[2].HeldFiles())
			f.expect("ab")
		}},
		"a node whose ledger is still empty": {everywhere, func(f *fileFleet) {
			f.behind = 1000
			f.restartWith(2, "a")
			f.expect("ab", "n2")
		}},
		"a deliberate removal": {everywhere, func(f *fileFleet) {
			f.reloadWith(0, "")
			f.expect("ab", "n0")
			f.reloadWith(1, "")
			f.expect("", "n2")
			f.reloadWith(2, "")
			f.expect("")
		}},
		"a rolling rename": {everywhere, func(f *fileFleet) {
			f.restartWith(2, "ac")
			f.expect("ab", "n2")
			f.restartWith(1, "ac")
			f.expect("ac", "n0")
			f.restartWith(0, "ac")
			f.expect("ac")
		}},
		"a tie, and then a death": {[]string{"ab", "ab", "ab", "ab"}, func(f *fileFleet) {
			f.reloadWith(0, "a")
			f.reloadWith(1, "a")
			f.expect("ab", "n0", "n1")
			f.kill(3)
			f.expect("ab", "n0", "n1")
			f.restartWith(1, "a")
			f.expect("ab", "n0", "n1")
		}},
		"a removal while a node is down": {[]string{"ab", "", "ab"}, func(f *fileFleet) {
			f.kill(2)
			f.expect("ab")
			f.reloadWith(0, "a")
			f.expect("a")
			f.restartWith(2, "ab")
			f.expect("a", "n2")
		}},
		"rules on one node": {[]string{"", "ab", ""}, func(f *fileFleet) {
			f.kill(1)
			f.restartWith(2, "")
			f.expect("ab")
			f.restartWith(1, "a")
			f.expect("a")
			f.reloadWith(1, "")
			f.expect("")
		}},
		"the node with the latest edit loses its files": {everywhere, func(f *fileFleet) {
			f.reloadWith(2, "abc")
			f.expect("abc", "n0", "n1")
			f.restartWith(2, "")
			f.expect("abc", "n0", "n1", "n2")
		}},
		"a file that is cut off": {everywhere, func(f *fileFleet) {
			f.nodes[2].Apply(ruler.Settings{Files: append(f.filesOf(2, "a"), f.file("cut.yml", "\n- name: b\n  rules:\n"))})
			f.expect("ab", "n2")
		}},
		"an edit of outdated files": {everywhere, func(f *fileFleet) {
			f.reloadWith(0, "abc")
			f.expect("abc", "n1", "n2")
			edited := f.file("b.yml", "\n- {name: b, interval: 1m, rules: [{alert: Down, expr: down}]}")
			f.nodes[2].Apply(ruler.Settings{Files: append(f.filesOf(2, "a"), edited)})
			f.expect("abc", "n1", "n2")
		}},
		"the node with the files in force is gone": {everywhere, func(f *fileFleet) {
			f.reloadWith(2, "abc")
			f.expect("abc", "n0", "n1")
			f.reloadWith(0, "ab")
			f.expect("abc", "n0", "n1")
			f.kill(2)
			f.expect("abc", "n0", "n1")
			f.reloadWith(0, "ab")
			f.expect("ab")
		}},
		"the evaluating node loses its configuration": {everywhere, func(f *fileFleet) {
			f.restartWith(0, "")
			f.expect("ab", "n0")
			for _, g := range f.nodes[0].Status() {
				require.NotEqual(f.t, "n0", g.Node)
			}
		}},
		"nodes of an earlier release": {everywhere, func(f *fileFleet) {
			f.mu.Lock()
			clear(f.published)
			f.mu.Unlock()
			f.restartWith(2, "")
			f.expect("ab", "n2")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := &fileFleet{fleet: newFleet(t, len(tc.files), alerting), published: map[string]*rollout.Set{}}
				f.answers["down"] = always(one(1))
				f.edit = func(o *options) { o.Rollout = fileGossip{f, o.Self} }
				for node, names := range tc.files {
					f.restartWith(node, names)
				}
				f.expect("ab")
				tc.play(f)
			})
		})
	}
}
