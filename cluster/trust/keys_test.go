package trust

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseKeys(t *testing.T) {
	key := func(n int, fill byte) string {
		return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(string(fill), n)))
	}
	keys, err := parseKeys([]byte("# of the cluster\n\n "+key(32, 'a')+" \r\n"+key(16, 'b')), 16, 32)
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte(strings.Repeat("a", 32)), []byte(strings.Repeat("b", 16))}, keys)
	same, err := parseKeys([]byte("# of the cluster\r"+key(32, 'a')+"\r"+key(16, 'b')+"\r"), 16, 32)
	require.NoError(t, err)
	require.Equal(t, keys, same, "lines may end in carriage returns alone")
	for text, words := range map[string]string{
		"":                                     "the file has no keys",
		"#\n":                                  "the file has no keys",
		"\nsecret!":                            "line 2 is not base64, or has several keys; each needs a line of its own",
		key(31, 'a'):                           "the key on line 1 has 31 bytes; `openssl rand -base64 32` makes one of the right length",
		key(16, 'a') + "\n" + key(16, 'a'):     "the key on line 2 is a duplicate",
		strings.Join(many(key, 9), "\n"):       "more than 8 keys",
		key(16, 'a') + " " + key(16, 'b') + "": "line 1 is not base64, or has several keys; each needs a line of its own",
		strings.Repeat("0f", 32):               "the key on line 1 is in hexadecimal, and not base64, as `openssl rand -base64 32` writes it",
	} {
		_, err := parseKeys([]byte(text), 16, 32)
		require.EqualError(t, err, words)
	}
}

func many(key func(int, byte) string, n int) (list []string) {
	for i := range n {
		list = append(list, key(16, 'a'+byte(i)))
	}
	return list
}

func FuzzParseKeys(f *testing.F) {
	f.Add([]byte("# x\nAAAAAAAAAAAAAAAAAAAAAA==\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := parseKeys(text, 16, 24, 32)
		if err != nil {
			return
		}
		require.NotEmpty(t, keys)
		require.LessOrEqual(t, len(keys), maxKeys)
		var again []string
		for _, k := range keys {
			again = append(again, base64.StdEncoding.EncodeToString(k))
		}
		same, err := parseKeys([]byte(strings.Join(again, "\n")), 16, 24, 32)
		require.NoError(t, err)
		require.Equal(t, keys, same)
	})
}
