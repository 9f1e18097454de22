package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// s3Limits bound the time that a call can take.
type s3Limits struct {
	attempts       int // for each request
	retry          backoff.Policy
	stallTimeout   time.Duration // without a byte in either direction
	requestTimeout time.Duration // for one attempt to transfer an object
}

// defaultS3Limits allow for 64 MiB at 1 Mbit/s, and for a server that is away for a few seconds. Callers retry after
// longer outages.
var defaultS3Limits = s3Limits{
	attempts: 5, retry: backoff.Policy{Initial: 250 * time.Millisecond, Max: 2 * time.Second, Jitter: 0.2},
	stallTimeout: 30 * time.Second, requestTimeout: 10 * time.Minute,
}

// s3 is a Bucket in an S3-compatible object store.
type s3 struct {
	config Config
	location
	limits      s3Limits
	iamEndpoint string // replaces the metadata service in tests
	server      string // in tests, the address to which all connections go

	mu struct {
		sync.Mutex
		client      *minio.Core // nil before the first call
		transport   *http.Transport
		authorities []byte // the CA file that they were created with
	}
}

func newS3(c Config, loc location) *s3 { return &s3{config: c, location: loc, limits: defaultS3Limits} }

// retry calls request until it succeeds, fails permanently, or has used up its attempts.
func (s *s3) retry(ctx context.Context, verb, key string, request func(*minio.Core) error) error {
	client, err := s.client()
	for attempt := 1; client != nil; attempt++ {
		if err = ctx.Err(); err == nil {
			err = request(client)
		}
		if err == nil {
			return nil
		}
		if attempt == s.limits.attempts || !s.temporary(err) || !backoff.Sleep(ctx, s.limits.retry.Delay(attempt)) {
			break
		}
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return fmt.Errorf("%s s3://%s/%s%s: %w", verb, s.bucket, s.prefix, key, s.explain(err))
}

// do is like retry for a request about one object, and limits the time of each attempt.
func (s *s3) do(ctx context.Context, verb, key string, request func(context.Context, *minio.Core) error) error {
	if err := checkKey(key); err != nil {
		return err
	}
	return s.retry(ctx, verb, key, func(c *minio.Core) error {
		ctx, cancel := context.WithTimeout(ctx, s.limits.requestTimeout)
		defer cancel()
		return request(ctx, c)
	})
}

// Put implements Bucket. It sends one plain request, without the chunked signatures and trailing checksums that some
// servers reject. Content-MD5 is the only checksum that all servers verify.
func (s *s3) Put(ctx context.Context, key string, data []byte) error {
	md5Sum, shaSum := md5.Sum(data), sha256.Sum256(data)
	opts := minio.PutObjectOptions{DisableContentSha256: true}
	switch s.config.ServerSideEncryption {
	case EncryptionS3:
		opts.ServerSideEncryption = encrypt.NewSSE()
	case EncryptionKMS:
		opts.ServerSideEncryption, _ = encrypt.NewSSEKMS(s.config.KMSKeyID, nil) // It only fails for an encryption context.
	}
	return s.do(ctx, "write", key, func(ctx context.Context, c *minio.Core) error {
		body := &loan{r: bytes.NewReader(data)}
		defer body.end()
		_, err := c.PutObject(ctx, s.bucket, s.prefix+key, body, int64(len(data)),
			base64.StdEncoding.EncodeToString(md5Sum[:]), hex.EncodeToString(shaSum[:]), opts)
		return err
	})
}

// loan lends the caller's bytes to the HTTP transport, which may go on reading a body after its request has failed.
type loan struct {
	mu sync.Mutex
	r  *bytes.Reader // nil after the end
}

// Read implements io.Reader.
func (l *loan) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.r == nil {
		return 0, http.ErrBodyReadAfterClose
	}
	return l.r.Read(p)
}

func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.r = nil
}

// Get implements Bucket.
func (s *s3) Get(ctx context.Context, key string, maxBytes int64) (data []byte, err error) {
	err = s.do(ctx, "read", key, func(ctx context.Context, c *minio.Core) error {
		body, info, _, err := c.GetObject(ctx, s.bucket, s.prefix+key, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }()
		data, err = readObject(body, info.Size, maxBytes)
		return err
	})
	return data, err
}

