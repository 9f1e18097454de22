package excerpt

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestExamples(t *testing.T) {
	for name, c := range map[string]struct{ got, want string }{
		"fits exactly":             {Head("abc", 3, "…"), "abc"},
		"one byte too long":        {Head("abcd", 3, "…"), "abc…"},
		"limit inside a character": {Head("a世界", 6, "..."), "a世..."},
		"no character fits":        {Head("😀", 3, "…"), "…"},
		"empty":                    {Head("", 0, "…"), ""},
		"bytes":                    {Head([]byte("äöü"), 3, ""), "ä"},
		"invalid bytes are kept":   {Head("\xff\x80\x80\x80\x80", 4, "…"), "\xff\x80\x80\x80…"},
		"tail":                     {Tail("世界a", 6, "..."), "...界a"},
		"ends":                     {Ends("äöüäöü", 3, 3, " ... "), "ä ... ü"},
		"within, fits":             {Within("abcdef", 6, "..."), "abcdef"},
		"within, too long":         {Within("abcdefg", 6, "..."), "abc..."},
		"runes, fits":              {HeadRunes("äöü", 3, "…"), "äöü"},
		"runes, too long":          {HeadRunes("äöüß", 3, "…"), "äöü…"},
		"runes at both ends":       {EndsRunes("äöüß世", 1, 2, "…"), "ä…ß世"},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, c.got) })
	}
}

// The functions are compared with a model that splits a random text into its characters first.
func TestRandomTexts(t *testing.T) {
	const seed, marker = 1, "…"
	random := rand.New(rand.NewPCG(seed, seed))
	valid := []string{"a", " ", "ä", "世", "😀", "\uFFFD"}
	mixed := append(slices.Clone(valid), "\xff", "\x80", "\xe4", "\xf0\x9f")

	for round := range 20_000 {
		alphabet := valid
		if round%2 == 1 {
			alphabet = mixed
		}
		text := ""
		for range random.IntN(12) {
			text += alphabet[random.IntN(len(alphabet))]
		}
		head, tail := random.IntN(len(text)+2), random.IntN(len(text)+2)
		about := []any{"text %q, head %d, tail %d", text, head, tail}

		bytesOf := func(character string) int { return len(character) }
		one := func(string) int { return 1 }
		require.Equal(t, model(text, head, tail, marker, bytesOf), Ends(text, head, tail, marker), about...)
		require.Equal(t, model(text, head, tail, marker, bytesOf), Ends([]byte(text), head, tail, marker), about...)
		require.Equal(t, model(text, head, 0, marker, bytesOf), Head(text, head, marker), about...)
		require.Equal(t, model(text, 0, tail, marker, bytesOf), Tail(text, tail, marker), about...)
		require.Equal(t, model(text, head, tail, marker, one), EndsRunes(text, head, tail, marker), about...)
		require.Equal(t, model(text, head, 0, marker, one), HeadRunes(text, head, marker), about...)

		limit := head + len(marker)
		within := Within(text, limit, marker)
		require.LessOrEqual(t, len(within), limit, about...)
		if utf8.ValidString(text) {
			require.True(t, utf8.ValidString(within), about...)
			require.True(t, utf8.ValidString(Ends(text, head, tail, marker)), about...)
		}
	}
}

// model keeps as many whole characters at each end of a text as their cost allows.
func model(text string, head, tail int, marker string, cost func(character string) int) string {
	characters := strings.Split(text, "")
	total := func(some []string) (sum int) {
		for _, c := range some {
			sum += cost(c)
		}
		return sum
	}
	if total(characters) <= head+tail {
		return text
	}

	first, last := characters, characters
	for total(first) > head {
		first = first[:len(first)-1]
	}
	for total(last) > tail {
		last = last[1:]
	}
	return strings.Join(first, "") + marker + strings.Join(last, "")
}
