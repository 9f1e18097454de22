package bucket

import (
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Hurry makes an S3 bucket retry at once, and give up on a silent server after stallTimeout.
func Hurry(b Bucket, stallTimeout time.Duration) Bucket {
	l := &b.(*s3).limits
	l.retry, l.stallTimeout = backoff.Policy{Initial: time.Millisecond, Max: time.Millisecond}, stallTimeout
	return b
}

// SetIAMEndpoint makes an S3 bucket get the keys of its role from a test's server.
func SetIAMEndpoint(b Bucket, url string) { b.(*s3).iamEndpoint = url }

// SetServer makes an S3 bucket connect to a test's server, whatever host name a request has.
func SetServer(b Bucket, address string) { b.(*s3).server = address }
