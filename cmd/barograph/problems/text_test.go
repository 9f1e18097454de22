package problems

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// A shell turns a quoted name back into the name.
func TestQuote(t *testing.T) {
	for _, name := range []string{"n3", "a b", "it's", "$(touch /x)", "`x`", "ü", "", "a\nb", `\`, "!!", "~", "*"} {
		out, err := exec.Command("sh", "-c", "printf %s "+Quote(name)).Output()
		require.NoError(t, err, name)
		require.Equal(t, name, string(out))
	}
	require.Equal(t, "n3.example.com:11013", Quote("n3.example.com:11013"))
	k := three()
	for name, word := range map[string]string{"n 3": "'n 3'", "--force": "id-3", "n2": "id-3", "\x1b[2J": "id-3", "": "id-3"} {
		k.Status.Nodes[2].Name = name
		require.Equal(t, word, (&list{Known: k}).argument(&k.Status.Nodes[2]), name)
	}
}
