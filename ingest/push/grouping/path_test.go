package grouping

import (
	"net/url"
	"path"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPath(t *testing.T) {
	require.Equal(t, "job/a/instance/db:9100/zone@base64/YS9i", Of(map[string]string{"job": "a", "instance": "db:9100", "zone": "a/b"}).Path(false))
	for utf8Names, names := range map[bool][]string{false: {"a", "U__a_2e_b"}, true: {"a", "a.b", "a:b", "a/b", "ü_", "a@base64", "U__a_2e_b"}} {
		for _, name := range names {
			for _, value := range []string{"", "v", ".", "..", "a/b", "a b?#%2F", "ü", "\xff", `\`} {
				g := Of(map[string]string{"job": "j" + value, name: value})
				u, err := url.Parse("/metrics/" + g.Path(utf8Names))
				require.NoError(t, err)
				parsed, err := Parse(path.Clean(u.Path), utf8Names)
				require.NoError(t, err, u)
				require.Equal(t, g, parsed, u)
			}
		}
	}
}
