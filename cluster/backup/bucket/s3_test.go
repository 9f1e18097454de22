package bucket_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/bucket/buckettest"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestGarage(t *testing.T) {
	testenv.Slow(t)
	s := buckettest.Garage(t)
	testServer(t, s)

	c := s.Config("region")
	c.Region = "elsewhere" // SeaweedFS accepts any region.
	require.ErrorContains(t, buckettest.Open(t, c).Put(t.Context(), "a", nil), `the bucket is in the region "test-region"`)
}

func TestSeaweedFS(t *testing.T) {
	testenv.Slow(t)
	testServer(t, buckettest.SeaweedFS(t))
}

func testServer(t *testing.T, s *buckettest.Server) {
	buckettest.Run(t, s.Config)
	ctx := t.Context()
	open := func(edit func(*bucket.Config)) bucket.Bucket {
		c := s.Config("settings")
		edit(&c)
		return bucket.Hurry(buckettest.Open(t, c), time.Minute)
	}
	b, data := open(func(c *bucket.Config) { c.Region = "" }), []byte(strings.Repeat("data", 10_000))
	require.NoError(t, b.Put(ctx, "a", data))

	for want, edit := range map[string]func(*bucket.Config){
		"does not know the access key ID":     func(c *bucket.Config) { c.AccessKeyID = "GK000000000000000000000000" },
		"the secret access key is wrong":      func(c *bucket.Config) { c.SecretAccessKey = "wrong" },
		"no credentials are set":              func(c *bucket.Config) { c.AccessKeyID, c.SecretAccessKey = "", "" },
		`the bucket "missing" does not exist`: func(c *bucket.Config) { c.URL = "s3://missing" },
		"begin the endpoint with http://":     func(c *bucket.Config) { c.Endpoint = strings.TrimPrefix(c.Endpoint, "http://") },
	} {
		_, err := open(edit).Get(ctx, "a", 1<<20)
		assert.ErrorContains(t, err, want)
		assert.ErrorContains(t, buckettest.ListError(ctx, open(edit), ""), want)
	}

	s.Kill()
	_, err := b.Get(ctx, "a", 1<<20)
	require.ErrorContains(t, err, "connection refused")
	s.Restart()
	got, err := b.Get(ctx, "a", 1<<20)
	require.NoError(t, err)
	require.Equal(t, data, got)
}

// fake starts a server, and returns the location of a bucket on it. The handler gets the number of each request, from 1.
func fake(t *testing.T, handler func(n int, w http.ResponseWriter, r *http.Request)) (bucket.Config, *atomic.Int32) {
	requests := new(atomic.Int32)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Last-Modified", time.Unix(0, 0).UTC().Format(http.TimeFormat))
		handler(int(requests.Add(1)), w, r)
	}))
	t.Cleanup(s.Close)
	return bucket.Config{URL: "s3://backups/prod", Endpoint: s.URL, Region: "eu", AccessKeyID: "id", SecretAccessKey: "secret"}, requests
}

func hurried(t *testing.T, c bucket.Config) bucket.Bucket {
	return bucket.Hurry(buckettest.Open(t, c), time.Minute)
}

func fail(w http.ResponseWriter, status int, code, more string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code>%s</Error>", code, more)
}

// An upload is one plain request with Content-MD5, which is repeated in full.
func TestS3Put(t *testing.T) {
	data := make([]byte, 17<<20)
	sum := md5.Sum(data)
	c, requests := fake(t, func(n int, w http.ResponseWriter, r *http.Request) {
		size, err := io.Copy(io.Discard, r.Body)
		assert.NoError(t, err)
		assert.EqualValues(t, len(data), size)
		assert.Equal(t, "PUT /backups/prod/a/b", r.Method+" "+r.URL.String())
		assert.Equal(t, base64.StdEncoding.EncodeToString(sum[:]), r.Header.Get("Content-MD5"))
		assert.Regexp(t, "^[0-9a-f]{64}$", r.Header.Get("X-Amz-Content-Sha256"))
		for name := range r.Header {
			assert.NotRegexp(t, "(?i)checksum|trailer|^if-|content-encoding", name)
		}
		if n == 1 {
			fail(w, http.StatusServiceUnavailable, "SlowDown", "")
		}
	})
	require.NoError(t, hurried(t, c).Put(t.Context(), "a/b", data))
	require.EqualValues(t, 2, requests.Load())
}

