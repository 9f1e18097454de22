package bucket

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// maxMessageRunes bounds the part of a server's message that an error quotes.
const maxMessageRunes = 200

// ErrBucketInEndpoint explains why objects can be written and read, but not listed.
var ErrBucketInEndpoint = errors.New("the endpoint seems to be the host name of the bucket itself: remove the bucket's name from the endpoint")

var (
	errForeignNotFound = errors.New("status 404 without an S3 error document: a proxy in front of the server may have no route to it, or the endpoint is wrong")
	errEndlessListing  = errors.New("the S3 server keeps returning the same keys: it, or a proxy in front of it, ignores the continuation token")
)

// notFoundCheck fails a download or a listing whose 404 does not come from an S3 server. The library would say that the object does
// not exist.
type notFoundCheck struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (c notFoundCheck) RoundTrip(req *http.Request) (*http.Response, error) {
	const maxDocumentBytes = 64 << 10
	resp, err := c.next.RoundTrip(req)
	if err != nil || req.Method != http.MethodGet || resp.StatusCode != http.StatusNotFound {
		return resp, err
	}

	document, err := io.ReadAll(io.LimitReader(resp.Body, maxDocumentBytes))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	if !bytes.Contains(document, []byte("<Code>")) {
		return nil, errForeignNotFound
	}
	resp.Body = io.NopCloser(bytes.NewReader(document))
	return resp, nil
}

// temporary reports whether another attempt may succeed.
func (s *s3) temporary(err error) bool {
	r, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
		is := func(target error) bool { return errors.Is(err, target) }
		return !badCertificate && !notTLS(err) && !slices.ContainsFunc([]error{ErrTooLarge, errKeyFile, errEndlessListing, ErrBucketInEndpoint}, is)
	}
	switch r.Code {
	case "RequestTimeout", "SlowDown", "BadDigest", "IncompleteBody", "OperationAborted":
		return true
	case "AuthorizationHeaderMalformed", "InvalidRegion":
		return s.config.Region == "" && r.Region != "" // The library has switched to that region.
	}
	return r.StatusCode >= 500 && r.StatusCode != http.StatusNotImplemented ||
		r.StatusCode == http.StatusRequestTimeout || r.StatusCode == http.StatusTooManyRequests
}

func isNoSuchKey(err error) bool {
	r, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && r.Code == minio.NoSuchKey
}

func notTLS(err error) bool {
	_, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok || errors.Is(err, http.ErrSchemeMismatch)
}

// explain returns an error that names the likely cause of err, and what to check.
func (s *s3) explain(err error) error {
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok {
		switch r.Code {
		case minio.NoSuchKey:
			return ErrNotFound
		case "InvalidObjectState":
			return fmt.Errorf("%w: retrieve it from its storage class, and try again", ErrArchived)
		}
		// The server chooses the text, so it is quoted.
		return fmt.Errorf("%s (status %d, %.*q)", s.cause(r), r.StatusCode, maxMessageRunes, r.Code+": "+r.Message)
	}
	if u, ok := err.(*url.Error); ok { //nolint:errorlint // Only the outermost error repeats the key.
		err = fmt.Errorf("request to %s: %w", s.config.Endpoint, u.Err)
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w; if the server has a private CA, set ca_file or AWS_CA_BUNDLE", err)
	}
	_, wrongName := errors.AsType[x509.HostnameError](err)
	_, unknownHost := errors.AsType[*net.DNSError](err)
	switch {
	case (wrongName || unknownHost) && s.hostBeginsWithBucket(): // With the DNS lookup, the host name has the bucket twice.
		return fmt.Errorf("%w; %w", err, ErrBucketInEndpoint)
	case notTLS(err):
		return fmt.Errorf("%w; if the server does not use TLS, begin the endpoint with http://", err)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the S3 server does not respond: %w", err)
	}
	return err
}

// cause interprets an error response. Servers disagree on the codes, so some causes are only found in the message.
func (s *s3) cause(r minio.ErrorResponse) string {
	says := func(text string) bool { return strings.Contains(strings.ToLower(r.Message), text) }
	switch {
	case r.Code == minio.NoSuchBucket:
		return fmt.Sprintf("the bucket %q does not exist: create it, or check the URL, the endpoint and the bucket lookup", s.bucket)
	case r.Code == "PathStyleDomainForbidden", r.Code == "SecondLevelDomainForbidden", says("virtual host"), says("virtual-host"):
		return "the S3 server needs the bucket in the host name: set bucket_lookup: dns, or --bucket-lookup=dns"
	case r.Code == "RequestTimeTooSkewed", says("date is too old"):
		return "the clocks of this machine and the S3 server differ too much"
	case r.Code == "InvalidAccessKeyId", says("no such key"):
		return "the S3 server does not know the access key ID"
	case r.Code == "SignatureDoesNotMatch", says("invalid signature"):
		return "the secret access key is wrong, or a proxy has changed the request"
	case r.Code == "ExpiredToken", r.Code == "InvalidToken":
		return "the session token is invalid or has expired"
	case r.Code == "AuthorizationHeaderMalformed", r.Code == "InvalidRegion", r.Code == "PermanentRedirect",
		r.Code == "IllegalLocationConstraintException", r.StatusCode == http.StatusMovedPermanently:
		if r.Region != "" {
			return fmt.Sprintf("the bucket is in the region %.64q: correct the region, and the endpoint if it names one", r.Region)
		}
		return fmt.Sprintf("the region %q or the endpoint is wrong for this bucket", cmp.Or(s.config.Region, s.config.endpointRegion(), "us-east-1"))
	case strings.Contains(r.Code, "QuotaExceeded"), r.Code == "XMinioStorageFull", says("cap exceeded"),
		says("quota") && r.StatusCode != http.StatusTooManyRequests:
		return "the bucket or its owner has used up a quota, or the server is full: raise the quota, or free some space"
	case r.StatusCode == http.StatusForbidden && !s.config.hasKeys() && !s.config.IAMRole:
		return "access is denied, and no credentials are set: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the equivalent configuration keys"
	case r.StatusCode == http.StatusForbidden:
		return "access is denied: check that the credentials have this permission on the bucket, and that its policy does not require server_side_encryption"
	case r.StatusCode >= 500:
		return "the S3 server has failed"
	}
	return "the S3 server rejected the request"
}
