package yamlfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

func firstEntry(list []string) (entry string, err error) {
	defer yamlfile.Recover("a.yml", &err)
	return list[0], nil
}

func TestRecover(t *testing.T) {
	_, err := firstEntry([]string{"a"})
	require.NoError(t, err)

	_, err = firstEntry(nil)
	require.Regexp(t, `^a.yml: .* has caused a panic in \S+\.firstEntry; .*index out of range`, err)
}