// Delete implements Bucket.
func (s *s3) Delete(ctx context.Context, key string) error {
	refused := false
	err := s.do(ctx, "delete", key, func(ctx context.Context, c *minio.Core) error {
		err := c.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
		_, responded := errors.AsType[minio.ErrorResponse](err) // Servers disagree on the status and the code for a lock.
		refused = responded && !s.temporary(err)
		return err
	})
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case refused:
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return err
}

// List implements Bucket.
func (s *s3) List(ctx context.Context, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		err := s.list(ctx, prefix, true, func(key string) bool { return checkKey(key) != nil || yield(key, nil) })
		if err != nil {
			yield("", err)
		}
	}
}

// Dirs implements Bucket.
func (s *s3) Dirs(ctx context.Context, prefix string) ([]string, error) {
	prefix = asDir(prefix)
	var names []string
	err := s.list(ctx, prefix, false, func(key string) bool {
		if name, ok := strings.CutSuffix(key[len(prefix):], "/"); ok && validName(name) {
			names = append(names, name)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// maxRepeatedKeys allows for a directory that is listed on several pages.
const maxRepeatedKeys = 32

// list calls visit for each key with a prefix, until it returns false. Unless it is recursive, it visits directories,
// with a final slash, in place of their keys.
//
// The library hides the continuation token, so a retry starts from the beginning, and skips what has been visited.
// Continuing after the last key instead would rely on an order that not all servers keep.
func (s *s3) list(ctx context.Context, prefix string, recursive bool, visit func(key string) bool) error {
	if err := checkPrefix(prefix); err != nil {
		return err
	}
	visited := map[[16]byte]struct{}{}
	opts := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: recursive, FetchOwner: new(false)}
	return s.retry(ctx, "list", prefix, func(c *minio.Core) error {
		skipped := 0
		for object := range c.ListObjectsIter(ctx, s.bucket, opts) {
			if isNoSuchKey(object.Err) && len(visited) == 0 {
				if s.endpointIncludesBucket(ctx, c) {
					return ErrBucketInEndpoint
				}
				break // Servers that keep objects in a file system answer this for an empty prefix.
			}
			if object.Err != nil {
				return object.Err
			}
			sum := sha256.Sum256([]byte(object.Key))
			if _, ok := visited[[16]byte(sum[:])]; ok || !strings.HasPrefix(object.Key, opts.Prefix) {
				// A retry repeats each key once, and pages may overlap. Keys outside of the prefix count only when they repeat.
				if ok {
					skipped++
				}
				if skipped > 2*len(visited)+maxRepeatedKeys {
					return errEndlessListing
				}
				visited[[16]byte(sum[:])] = struct{}{}
				continue
			}
			visited[[16]byte(sum[:])] = struct{}{}
			if !visit(object.Key[len(s.prefix):]) {
				return nil
			}
		}
		return ctx.Err() // The library ends a cancelled listing as if it were complete.
	})
}

// endpointIncludesBucket reports whether the endpoint is the bucket's own host name. The server then takes a listing for the download
// of an object that is named like the bucket. The name alone proves nothing: the bucket minio may be at minio.example.com.
func (s *s3) endpointIncludesBucket(ctx context.Context, c *minio.Core) bool {
	if !s.hostBeginsWithBucket() {
		return false
	}
	for object := range c.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{MaxKeys: 1, FetchOwner: new(false)}) {
		return isNoSuchKey(object.Err)
	}
	return false
}

func (s *s3) hostBeginsWithBucket() bool {
	endpoint, err := parseEndpoint(s.config.Endpoint)
	return err == nil && strings.HasPrefix(strings.ToLower(endpoint.Hostname()), s.bucket+".")
}

// Close implements Bucket.
func (s *s3) Close() {
	s.mu.Lock()
	transport := s.mu.transport
	s.mu.Unlock()
	if transport != nil {
		transport.CloseIdleConnections()
	}
}
