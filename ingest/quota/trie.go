package quota

import "github.com/barograph-db/barograph/storage/series"

// trie has quotas by their labels, in the order of the names.
type trie struct {
	quota *quota                      // of the labels that lead here; may be nil
	next  map[string]map[string]*trie // by name and value
}

func (t *trie) add(q *quota) {
	for name, value := range q.labels.All() {
		if t.next == nil {
			t.next = map[string]map[string]*trie{}
		}
		values := t.next[string(name)]
		if values == nil {
			values = map[string]*trie{}
			t.next[string(name)] = values
		}
		if t = values[string(value)]; t == nil {
			t = &trie{}
			values[string(value)] = t
		}
	}
	t.quota = q
}

// subsets returns the nodes whose labels are all in ls. It uses the memory of nodes, which must be empty.
func (t *trie) subsets(nodes []*trie, ls series.Labels) []*trie {
	nodes = append(nodes, t)
	for name, value := range ls.All() {
		for _, n := range nodes {
			if child := n.next[string(name)][string(value)]; child != nil {
				nodes = append(nodes, child)
			}
		}
	}
	return nodes
}
