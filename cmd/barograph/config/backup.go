package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	promconfig "github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	defaultBackupInterval                = Duration(5 * time.Minute)
	minBackupInterval, maxBackupInterval = Duration(time.Second), Duration(24 * time.Hour)
)

// Backup is barograph.backup. The keys for S3 are explained at bucket.Config. A reload changes all of them.
type Backup struct {
	// URL is where backups go: s3://BUCKET/PREFIX, file:///PATH or an absolute path.
	URL string `yaml:"url"`
	// Every is the time between two backups; default 5m.
	Every Duration `yaml:"every"`
	// Keep is how far back a restore can go. Zero leaves the value in force, which is 30d at first.
	Keep Duration `yaml:"keep,omitempty"`

	Endpoint             string            `yaml:"endpoint,omitempty"`
	Region               string            `yaml:"region,omitempty"`
	BucketLookup         string            `yaml:"bucket_lookup,omitempty"`
	CAFile               string            `yaml:"ca_file,omitempty"`
	AccessKeyID          string            `yaml:"access_key_id,omitempty"`
	AccessKeyIDFile      string            `yaml:"access_key_id_file,omitempty"`
	SecretAccessKey      promconfig.Secret `yaml:"secret_access_key,omitempty"`
	SecretAccessKeyFile  string            `yaml:"secret_access_key_file,omitempty"`
	SessionToken         promconfig.Secret `yaml:"session_token,omitempty"`
	SessionTokenFile     string            `yaml:"session_token_file,omitempty"`
	IAMRole              bool              `yaml:"iam_role,omitempty"`
	DisableDualStack     bool              `yaml:"disable_dual_stack,omitempty"`
	ServerSideEncryption string            `yaml:"server_side_encryption,omitempty"`
	KMSKeyID             string            `yaml:"kms_key_id,omitempty"`
}

// Backup returns barograph.backup, or nil if the file does not have it.
func (f *File) Backup() *Backup {
	if !f.hasBackup {
		return nil
	}
	return &f.Barograph.Backup
}

// Interval returns the time between two backups.
func (b *Backup) Interval() time.Duration { return time.Duration(b.Every) }

// Bucket returns where backups go. What the file leaves unset comes from the AWS_* variables that getenv returns.
func (b *Backup) Bucket(getenv func(string) string) bucket.Config { return b.bucket().WithEnv(getenv) }

func (b *Backup) bucket() bucket.Config {
	return bucket.Config{
		URL: b.URL, Endpoint: b.Endpoint, Region: b.Region, BucketLookup: b.BucketLookup, CAFile: b.CAFile,
		AccessKeyID: b.AccessKeyID, AccessKeyIDFile: b.AccessKeyIDFile,
		SecretAccessKey: string(b.SecretAccessKey), SecretAccessKeyFile: b.SecretAccessKeyFile, IAMRole: b.IAMRole,
		SessionToken: string(b.SessionToken), SessionTokenFile: b.SessionTokenFile,
		NoDualStack: b.DisableDualStack, ServerSideEncryption: b.ServerSideEncryption, KMSKeyID: b.KMSKeyID,
	}
}

// files returns the names of files by their keys.
func (b *Backup) files() []backupFile {
	return []backupFile{
		{"ca_file", &b.CAFile},
		{"access_key_id_file", &b.AccessKeyIDFile},
		{"secret_access_key_file", &b.SecretAccessKeyFile},
		{"session_token_file", &b.SessionTokenFile},
	}
}

type backupFile struct {
	key  string
	path *string
}

// readBackup completes and validates barograph.backup.
func (f *File) readBackup() error {
	b := f.Backup()
	if b == nil {
		return nil
	}
	b.Every = cmp.Or(b.Every, defaultBackupInterval)
	for _, file := range b.files() {
		if *file.path != "" && !filepath.IsAbs(*file.path) {
			*file.path = filepath.Join(f.own.dir, *file.path)
		}
	}
	c := b.bucket()
	if err := c.Validate(); err != nil {
		return fmt.Errorf("barograph.backup.%w", err)
	}
	if !c.IsS3() && c != (bucket.Config{URL: b.URL}) {
		return errors.New("barograph.backup.url is a directory, so the only other keys that apply are every and keep")
	}
	if b.Every < minBackupInterval || b.Every > maxBackupInterval {
		return fmt.Errorf("barograph.backup.every: %s is not between %s and %s", b.Every, minBackupInterval, maxBackupInterval)
	}
	return nil
}

// checkBackup returns warnings about what barograph.backup needs from the environment and from other files.
func (f *File) checkBackup() (warnings []string) {
	b := f.Backup()
	if b == nil {
		return nil
	}
	c := b.Bucket(os.Getenv)
	if err := c.Validate(); err != nil {
		warnings = append(warnings, fmt.Sprintf("barograph.backup: with the AWS_* environment variables: %s", err))
	} else if c.IsS3() && c.Endpoint == "" {
		warnings = append(warnings, fmt.Sprintf("barograph.backup: %s", bucket.ErrNoEndpoint))
	}
	for _, file := range b.files() {
		if _, err := os.Stat(*file.path); *file.path != "" && err != nil {
			warnings = append(warnings, fmt.Sprintf("barograph.backup.%s: %s", file.key, err))
		}
	}
	return warnings
}

// DeletionLimits returns the limits for the matchers of the deletions in a backup, which are those of queries.
func (f *File) DeletionLimits() series.RegexLimits {
	limit := func(n int) int {
		if n < 0 {
			return math.MaxInt32
		}
		return n
	}
	return series.RegexLimits{Length: limit(int(f.Barograph.Query.MaxRegexLength)), Size: limit(f.Barograph.Query.MaxRegexSize)}
}
