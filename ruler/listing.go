package ruler

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// sendTimeout is how long a client may take to receive one group, for which its request holds memory.
const sendTimeout = time.Minute

// reserveLargest takes the memory for sending groups, which are encoded one at a time. The caller must call release, also after
// an error.
func (r *Ruler) reserveLargest(ctx context.Context, groups []*ledger.Group) (release func(), err error) {
	largest := int64(0)
	for _, g := range groups {
		largest = max(largest, rules.ParsedBytes([]byte(g.YAML)))
	}
	account, release := r.opts.Limits.UploadAccount(ctx)
	if err = account.Take(largest); err != nil && !isTemporary(err) {
		err = &InvalidError{err}
	}
	return release, err
}

// sendList sends the groups of each namespace, with their modes, and optionally with their owners. It sorts groups.
func sendList(w http.ResponseWriter, groups []*ledger.Group, owners bool) error {
	if len(groups) == 0 {
		return send(w, []byte("{}\n"))
	}
	slices.SortStableFunc(groups, func(a, b *ledger.Group) int { return cmp.Compare(a.Key.Namespace, b.Key.Namespace) })
	for i, g := range groups {
		text, err := encode(map[string][]*yaml.Node{"k": {listed(g, owners)}})
		if err != nil {
			return err
		}
		text = bytes.TrimPrefix(text, []byte("k:\n")) // That key only provides the indentation.
		if i == 0 || groups[i-1].Key.Namespace != g.Key.Namespace {
			key, err := encode(g.Key.Namespace)
			if err != nil {
				return err
			}
			text = slices.Concat(bytes.TrimSuffix(key, []byte("\n")), []byte(":\n"), text)
		}
		if err := send(w, text); err != nil {
			return err
		}
	}
	return nil
}

func sendGroup(w http.ResponseWriter, g *ledger.Group) error {
	text, err := encode(written(g))
	if err != nil {
		return err
	}
	return send(w, text)
}

// listed returns a group as an entry of a list.
func listed(g *ledger.Group, withOwner bool) *yaml.Node {
	n := written(g)
	prepend := func(key, tag, value string) {
		n.Content = slices.Insert(n.Content, 0, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: value})
	}
	if g.Mode == rules.Partial {
		prepend(partialParameter, "!!bool", "true")
	}
	if g.Mode.IsGlobal() {
		prepend(globalParameter, "!!bool", "true")
	}
	if withOwner && g.Key.Owner != "" {
		prepend(ownerParameter, "!!str", g.Key.Owner)
	}
	return n
}

// written returns a group's text as a node of a YAML document.
func written(g *ledger.Group) *yaml.Node {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(g.YAML), &doc); err != nil || len(doc.Content) != 1 {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: g.YAML} // It was parsed before it was committed.
	}
	return doc.Content[0]
}

func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	err := enc.Encode(v)
	return b.Bytes(), err
}

func send(w http.ResponseWriter, text []byte) error {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout)) // Not all writers support deadlines.
	_, err := w.Write(text)
	return err
}
