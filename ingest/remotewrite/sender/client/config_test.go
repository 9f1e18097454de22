package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestDefaults(t *testing.T) {
	c := configOf(t, "queue_config: {max_shards: 3}", "")
	require.Equal(t, QueueConfig{
		MaxShards: 3, MaxSamplesPerSend: 2000, BatchSendDeadline: model.Duration(5 * time.Second),
		MinBackoff: model.Duration(30 * time.Millisecond), MaxBackoff: model.Duration(5 * time.Second),
	}, c.Queue)
	require.Equal(t, MetadataConfig{Send: true, SendInterval: model.Duration(time.Minute), MaxSamplesPerSend: 2000}, c.Metadata)
	require.False(t, c.SendExemplars || c.SendsHistograms() || c.InlineMetadata() || c.entry.HTTPClient.EnableHTTP2)
	require.Empty(t, c.Unused())

	for _, key := range []string{useV2, "send_native_histograms: true", "convert_nhcb_to_classic: true"} {
		require.True(t, configOf(t, key, "").SendsHistograms(), key)
	}
	require.Positive(t, configOf(t, "queue_config: {batch_send_deadline: 0s}", "").Queue.BatchSendDeadline)
}

func TestUnusedKeys(t *testing.T) {
	const keys = "queue_config: {capacity: 5, min_shards: 2, max_shards: 4}\nmetadata_config: {send: false}\nsend_native_histograms: false\n"
	require.Equal(t, []string{"queue_config.capacity", "queue_config.min_shards"}, configOf(t, keys, "").Unused())
	v2 := configOf(t, keys+useV2, "")
	require.Equal(t, []string{"metadata_config", "queue_config.capacity", "queue_config.min_shards", "send_native_histograms"}, v2.Unused())
	require.True(t, v2.Metadata.Send)
}

func TestIDHasNoCredentials(t *testing.T) {
	c := configOf(t, "url: https://user:hunter2@central:9090/write?token=hunter2#hunter2", "")
	require.Equal(t, "https://central:9090/write", c.ID())
	require.Equal(t, c.ID(), c.RedactedURL())
	require.Equal(t, "central", configOf(t, "name: central", "").ID())
}

