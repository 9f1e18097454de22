package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTokenNew(t *testing.T) {
	code, printed, errOut := do("token", "new")
	require.Zero(t, code, errOut)
	require.Regexp(t, `^bgt_[\w-]{43}\n$`, printed)
	require.Contains(t, errOut, fmt.Sprintf("%x", sha256.Sum256([]byte(strings.TrimSpace(printed)))))

	path := filepath.Join(t.TempDir(), "secrets", "ci")
	code, out, errOut := do("token", "new", "--file="+path, "--role=read", "--role=write", "ci")
	require.Zero(t, code, errOut)
	written, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NotEqual(t, printed, string(written))
	token := strings.TrimSpace(string(written))
	require.Equal(t, fmt.Sprintf(`- {name: "ci", roles: [read, write], scope: all, token_sha256: ["%x"]}`+"\n", sha256.Sum256([]byte(token))), out)
	require.NotContains(t, errOut, token)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())

	code, _, errOut = do("token", "new", "--file="+path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "already exists")
	kept, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, written, kept)
}

func TestTokenNewAcceptsEveryRole(t *testing.T) {
	for _, role := range []string{"read", "write", "rules", "alerts", "silences", "copy", "admin"} {
		code, _, errOut := do("token", "new", "--role="+role)
		require.Zero(t, code, errOut)
		require.Contains(t, errOut, "roles: ["+role+"]")
	}

	code, _, _ := do("token", "new", "--role=root")
	require.Equal(t, 2, code)
}
