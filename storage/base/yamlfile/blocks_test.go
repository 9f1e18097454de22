package yamlfile

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// entries puts a string into a list of mappings, where the library miscounts the indentation of a block.
type entries struct {
	List []map[string]string `yaml:"list"`
}

func randomText(rng *rand.Rand) string {
	pieces := []string{"\n", "\n", " ", "  ", "\t", "x", "x", "#", ": ", "- ", "'", "\r", "\u2028"}
	var text strings.Builder
	for range rng.IntN(7) {
		text.WriteString(pieces[rng.IntN(len(pieces))])
	}
	return text.String()
}

func expanded(t *testing.T, text string) *yaml.Node {
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(text), &doc))
	n, err := Expand(doc.Content[0])
	require.NoError(t, err)
	return n
}

func TestEveryStringIsWrittenAsItIs(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		s := randomText(rng)
		want := entries{List: []map[string]string{{"a": s, "b": "next"}}}
		marshal := yaml.Marshal
		if NeedsQuotes(s) {
			marshal = MarshalQuoted
		}
		text, err := marshal(want)
		require.NoError(t, err)

		var got entries
		require.NoError(t, yaml.Unmarshal(text, &got), "%q", s)
		require.Equal(t, want, got)
	}
}

func TestStrictKeepsBlocksAsTheyAre(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	headers := []string{"|", "|-", "|+", "|2", ">", ">-", ">+", ">2"}
	indent := strings.NewReplacer("\n", "\n    ", "\r", "\r    ", "\u2028", "\u2028    ")
	compared := 0
	for range 3000 {
		block := indent.Replace("\n" + randomText(rng))
		text := "list:\n- a: " + headers[rng.IntN(len(headers))] + block + "\n  b: next\n"
		var want, got entries
		if yaml.Unmarshal([]byte(text), &want) != nil {
			continue
		}

		compared++
		require.NoError(t, Strict(expanded(t, text), &got), "%q", text)
		require.Equal(t, want, got, "%q", text)
	}
	require.Greater(t, compared, 1000)
}

func TestOnlyMappingsAreMerged(t *testing.T) {
	for _, value := range []string{"5", "", "[[a]]", "[{a: b}, 5]"} {
		var got entries
		require.ErrorContains(t, Strict(expanded(t, "list:\n- <<: "+value+"\n"), &got), "map merge requires map", value)
	}
}
