package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// ErrNoEndpoint means that an s3:// URL has no server. There is no default, so that a forgotten key never sends data or
// an access key ID to a server that the operator did not name.
var ErrNoEndpoint = errors.New("no S3 endpoint is set: set endpoint or AWS_ENDPOINT_URL, for example to https://s3.eu-west-1.amazonaws.com")

// The values of Config.BucketLookup.
const (
	LookupAuto = "auto" // in the host name for Amazon, Google and Alibaba, otherwise in the path
	LookupPath = "path" // https://HOST/BUCKET/KEY
	LookupDNS  = "dns"  // https://BUCKET.HOST/KEY
)

// The values of Config.ServerSideEncryption.
const (
	EncryptionS3  = "AES256"  // with keys that the server manages
	EncryptionKMS = "aws:kms" // with a key of the key management service
)

// Config says where a bucket is and how to access it. Configs can be compared with ==. Errors name the fields by their
// keys in the configuration file. A directory ignores all fields but URL and FS.
type Config struct {
	// URL is s3://BUCKET/PREFIX, file:///PATH, or an absolute path.
	URL string
	// FS holds the directory; default the operating system's.
	FS vfs.FS

	// Endpoint is the S3 server: https://HOST:PORT, http://HOST:PORT, or HOST:PORT for HTTPS. The port is optional.
	Endpoint string
	// Region is the bucket's region; by default it is taken from the endpoint's name, or requested from the server.
	Region string
	// NoDualStack keeps an endpoint of Amazon S3 from being replaced with its name for both IPv4 and IPv6.
	NoDualStack bool
	// BucketLookup says how requests name the bucket; default LookupAuto.
	BucketLookup string
	// CAFile has PEM certificates that are trusted in addition to the system's.
	CAFile string
	// ServerSideEncryption asks the server to encrypt the objects that are written; default the bucket's setting. KMSKeyID
	// chooses the key for EncryptionKMS.
	ServerSideEncryption, KMSKeyID string

	// AccessKeyID and SecretAccessKey sign the requests. Without any credentials, requests are anonymous.
	AccessKeyID, SecretAccessKey string
	// AccessKeyIDFile and SecretAccessKeyFile are the alternatives to those. They are read for each request, so that keys
	// can be rotated.
	AccessKeyIDFile, SecretAccessKeyFile string
	// SessionToken, or the contents of SessionTokenFile, accompany temporary keys.
	SessionToken, SessionTokenFile string
	// IAMRole gets temporary keys for the role of the EC2 instance, ECS task or Kubernetes service account. Only then is
	// the cloud's metadata service contacted.
	IAMRole bool
}

