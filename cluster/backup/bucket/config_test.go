package bucket_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

func TestValidate(t *testing.T) {
	const url = "s3://backups/prod"
	for want, configs := range map[string][]bucket.Config{
		"url is missing":                   {{}},
		"url must be s3://BUCKET/PREFIX":   {{URL: "backup"}, {URL: "https://host.invalid/b"}, {URL: "s3://id:hunter2/x@backups"}},
		"url must not contain credentials": {{URL: "s3://id:hunter2@backups"}},
		"url must not contain ? or #":      {{URL: url + "?secret=hunter2"}, {URL: "file:///a#b"}},
		"three slashes":                    {{URL: "file://mnt/backup"}, {URL: "file:backup"}, {URL: "file://"}},
		"the server is set with endpoint":  {{URL: "s3://host:9000/backups"}},
		"url must be like s3://":           {{URL: "s3:///prod"}, {URL: "s3://b"}, {URL: "s3:backups"}},
		"invalid prefix":                   {{URL: "s3://backups/a/../b"}, {URL: "s3://backups/a//b"}},
		"endpoint must be like":            {{URL: url, Endpoint: "ftp://host"}, {URL: url, Endpoint: "https://id:hunter2@host"}, {URL: url, Endpoint: "host/backups"}},
		"region:":                          {{URL: url, Region: "eu/west"}},
		"bucket_lookup:":                   {{URL: url, BucketLookup: "virtual"}},
		"must not both be set":             {{URL: url, AccessKeyID: "id", AccessKeyIDFile: "f"}, {URL: url, SecretAccessKey: "hunter2", SecretAccessKeyFile: "f"}},
		"but a session token is set":       {{URL: url, SessionToken: "hunter2"}, {URL: url, SessionTokenFile: "f", IAMRole: true}},
		"session_token and":                {{URL: url, SessionToken: "hunter2", SessionTokenFile: "f"}},
		"server_side_encryption: \"":       {{URL: url, ServerSideEncryption: "true"}},
		"kms_key_id requires":              {{URL: url, KMSKeyID: "key"}, {URL: url, ServerSideEncryption: bucket.EncryptionS3, KMSKeyID: "key"}},
		"iam_role cannot be combined":      {{URL: url, IAMRole: true, AccessKeyID: "id"}},
		"the secret access key is missing": {{URL: url, AccessKeyIDFile: "f"}},
		"access_key_id is missing":         {{URL: url, SecretAccessKey: "hunter2"}},
	} {
		for _, c := range configs {
			_, err := bucket.Open(c)
			require.ErrorContains(t, err, want, c.URL)
			require.NotContains(t, fmt.Sprintf("%v %+v", err, c), "hunter2")
		}
	}

	require.NoError(t, bucket.Config{URL: url}.Validate())
	_, err := bucket.Open(bucket.Config{URL: url, Region: "eu-west-1"})
	require.ErrorIs(t, err, bucket.ErrNoEndpoint)
}

func TestString(t *testing.T) {
	for want, configs := range map[string][]bucket.Config{
		"file:///mnt/my%20backup": {{URL: "/mnt/my backup/"}, {URL: "file:///mnt/my%20backup"}, {URL: "file://localhost/mnt//my backup"}},
		"s3://backups":            {{URL: "s3://backups"}, {URL: "s3://backups/"}},
		"s3://backups/a/b at https://host.invalid:9000": {
			{URL: "s3://backups/a/b/", Endpoint: "host.invalid:9000", AccessKeyID: "id", SecretAccessKey: "secret"},
			{URL: "s3://backups/a/b", Endpoint: "https://host.invalid:9000/"},
		},
	} {
		for _, c := range configs {
			require.NoError(t, c.Validate())
			require.Equal(t, want, c.String())
		}
	}
}

func TestWithEnv(t *testing.T) {
	env := map[string]string{
		"AWS_ENDPOINT_URL": "any", "AWS_ENDPOINT_URL_S3": "s3", "AWS_DEFAULT_REGION": "eu", "AWS_CA_BUNDLE": "ca",
		"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "token",
	}
	getenv := func(name string) string { return env[name] }
	require.Equal(t,
		bucket.Config{URL: "s3://backups", Endpoint: "s3", Region: "eu", CAFile: "ca", AccessKeyID: "id", SecretAccessKey: "secret", SessionToken: "token"},
		bucket.Config{URL: "s3://backups"}.WithEnv(getenv))
	for _, c := range []bucket.Config{
		{URL: "/mnt/backup"},
		{URL: "s3://backups", Endpoint: "own", Region: "us", CAFile: "own", IAMRole: true},
		{URL: "s3://backups", Endpoint: "own", Region: "us", CAFile: "own", AccessKeyID: "own", SecretAccessKeyFile: "own"},
	} {
		require.Equal(t, c, c.WithEnv(getenv))
	}
}