func TestInvalidEntryAffectsNoOther(t *testing.T) {
	for _, c := range []struct{ entry, id, err string }{
		{"just text", "", "line 2: each entry of remote_write must be a mapping"},
		{"name: b", "b", "line 2: url is missing"},
		{"url: central:9090/write", "", "line 2: url must be a valid URL"},
		{"url: 'http://user:hunter2@b:port/'", "", "line 2: url must be a valid URL"},
		{"url: http://b/" + strings.Repeat("x", maxIDBytes), "", "give the entry a name"},
		{"url: http://b\n  name: \"a\\eb\"", "", "line 3: name must be printable"},
		{"url: http://user:hunter2@b\n  typo: 1", "http://b", `line 3: unknown key "typo"`},
		{"url: http://b\n  remote_timeout: soon", "http://b", "line 3: "},
		{"url: http://b\n  remote_timeout: 0s", "http://b", "line 3: remote_timeout must be greater than 0"},
		{"url: http://b\n  protobuf_message: v3", "http://b", "line 3: protobuf_message must be"},
		{"url: http://b\n  queue_config:\n    max_shards: 0", "http://b", "line 4: queue_config.max_shards must be"},
		{"url: http://b\n  queue_config: {max_samples_per_send: -1}", "http://b", "max_samples_per_send must be"},
		{"url: http://b\n  queue_config: {min_backoff: 1m}", "http://b", "must not be less than min_backoff"},
		{"url: http://b\n  metadata_config: {send_interval: 0s}", "http://b", "send_interval must be"},
		{"url: http://b\n  metadata_config: {max_samples_per_send: 0}", "http://b", "max_samples_per_send must be"},
		{"url: http://b\n  headers: {content-TYPE: x}", "http://b", "reserved"},
		{"url: http://b\n  headers: {x-barograph-cluster-id: x}", "http://b", "reserved"},
		{"url: http://b\n  http_headers: {x-barograph-cluster-id: {values: [x]}}", "http://b", "reserved"},
		{"url: http://b\n  headers: {authorization: hunter2}", "http://b", "use one of basic_auth"},
		{"url: http://b\n  headers: {'a b': x}", "http://b", "invalid name"},
		{"url: http://b\n  headers: {a: \"hunter2\\n\"}", "http://b", "invalid value"},
		{"url: http://b\n  write_relabel_configs: [null]", "http://b", "error in entry 1"},
		{"url: http://b\n  write_relabel_configs: [{action: hashmod}]", "http://b", "line 3: write_relabel_configs"},
		{"url: http://b\n  bearer_token: hunter2\n  basic_auth: {username: u}", "http://b", "line 2: at most one of"},
		{"url: http://b\n  bearer_token: hunter2\n  sigv4: {}", "http://b", "line 4: at most one of"},
		{"url: http://b\n  google_iam: {}\n  sigv4: {}", "http://b", "line 4: at most one of"},
		{"url: http://a\n  bearer_token: hunter2", "http://a", `line 2: the entry in line 1 is also identified by "http://a"`},
	} {
		configs, invalid := parseSection(t, "- url: http://a\n- "+c.entry+"\n- url: http://c\n", "")
		require.Len(t, configs, 2, c.entry)
		require.Equal(t, []string{"http://a", "http://c"}, []string{configs[0].ID(), configs[1].ID()})
		require.Len(t, invalid, 1)
		require.Equal(t, c.id, invalid[0].ID, c.entry)
		require.Equal(t, 2, invalid[0].Line)
		require.ErrorContains(t, invalid[0], c.err)
		require.NotContains(t, invalid[0].Error(), "hunter2")
	}
}

func TestSectionWithoutEntries(t *testing.T) {
	configs, invalid := parseSection(t, "null", "")
	require.Empty(t, configs)
	require.Empty(t, invalid)
	_, invalid = parseSection(t, "url: http://a", "")
	require.ErrorContains(t, invalid[0], "must be a list")
}

func TestEqual(t *testing.T) {
	parse := func(text, dir string) *Config {
		configs, _ := parseSection(t, text, dir)
		return configs[0]
	}
	const text = "- url: http://a\n  basic_auth: {password: one}"
	c := parse(text, "/etc")
	require.True(t, c.Equal(parse("\n- url: http://a # central\n  basic_auth:\n    password: one", "/etc")))
	require.False(t, c.Equal(parse(strings.Replace(text, "one", "two", 1), "/etc")))
	require.False(t, c.Equal(parse(text, "/opt")))
	require.False(t, c.Equal(nil))
	labeled := parse(text, "/etc")
	labeled.ExternalLabels = labels.FromStrings("site", "a")
	require.False(t, c.Equal(labeled))
}

func TestCheckFiles(t *testing.T) {
	for keys, want := range map[string]string{
		"basic_auth: {password_file: f}":                                       "basic_auth.password_file",
		"bearer_token_file: f":                                                 "authorization.credentials_file",
		"tls_config: {ca_file: f}":                                             "tls_config.ca_file",
		"http_headers: {X-Key: {files: [f]}}":                                  "http_headers.X-Key.files",
		"oauth2: {client_id: a, token_url: 'http://a', client_secret_file: f}": "oauth2.client_secret_file",
	} {
		dir := t.TempDir()
		c, path := configOf(t, keys, dir), filepath.Join(dir, "f")
		require.ErrorContains(t, c.CheckFiles(), want+": open "+path)
		require.NoError(t, os.Mkdir(path, 0o700))
		require.ErrorContains(t, c.CheckFiles(), want)
		require.NoError(t, os.Remove(path))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		require.NoError(t, c.CheckFiles())
	}
}