func TestS3Errors(t *testing.T) {
	for _, tc := range []struct {
		status     int
		code, more string
		want       string
		requests   int
	}{
		{403, "RequestTimeTooSkewed", "", "the clocks of this machine and the S3 server differ", 1},
		{400, "ExpiredToken", "", "the session token is invalid or has expired", 1},
		{403, "AccessDenied", "", "check that the credentials have this permission", 1},
		{403, "QuotaExceeded", "", "has used up a quota", 1},
		{301, "PermanentRedirect", "", `the region "eu" or the endpoint is wrong`, 1},
		{400, "AuthorizationHeaderMalformed", "<Region>us</Region>", `the bucket is in the region "us"`, 1},
		{500, "InternalError", "<Message>a\nb" + strings.Repeat("c", 1000) + "</Message>", `has failed (status 500, "InternalError: a\nbc`, 5},
	} {
		t.Run(tc.code, func(t *testing.T) {
			c, requests := fake(t, func(_ int, w http.ResponseWriter, _ *http.Request) { fail(w, tc.status, tc.code, tc.more) })
			_, err := hurried(t, c).Get(t.Context(), "a", 1)
			require.ErrorContains(t, err, "read s3://backups/prod/a: ")
			require.ErrorContains(t, err, tc.want)
			require.Less(t, len(err.Error()), 400)
			require.EqualValues(t, tc.requests, requests.Load())
		})
	}
}

func TestS3InterruptedDownload(t *testing.T) {
	c, _ := fake(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "4")
		_, _ = io.WriteString(w, "data"[:min(n+1, 4)])
	})
	got, err := hurried(t, c).Get(t.Context(), "a", 4)
	require.NoError(t, err)
	require.Equal(t, "data", string(got))
}

func TestS3DownloadOfUnknownSize(t *testing.T) {
	c, _ := fake(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		assert.NoError(t, http.NewResponseController(w).Flush())
		_, _ = io.WriteString(w, "data")
	})
	got, err := hurried(t, c).Get(t.Context(), "a", 4)
	require.NoError(t, err)
	require.Equal(t, "data", string(got))
	_, err = hurried(t, c).Get(t.Context(), "a", 3)
	require.ErrorIs(t, err, bucket.ErrTooLarge)
}