// WithEnv returns c with its unset fields taken from the usual AWS_* variables. Keys are only taken if c has no
// credentials of its own, and the region only if the endpoint names none.
func (c Config) WithEnv(getenv func(string) string) Config {
	if !c.IsS3() {
		return c
	}
	c.Endpoint = cmp.Or(c.Endpoint, getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"))
	if c.endpointRegion() == "" {
		c.Region = cmp.Or(c.Region, getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"))
	}
	c.CAFile = cmp.Or(c.CAFile, getenv("AWS_CA_BUNDLE"))
	if !c.hasKeys() && !c.IAMRole {
		c.AccessKeyID, c.SecretAccessKey = getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY")
		if c.hasKeys() {
			c.SessionToken = getenv("AWS_SESSION_TOKEN")
		}
	}
	return c
}

// endpointRegion returns the region in the name of an endpoint of Amazon S3, or "".
func (c Config) endpointRegion() string {
	endpoint, err := parseEndpoint(c.Endpoint)
	if err != nil {
		return ""
	}
	return s3utils.GetRegionFromURL(*endpoint)
}

// IsS3 reports whether the URL names an S3 bucket.
func (c Config) IsS3() bool { return strings.HasPrefix(strings.ToLower(c.URL), "s3://") }

func (c Config) hasKeys() bool {
	return cmp.Or(c.AccessKeyID, c.AccessKeyIDFile, c.SecretAccessKey, c.SecretAccessKeyFile) != ""
}

var regionName = regexp.MustCompile(`^[A-Za-z0-9_.-]{0,64}$`)

// Validate reports the first invalid field, without quoting anything that may be secret. It accepts a missing endpoint,
// which WithEnv may supply.
func (c Config) Validate() error {
	if _, err := parseURL(c.URL); err != nil || !c.IsS3() {
		return err
	}
	if c.Endpoint != "" {
		if _, err := parseEndpoint(c.Endpoint); err != nil {
			return err
		}
	}
	hasID, hasSecret := c.AccessKeyID != "" || c.AccessKeyIDFile != "", c.SecretAccessKey != "" || c.SecretAccessKeyFile != ""
	switch lookup := cmp.Or(c.BucketLookup, LookupAuto); {
	case !regionName.MatchString(c.Region):
		return fmt.Errorf("region: %q is not a valid name", c.Region)
	case lookup != LookupAuto && lookup != LookupPath && lookup != LookupDNS:
		return fmt.Errorf("bucket_lookup: %q is not one of auto, path and dns", lookup)
	case c.AccessKeyID != "" && c.AccessKeyIDFile != "":
		return errors.New("access_key_id and access_key_id_file must not both be set")
	case c.SecretAccessKey != "" && c.SecretAccessKeyFile != "":
		return errors.New("secret_access_key and secret_access_key_file must not both be set")
	case c.SessionToken != "" && c.SessionTokenFile != "":
		return errors.New("session_token and session_token_file must not both be set")
	case c.IAMRole && c.hasKeys():
		return errors.New("iam_role cannot be combined with access keys")
	case hasID && !hasSecret:
		return errors.New("access_key_id is set, but the secret access key is missing")
	case hasSecret && !hasID:
		return errors.New("access_key_id is missing, but a secret access key is set")
	case !hasID && (c.SessionToken != "" || c.SessionTokenFile != ""):
		return errors.New("access_key_id is missing, but a session token is set")
	case c.ServerSideEncryption != "" && c.ServerSideEncryption != EncryptionS3 && c.ServerSideEncryption != EncryptionKMS:
		return fmt.Errorf("server_side_encryption: %q is neither %s nor %s", c.ServerSideEncryption, EncryptionS3, EncryptionKMS)
	case c.KMSKeyID != "" && c.ServerSideEncryption != EncryptionKMS:
		return errors.New("kms_key_id requires server_side_encryption: " + EncryptionKMS)
	}
	return nil
}

// String returns the location in a canonical form, without secrets. Two Configs for different locations return
// different strings.
func (c Config) String() string {
	loc, err := parseURL(c.URL)
	if err != nil {
		return "an invalid URL"
	}
	if loc.dir != "" {
		return (&url.URL{Scheme: "file", Path: filepath.ToSlash(loc.dir)}).String()
	}
	s := (&url.URL{Scheme: "s3", Host: loc.bucket, Path: strings.TrimSuffix(loc.prefix, "/")}).String()
	if endpoint, err := parseEndpoint(c.Endpoint); err == nil {
		s += " at " + endpoint.String()
	}
	return s
}

// location is a parsed Config.URL. It has either a directory or a bucket.
type location struct {
	dir    string
	bucket string
	prefix string // empty, or with a final slash
}

func parseURL(text string) (location, error) {
	const forms = "s3://BUCKET/PREFIX, file:///PATH or an absolute path"
	if text == "" {
		return location{}, errors.New("url is missing: it must be " + forms)
	}
	if filepath.IsAbs(text) {
		return location{dir: filepath.Clean(text)}, nil
	}
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "s3" && u.Scheme != "file":
		return location{}, errors.New("url must be " + forms)
	case u.User != nil:
		return location{}, errors.New("url must not contain credentials")
	case strings.ContainsAny(text, "?#"):
		return location{}, errors.New("url must not contain ? or #: the endpoint and the region are separate settings")
	case u.Scheme == "file":
		if u.Host != "" && u.Host != "localhost" || u.Path == "" {
			return location{}, errors.New("url must have three slashes and an absolute path, as in file:///mnt/backup")
		}
		return location{dir: filepath.Clean(u.Path)}, nil
	case u.Port() != "":
		return location{}, errors.New("url must begin with the name of the bucket, as in s3://BUCKET/PREFIX: the server is set with endpoint")
	}
	if err := s3utils.CheckValidBucketName(u.Host); err != nil {
		return location{}, fmt.Errorf("url must be like s3://BUCKET/PREFIX: %w", err)
	}
	prefix := strings.Trim(u.Path, "/")
	if checkPrefix(prefix) != nil {
		return location{}, fmt.Errorf("url has an invalid prefix: it may have up to %d bytes, and no part of it may be empty or begin with a dot", maxKeyBytes)
	}
	return location{bucket: u.Host, prefix: asDir(prefix)}, nil
}

// parseEndpoint returns a URL with only a scheme and a host.
func parseEndpoint(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || strings.ContainsAny(text, "?#") {
		return nil, errors.New("endpoint must be like https://HOST or http://HOST:PORT, without a path or credentials")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}
