package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/series"
)

// Source has the flags that name a bucket, and select a cluster and a backup in it.
type Source struct {
	flags      bucket.Config
	configFile string
	cluster    string
	branch     string
	asOf       string
	limits     series.RegexLimits // from configFile
}

// Register defines the flags that name the bucket and the cluster. clusterDefault ends the help of --cluster.
func (b *Source) Register(clause *kingpin.CmdClause, clusterDefault string) {
	clause.Flag("from", "Location of the backups: s3://BUCKET/PREFIX, file:///PATH or a directory. S3 credentials come from "+
		"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.").PlaceHolder("URL").StringVar(&b.flags.URL)
	clause.Flag("endpoint", "URL of the S3 server. The default is AWS_ENDPOINT_URL.").PlaceHolder("URL").StringVar(&b.flags.Endpoint)
	clause.Flag("region", "Region of the S3 bucket. The default is the one that the endpoint names, or AWS_REGION.").StringVar(&b.flags.Region)
	clause.Flag("disable-dual-stack", "Do not replace an endpoint of Amazon S3 with its dual-stack name.").BoolVar(&b.flags.NoDualStack)
	clause.Flag("bucket-lookup", "How requests name the S3 bucket: auto, path or dns.").PlaceHolder("auto").
		EnumVar(&b.flags.BucketLookup, bucket.LookupAuto, bucket.LookupPath, bucket.LookupDNS)
	clause.Flag("bucket-ca-file", "PEM certificates of the S3 server's private CA. The default is AWS_CA_BUNDLE.").PlaceHolder("FILE").StringVar(&b.flags.CAFile)
	clause.Flag("iam-role", "Access S3 with the IAM role of this EC2 instance, ECS task or Kubernetes service account.").BoolVar(&b.flags.IAMRole)
	clause.Flag("config.file", "Configuration file of a node, to take the location and the credentials from barograph.backup. Flags override it.").
		PlaceHolder("FILE").StringVar(&b.configFile)
	clause.Flag("cluster", "Cluster that wrote the backups: its name, its ID or the beginning of its ID. "+clusterDefault).StringVar(&b.cluster)
	clause.Flag("branch", "If the backups have forked, the ID of the branch to use, as backup list shows it.").PlaceHolder("ID").StringVar(&b.branch)
}

// RegisterAsOf defines the flag that selects a backup.
func (b *Source) RegisterAsOf(clause *kingpin.CmdClause) {
	clause.Flag("as-of", "Use the newest backup that is not after this time, in RFC 3339 or seconds since 1970. "+
		"A time in whole seconds includes that second, up to the first deletion in it.").PlaceHolder("TIME").StringVar(&b.asOf)
}

// config combines the flags, the configuration file and the environment, in this order of precedence.
func (b *Source) config() (c bucket.Config, err error) {
	if b.configFile != "" {
		f, err := config.LoadFile(b.configFile)
		if err != nil {
			return c, err
		}
		if f.Backup() == nil {
			return c, fmt.Errorf("--config.file: %s has no section barograph.backup", b.configFile)
		}
		c, b.limits = f.Backup().Bucket(func(string) string { return "" }), f.DeletionLimits()
	}
	c.URL, c.Endpoint = cmp.Or(b.flags.URL, c.URL), cmp.Or(b.flags.Endpoint, c.Endpoint)
	c.Region, c.BucketLookup = cmp.Or(b.flags.Region, c.Region), cmp.Or(b.flags.BucketLookup, c.BucketLookup)
	c.CAFile, c.IAMRole = cmp.Or(b.flags.CAFile, c.CAFile), b.flags.IAMRole || c.IAMRole
	c.NoDualStack = b.flags.NoDualStack || c.NoDualStack
	if c.URL == "" {
		return c, errors.New("name the location of the backups with --from or --config.file")
	}
	if !strings.Contains(c.URL, ":/") {
		c.URL, err = filepath.Abs(c.URL)
	}
	return c.WithEnv(os.Getenv), err
}

// openBucket is a bucket with the clusters that have backups in it.
type openBucket struct {
	bucket.Bucket
	location string
	clusters []*restore.Cluster
}