func TestS3SilentServer(t *testing.T) {
	c, _ := fake(t, func(_ int, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	b := bucket.Hurry(buckettest.Open(t, c), 20*time.Millisecond)
	require.ErrorContains(t, buckettest.ListError(t.Context(), b, ""), "the S3 server does not respond")
}

// A listing that is interrupted between two pages yields each key once, or ends with an error.
func TestS3InterruptedListing(t *testing.T) {
	c, _ := fake(t, func(n int, w http.ResponseWriter, r *http.Request) {
		switch {
		case n == 2:
			fail(w, http.StatusInternalServerError, "InternalError", "")
		case r.FormValue("continuation-token") == "":
			_, _ = io.WriteString(w, `<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>
				<Contents><Key>prod/b</Key></Contents><Contents><Key>prod/folder/</Key></Contents></ListBucketResult>`)
		default:
			_, _ = io.WriteString(w, `<ListBucketResult><Contents><Key>prod/a</Key></Contents><Contents><Key>x</Key></Contents></ListBucketResult>`)
		}
	})
	b := hurried(t, c)
	require.Equal(t, []string{"a", "b"}, buckettest.Keys(t, b, ""))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var last error
	for _, last = range b.List(ctx, "") {
		cancel()
	}
	require.ErrorIs(t, last, context.Canceled)
}

func TestS3PrivateCA(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	c := bucket.Config{URL: "s3://backups", Endpoint: s.Listener.Addr().String(), Region: "eu"}
	require.ErrorContains(t, hurried(t, c).Put(t.Context(), "a", nil), "set ca_file or AWS_CA_BUNDLE")

	c.CAFile = filepath.Join(t.TempDir(), "ca.pem")
	b := hurried(t, c)
	require.ErrorIs(t, b.Put(t.Context(), "a", nil), os.ErrNotExist)
	require.NoError(t, os.WriteFile(c.CAFile, []byte("text"), 0o600))
	require.ErrorContains(t, b.Put(t.Context(), "a", nil), "contains no PEM certificate")
	require.NoError(t, os.WriteFile(c.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600))
	require.NoError(t, b.Put(t.Context(), "a", nil))

	// The file is followed, except while it is invalid.
	trusted, err := os.ReadFile(c.CAFile)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(c.CAFile, nil, 0o600))
	require.NoError(t, b.Put(t.Context(), "a", nil))
	require.NoError(t, os.WriteFile(c.CAFile, trusttest.NewCA(t, "another").PEM, 0o600))
	require.ErrorContains(t, b.Put(t.Context(), "a", nil), "unknown authority")
	require.NoError(t, os.WriteFile(c.CAFile, trusted, 0o600))
	require.NoError(t, b.Put(t.Context(), "a", nil))
}

// All connections of this test go to its own server.
func TestS3BucketInTheEndpoint(t *testing.T) {
	for isOwnHost, want := range map[bool]error{true: bucket.ErrBucketInEndpoint, false: nil} {
		c, _ := fake(t, func(_ int, w http.ResponseWriter, r *http.Request) {
			if isOwnHost || r.FormValue("prefix") != "" {
				fail(w, http.StatusNotFound, "NoSuchKey", "")
				return
			}
			_, _ = io.WriteString(w, "<ListBucketResult></ListBucketResult>")
		})
		server := strings.TrimPrefix(c.Endpoint, "http://")
		c.Endpoint = "http://backups.s3.example.org"
		b := hurried(t, c)
		bucket.SetServer(b, server)
		_, err := b.Dirs(t.Context(), "")
		require.ErrorIs(t, err, want)
	}
}

func TestS3RotatedKeys(t *testing.T) {
	headers := make(chan string, 1)
	c, _ := fake(t, func(_ int, _ http.ResponseWriter, r *http.Request) { headers <- r.Header.Get("Authorization") })
	c.AccessKeyID, c.AccessKeyIDFile = "", filepath.Join(t.TempDir(), "id")
	b := hurried(t, c)
	require.ErrorIs(t, b.Put(t.Context(), "a", nil), os.ErrNotExist)
	for text, want := range map[string]string{"first\n": "first", "\ufeffsecond\r\n": "second"} {
		require.NoError(t, os.WriteFile(c.AccessKeyIDFile, []byte(text), 0o600))
		require.NoError(t, b.Put(t.Context(), "a", nil))
		require.Contains(t, <-headers, "Credential="+want+"/")
	}
}

// The metadata service, here a fake, is used if IAMRole is set, and not merely because there are no keys.
func TestS3IAMRole(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "") // These would redirect the library to other services.
	}
	metadata, lookups := fake(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/role") {
			_, _ = io.WriteString(w, "role")
			return
		}
		_, _ = io.WriteString(w, `{"Code": "Success", "AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "token", "Expiration": "2200-01-01T00:00:00Z"}`)
	})
	tokens := make(chan string, 1)
	c, _ := fake(t, func(_ int, _ http.ResponseWriter, r *http.Request) { tokens <- r.Header.Get("X-Amz-Security-Token") })
	c.AccessKeyID, c.SecretAccessKey = "", ""
	put := func() string {
		b := hurried(t, c)
		bucket.SetIAMEndpoint(b, metadata.Endpoint)
		require.NoError(t, b.Put(t.Context(), "a", nil))
		return <-tokens
	}
	require.Empty(t, put())
	require.Zero(t, lookups.Load())
	c.IAMRole = true
	require.Equal(t, "token", put())
}

func TestS3ArchivedAndLockedObjects(t *testing.T) {
	c, requests := fake(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "archived":
			fail(w, http.StatusForbidden, "InvalidObjectState", "")
		case "locked":
			fail(w, http.StatusForbidden, "AccessDenied", "")
		case "protected":
			fail(w, http.StatusBadRequest, "InvalidRequest", "")
		default:
			fail(w, http.StatusInternalServerError, "InternalError", "")
		}
	})
	b := hurried(t, c)
	_, err := b.Get(t.Context(), "archived", 1)
	require.ErrorIs(t, err, bucket.ErrArchived)
	require.NotContains(t, err.Error(), "credentials")
	require.ErrorIs(t, b.Delete(t.Context(), "locked"), bucket.ErrRefused)
	require.ErrorIs(t, b.Delete(t.Context(), "protected"), bucket.ErrRefused)
	require.EqualValues(t, 3, requests.Load())

	err = b.Delete(t.Context(), "other")
	require.Error(t, err)
	require.NotErrorIs(t, err, bucket.ErrRefused, "the server has failed")
}

