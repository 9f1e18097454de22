package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestRemoteWriteEntries(t *testing.T) {
	const text = `global: {external_labels: {dc: a}}
remote_write:
  - {name: good, url: 'http://localhost/write?token=hunter2', queue_config: {capacity: 5}}
  - {name: secret, url: 'http://localhost/write', basic_auth: {username: me, password_file: password}}
  - {name: typo, url: 'http://localhost/write', timeout: 5s}
  - {name: good, url: 'http://localhost/other'}
  - http://me:hunter2@localhost/write
`
	path := filepath.Join(t.TempDir(), "f.yml")
	load := func(text string) *File {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		f, err := CheckFile(path, "", nil)
		require.NoError(t, err)
		return f
	}
	f := load(text)
	usable := func() (ids []string, ok []bool) {
		for _, e := range f.RemoteWriteEntries() {
			require.NotEqual(t, e.Err == nil, e.Config == nil, e.ID)
			ids, ok = append(ids, e.ID), append(ok, e.Err == nil)
		}
		return ids, ok
	}
	ids, ok := usable()
	require.Equal(t, []string{"good", "secret", "typo", "good", "line 7"}, ids)
	require.Equal(t, []bool{true, false, false, false, false}, ok)
	require.Equal(t, labels.FromStrings("dc", "a"), f.RemoteWriteEntries()[0].Config.ExternalLabels)
	require.Equal(t, []string{`queue_config.capacity of remote_write "good"`}, f.Unused())
	require.NotContains(t, f.String(), "hunter2")

	warnings, err := f.CheckNamed()
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], `remote_write "secret" is left out until its files can be read`)
	for _, want := range []string{`"typo" can't be used: line 5: `, `"good" can't be used: line 6: `, `"line 7" can't be used`} {
		require.ErrorContains(t, err, want)
	}
	require.NotContains(t, err.Error(), "hunter2")

	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "password"), []byte("x"), 0o600))
	_, ok = usable()
	require.True(t, ok[1], "the file has appeared")

	warnings, err = load(text + "barograph: {remote_write: {enabled: false}}\n").CheckNamed()
	require.NoError(t, err)
	require.Len(t, warnings, 4)

	f = load("remote_write: {url: 'http://localhost/write'}")
	require.ErrorContains(t, f.RemoteWriteEntries()[0].Err, "must be a list")
}
