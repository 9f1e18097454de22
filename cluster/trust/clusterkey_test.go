package trust

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func openClusterKeys(t *testing.T, text string) (*Store, error) {
	path := filepath.Join(t.TempDir(), "cluster.key")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return Open(Options{ClusterKeyFile: path})
}

// Nodes of different releases must derive the same secrets. The values are those of `openssl kdf` and `openssl pkey`.
func TestDerivedSecrets(t *testing.T) {
	s, err := openClusterKeys(t, strings.Repeat("A", 43)+"=")
	require.NoError(t, err)
	require.Equal(t, "95f48f034285505cee417a0d1bd437df439b63a415c8835690f8ac3f4c918e8c", hex.EncodeToString(s.GossipKeys()[0]))
	require.Equal(t, "dde7bc687d00ee4513dbb0013c01c2f83575522c396cfadf15b66e8952ed2bea", hex.EncodeToString(s.now.Load().identities[0][:]))
}

func TestInvalidClusterKeys(t *testing.T) {
	key := NewClusterKey()
	for text, want := range map[string]string{
		"":                             "the file has no keys",
		key[:20]:                       "line 1 has 15 bytes",
		strings.Repeat("A", 22) + "==": "line 1 has 16 bytes",
		strings.TrimSpace(key) + key:   "line 1 is not base64",
		key + key:                      "line 2 is a duplicate",
	} {
		_, err := openClusterKeys(t, text)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), key[:20])
	}
}

func TestInvalidFileRetiresNoKey(t *testing.T) {
	s, err := openClusterKeys(t, NewClusterKey())
	require.NoError(t, err)
	before := s.now.Load()

	require.NoError(t, os.WriteFile(s.opts.ClusterKeyFile, nil, 0o600))
	require.Error(t, s.Reload())
	require.Equal(t, before.keys, s.GossipKeys())
	require.NoError(t, before.tenures[before.identities[0]].Err())
}