// NoSuchKey stands for an empty listing, but not for the end of one.
func TestS3EmptyListing(t *testing.T) {
	c, _ := fake(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if r.FormValue("prefix") != "prod/long/" || r.FormValue("continuation-token") != "" {
			fail(w, http.StatusNotFound, "NoSuchKey", "")
			return
		}
		_, _ = io.WriteString(w, `<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>
			<Contents><Key>prod/long/a</Key></Contents></ListBucketResult>`)
	})
	b := hurried(t, c)
	require.Empty(t, buckettest.Keys(t, b, "empty/"))
	dirs, err := b.Dirs(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, dirs)
	for _, err = range b.List(t.Context(), "long/") {
		continue
	}
	require.Error(t, err)
}

// All connections of this test go to its own server.
func TestS3AmazonHostNames(t *testing.T) {
	requests := make(chan *http.Request, 1)
	c, _ := fake(t, func(_ int, _ http.ResponseWriter, r *http.Request) { requests <- r })
	server := strings.TrimPrefix(c.Endpoint, "http://")
	getenv := func(name string) string { return map[string]string{"AWS_REGION": "us-west-2"}[name] }
	for _, tc := range []struct {
		endpoint, region string
		noDualStack      bool
		host, signedFor  string
	}{
		{"s3.eu-west-1.amazonaws.com", "", false, "s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1"},
		{"s3.eu-west-1.amazonaws.com", "", true, "s3.eu-west-1.amazonaws.com", "eu-west-1"},
		{"s3.dualstack.eu-west-1.amazonaws.com", "", true, "s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1"},
		{"s3.eu-west-1.amazonaws.com", "eu-north-1", true, "s3.eu-north-1.amazonaws.com", "eu-north-1"},
		{"s3.amazonaws.com", "", true, "s3.us-west-2.amazonaws.com", "us-west-2"},
	} {
		c.Endpoint, c.Region, c.NoDualStack = "http://"+tc.endpoint, tc.region, tc.noDualStack
		b := hurried(t, c.WithEnv(getenv))
		bucket.SetServer(b, server)
		require.NoError(t, b.Put(t.Context(), "a", nil))
		r := <-requests
		require.Equal(t, "backups."+tc.host, r.Host, "%+v", tc)
		require.Contains(t, r.Header.Get("Authorization"), "/"+tc.signedFor+"/s3/", "%+v", tc)
	}
}

func TestS3EncryptionAndSessionTokens(t *testing.T) {
	headers := make(chan http.Header, 1)
	c, _ := fake(t, func(_ int, _ http.ResponseWriter, r *http.Request) { headers <- r.Header })
	put := func(b bucket.Bucket) []string {
		require.NoError(t, b.Put(t.Context(), "a", nil))
		h := <-headers
		return []string{h.Get("X-Amz-Server-Side-Encryption"), h.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"), h.Get("X-Amz-Security-Token")}
	}
	require.Equal(t, []string{"", "", ""}, put(hurried(t, c)))
	c.ServerSideEncryption, c.SessionToken = bucket.EncryptionS3, "token"
	require.Equal(t, []string{"AES256", "", "token"}, put(hurried(t, c)))

	c.ServerSideEncryption, c.KMSKeyID = bucket.EncryptionKMS, "alias/backups"
	c.SessionToken, c.SessionTokenFile = "", filepath.Join(t.TempDir(), "token")
	b := hurried(t, c)
	for _, token := range []string{"first", "second"} {
		require.NoError(t, os.WriteFile(c.SessionTokenFile, []byte(token+"\n"), 0o600))
		require.Equal(t, []string{"aws:kms", "alias/backups", token}, put(b))
	}
	_, _ = b.Get(t.Context(), "a", 1)
	require.Empty(t, (<-headers).Get("X-Amz-Server-Side-Encryption"), "Amazon S3 rejects the header in a download")
}