// open opens the bucket, and lists its clusters. The caller closes it.
func (b *Source) open(ctx context.Context, s cli.Streams) (*openBucket, error) {
	c, err := b.config()
	if err != nil {
		return nil, err
	}
	store, err := bucket.Open(c)
	if errors.Is(err, bucket.ErrNoEndpoint) {
		return nil, errors.New("no S3 endpoint is set: set --endpoint or AWS_ENDPOINT_URL, for example to https://s3.eu-west-1.amazonaws.com")
	} else if err != nil {
		return nil, fmt.Errorf("the location of the backups: %w", err)
	}
	clusters, err := restore.NewSource(store, restore.Options{Retrying: cli.WarnOfRetries(s.Err), RegexLimits: b.limits}).Clusters(ctx)
	if err != nil {
		store.Close()
		return nil, fmt.Errorf("%s: %w", c, err)
	}
	if b.branch != "" {
		if clusters = onBranch(clusters, b.branch); len(clusters) == 0 {
			store.Close()
			return nil, fmt.Errorf("--branch: the backups in %s have no branch %q; it may have been resolved or given up", c, b.branch)
		}
	}
	return &openBucket{store, c.String(), clusters}, nil
}

// onBranch returns the clusters whose backups have forked into a branch with an ID, with only that branch.
func onBranch(clusters []*restore.Cluster, id string) (found []*restore.Cluster) {
	for _, c := range clusters {
		for _, b := range c.Branches {
			if b.ID == id && len(c.Branches) > 1 {
				found = append(found, c.On(b))
			}
		}
	}
	return found
}

// choose returns the clusters that the user means: see restore.Choose. There is at least one.
func (b *openBucket) choose(name, target string) ([]*restore.Cluster, error) {
	some := restore.Choose(b.clusters, name, target)
	if len(some) == 0 {
		return nil, fmt.Errorf("--cluster: %s has no backups of %q, only of these clusters:\n%s", b.location, name, clusterTable(b.clusters, target))
	}
	return some, nil
}

// clusterFlag returns the flag that selects a cluster or a branch, with a final space. It is empty if the bucket has no other.
func (b *openBucket) clusterFlag(c *restore.Cluster) string {
	if c.Branch != "" {
		return "--branch=" + c.Branch + " "
	}
	if len(b.clusters) == 1 {
		return ""
	}
	return "--cluster=" + problems.Quote(cli.Escape(c.ID)) + " "
}

// pointInTime is the value of --as-of.
type pointInTime struct {
	millis int64
	// wholeSecond is set if it was given without a fraction.
	wholeSecond bool
}

// last returns the latest time that a selected backup may have.
func (p pointInTime) last() int64 {
	if p.wholeSecond {
		return p.millis + 999
	}
	return p.millis
}

// asOfTime returns the value of --as-of.
func (b *Source) asOfTime() (pointInTime, error) {
	t, err := cli.ParseMillis("as-of", b.asOf, math.MaxInt64)
	return pointInTime{t, t%1000 == 0 && !strings.ContainsAny(b.asOf, ".,")}, err
}

// openBackup returns the backup of a cluster that --as-of selects.
func openBackup(ctx context.Context, c *restore.Cluster, asOf pointInTime) (*restore.Backup, error) {
	open := c.Open
	if asOf.wholeSecond {
		open = c.OpenSecond
	}
	b, err := open(ctx, asOf.millis)
	switch {
	case errors.Is(err, restore.ErrTooEarly):
		return nil, fmt.Errorf("--as-of: the oldest backup of %s is from %s", clusterText(c), backupTime(c.Entries[0].Time))
	case errors.Is(err, archive.ErrForked):
		return nil, forkError(c)
	}
	return b, err
}

// forkError says how to choose a branch.
func forkError(c *restore.Cluster) error {
	choices := make([]string, len(c.Branches))
	for i, b := range c.Branches {
		choices[i] = fmt.Sprintf("--branch=%s (newest backup %s)", b.ID, backupTime(b.Last().Time))
	}
	return fmt.Errorf("%w; compare them with barograph backup list, and choose %s", archive.ErrForked, strings.Join(choices, " or "))
}

// eachBranch replaces each cluster whose backups have forked with its branches. If there is one, it says so and fails.
func eachBranch(w io.Writer, clusters []*restore.Cluster) (all []*restore.Cluster, failed error) {
	for _, c := range clusters {
		if len(c.Branches) == 1 {
			all = append(all, c)
			continue
		}
		failed = cli.ErrSilent
		fmt.Fprintf(w, "barograph: %s: %s\n", clusterText(c), archive.ErrForked)
		for _, b := range c.Branches {
			all = append(all, c.On(b))
		}
	}
	return all, failed
}
