package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

func TestBackupErrors(t *testing.T) {
	for text, want := range map[string]string{
		"{}":                                                "f.yml:2: barograph.backup.url is missing",
		"{url: ''}":                                         "barograph.backup.url is missing",
		"{url: backup}":                                     "f.yml:2: barograph.backup.url must be s3://",
		"{url: /backup, evry: 1m}":                          `unknown key "evry"`,
		"{url: /backup, every: 500ms}":                      "barograph.backup.every: 500ms is not between 1s and 1d",
		"{url: /backup, every: 2d}":                         "barograph.backup.every: 2d is not between 1s and 1d",
		"{url: /backup, keep: -1d}":                         "-1d",
		"{url: /backup, region: eu}":                        "barograph.backup.url is a directory",
		"{url: 's3://id:hunter2@backups'}":                  "barograph.backup.url must not contain credentials",
		"{url: 's3://backups', bucket_lookup: x}":           `barograph.backup.bucket_lookup: "x" is not one of`,
		"{url: 's3://backups', secret_access_key: hunter2}": "barograph.backup.access_key_id is missing",
	} {
		_, err := parseFile("f.yml", []byte("barograph:\n  backup: "+text))
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestBackup(t *testing.T) {
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_REGION", "AWS_DEFAULT_REGION"} {
		t.Setenv(name, "")
	}
	parse := func(text string) *File {
		f, err := parseFile("/etc/b/f.yml", []byte(text))
		require.NoError(t, err)
		return f
	}
	none := parse("barograph: {backup: }")
	require.Nil(t, none.Backup())
	require.NotContains(t, none.String(), "backup")

	f := parse("barograph: {backup: {url: 'file:///mnt/backup'}}")
	require.Equal(t, 5*time.Minute, f.Backup().Interval())
	require.Zero(t, f.Backup().Keep)
	require.Empty(t, f.checkBackup())
	require.Empty(t, RestartRequired(none, f))

	f = parse("barograph: {backup: {url: 's3://backups/prod', every: 1s, keep: 1h, region: eu, ca_file: ca.pem, access_key_id: id, secret_access_key: hunter2}}")
	require.Equal(t, time.Second, f.Backup().Interval())
	require.Equal(t, time.Hour, time.Duration(f.Backup().Keep))
	require.Contains(t, f.String(), "s3://backups/prod")
	require.NotContains(t, f.String(), "hunter2")
	require.Equal(t,
		bucket.Config{URL: "s3://backups/prod", Endpoint: "env", Region: "eu", CAFile: "/etc/b/ca.pem", AccessKeyID: "id", SecretAccessKey: "hunter2"},
		f.Backup().Bucket(func(string) string { return "env" }))
	warnings := f.checkBackup()
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "no S3 endpoint is set")
	require.Contains(t, warnings[1], "barograph.backup.ca_file")

	const keys = "url: 's3://backups', access_key_id: id, secret_access_key: s"
	require.NotContains(t, parse("barograph: {backup: {"+keys+", session_token: hunter2}}").String(), "hunter2")
	f = parse("barograph: {backup: {" + keys + ", session_token_file: t, disable_dual_stack: true, server_side_encryption: 'aws:kms', kms_key_id: k}}")
	require.Equal(t, bucket.Config{
		URL: "s3://backups", AccessKeyID: "id", SecretAccessKey: "s", SessionTokenFile: "/etc/b/t",
		NoDualStack: true, ServerSideEncryption: bucket.EncryptionKMS, KMSKeyID: "k",
	}, f.Backup().Bucket(func(string) string { return "" }))
}
