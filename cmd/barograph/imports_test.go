package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const modulePath = "github.com/barograph-db/barograph"

// layers has the top-level folders that the packages of each folder may import, besides their own.
var layers = map[string][]string{
	"storage": {},
	"cluster": {"storage"},
	"ingest":  {"storage", "cluster"},
	"querier": {"storage", "cluster"},
	"ruler":   {"storage", "cluster"},
	"bench":   {"storage", "cluster"},
	"cmd":     {"storage", "cluster", "ingest", "querier", "ruler", "docs"}, // Docs has the dashboards.
}

// private are folders whose packages are imported only from within the folder, and from the folders in by.
var private = []struct {
	folders, by []string
	why         string
}{
	{
		[]string{"storage/block", "storage/head", "storage/index", "storage/wal"},
		[]string{"storage", "cmd"},
		"other folders know only the formats of the storage",
	},
	{
		[]string{"cluster/completeness", "cluster/consensus", "cluster/fitness", "cluster/gossip", "cluster/recovery", "cluster/replica", "cluster/upgrade"},
		[]string{"cluster", "cmd"},
		"features reach the cluster through cluster/peers",
	},
	{
		[]string{"cluster/feed"},
		[]string{"cmd", "cluster/backup", "ingest/remotewrite/sender", "ingest/site", "ingest/standby"},
		"the write path knows nothing of the change feed",
	},
	{[]string{"cluster/backup", "ingest/remotewrite/sender", "ingest/site"}, []string{"cmd"}, "no reader of the feed imports another"},
	{[]string{"ingest/standby"}, []string{"cmd", "ingest/site"}, "only a site builds on a standby"},
}

// forbidden are imports that no package of ours may have outside tests, directly or through
// others: they link the clients of a dozen clouds, or a second storage.
var forbidden = []string{
	"github.com/prometheus/prometheus/config",
	"github.com/prometheus/prometheus/discovery",
	"github.com/prometheus/prometheus/notifier",
	"github.com/prometheus/prometheus/rules",
	"github.com/prometheus/prometheus/scrape",
	"github.com/prometheus/prometheus/storage/remote",
	"github.com/prometheus/prometheus/tsdb", // Its parts below are small and fine.
	"github.com/prometheus/prometheus/web",
	"github.com/aws/aws-sdk-go", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/aws/aws-sdk-go-v2/service/s3", // Alertmanager needs SNS.
	"github.com/Azure", "cloud.google.com", "google.golang.org/api", "k8s.io",
}

var allowedDespite = []string{
	"github.com/prometheus/prometheus/tsdb/chunkenc",
	"github.com/prometheus/prometheus/tsdb/chunks",
	"github.com/prometheus/prometheus/tsdb/encoding",
	"github.com/prometheus/prometheus/tsdb/fileutil",
	"github.com/prometheus/prometheus/tsdb/index",
	"github.com/prometheus/prometheus/tsdb/record",
	"github.com/prometheus/prometheus/tsdb/tombstones",

	// Targets and Alertmanagers are found by these. What Prometheus' discovery links of Kubernetes is its
	// metrics and log, not its clients.
	"github.com/prometheus/prometheus/discovery",
	"github.com/prometheus/prometheus/discovery/consul",
	"github.com/prometheus/prometheus/discovery/dns",
	"github.com/prometheus/prometheus/discovery/file",
	"github.com/prometheus/prometheus/discovery/http",
	"github.com/prometheus/prometheus/discovery/refresh",
	"github.com/prometheus/prometheus/discovery/targetgroup",
	"k8s.io/apimachinery/pkg/util/runtime",
	"k8s.io/apimachinery/pkg/util/sets",
	"k8s.io/client-go/tools/metrics",
	"k8s.io/client-go/util/workqueue",
	"k8s.io/klog/v2",
	"k8s.io/klog/v2/textlogger",
	"k8s.io/utils/clock",
}

// testOnly are packages that only tests import, and that may import what tests may.
var testOnly = []string{
	"cmd/barograph/e2e/coveragetest", "cmd/barograph/e2e/lifetest",
	"cluster/peers/peerstest", "cluster/simnet", "cluster/trust/trusttest", "cmd/barograph/web/access/oidc/oidctest", "cmd/barograph/e2e/flinktest",
	"cluster/backup/bucket/buckettest", "ingest/internal/ingesttest", "querier/queriertest", "querier/queriertest/nativecases",
	"storage/storagetest", "storage/storagetest/crashfs", "storage/storagetest/reuse", "storage/storagetest/testenv", "storage/storagetest/variants",
}

type listedPackage struct {
	ImportPath, Name, Doc string
	GoFiles, Imports      []string
}

// goList runs go list in the module's root.
func goList(t *testing.T, args ...string) []listedPackage {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-json=ImportPath,Name,Doc,GoFiles,Imports"}, args...)...)
	cmd.Dir = "../.."
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		t.Fatalf("go list: %s", exit.Stderr)
	}
	require.NoError(t, err)
	var pkgs []listedPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return pkgs
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
}

// within returns a function that reports whether a folder has the package.
func within(pkg string) func(folder string) bool {
	return func(folder string) bool { return pkg == folder || strings.HasPrefix(pkg, folder+"/") }
}

// refusal returns why one of our packages may not import another, or "" if it may.
func refusal(from, to string) string {
	folder, _, _ := strings.Cut(from, "/")
	other, _, _ := strings.Cut(to, "/")
	switch {
	case to == "cmd/barograph/node" && from != "cmd/barograph":
		return "only the command starts a node"
	case within(from)("storage/base") && !within(to)("storage/base"):
		return "storage/base knows nothing of time series"
	case within(from)("cmd/barograph/web") && within(to)("cmd/barograph/config"):
		return "config imports web, and gives it its options"
	case other == folder:
	case from == "bench" && to == "storage": // It writes data directories for the nodes that it starts.
	case !slices.Contains(layers[folder], other):
		return "nothing in " + folder + " may import from " + other
	case folder != "cmd" && to == other:
		return "declare an interface, or use cluster/peers"
	}
	for _, p := range private {
		if i := slices.IndexFunc(p.folders, within(to)); i >= 0 && !within(from)(p.folders[i]) && !slices.ContainsFunc(p.by, within(from)) {
			return p.why
		}
	}
	return ""
}

func TestImportEdges(t *testing.T) {
	testenv.NoRace(t)
	for _, p := range goList(t, "./...") {
		from := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		for _, imp := range p.Imports {
			if to, ours := strings.CutPrefix(imp, modulePath+"/"); ours {
				if why := refusal(from, to); why != "" {
					t.Errorf("%s imports %s: %s", from, to, why)
				}
			}
		}
	}
}

func TestImportRules(t *testing.T) {
	for _, edge := range [][2]string{
		{"storage/base/fields", "storage/series"},
		{"storage/head", "cluster/placement"},
		{"ingest/push", "cluster/replica/gaps"},
		{"ingest/push", "querier/plan"},
		{"querier", "storage"},
		{"querier/leaf", "storage/head"},
		{"ruler", "cluster/consensus"},
		{"ingest/replication/router", "cluster/feed"},
		{"cluster/feed", "ingest/standby/wire"},
		{"cluster/backup/archive", "ingest/standby"},
		{"cmd/barograph/problems", "cmd/barograph/node"},
		{"cmd/barograph/web/server", "cmd/barograph/config"},
	} {
		require.NotEmpty(t, refusal(edge[0], edge[1]), edge)
	}
}

// Package node only wires. RPC methods belong to the packages of their features.
func TestImportsOfNode(t *testing.T) {
	files, err := filepath.Glob("node/*.go")
	require.NoError(t, err)
	var withRPC []string
	for _, name := range files {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		if bytes.Contains(source, []byte(modulePath+`/cluster/rpc"`)) && !strings.HasSuffix(name, "_test.go") {
			withRPC = append(withRPC, filepath.Base(name))
		}
	}
	require.Equal(t, []string{"cluster.go"}, withRPC, "only the cluster wiring may import cluster/rpc")
}

func TestImportsOfOthers(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for _, p := range goList(t, "-deps", "./cmd/...") {
		library, _, _ := strings.Cut(p.ImportPath, "/internal/") // A library's internal packages come with it.
		if slices.ContainsFunc(forbidden, within(library)) && !slices.Contains(allowedDespite, library) {
			t.Errorf("%s is linked into the binary", p.ImportPath)
		}
	}
	for _, p := range goList(t, "./...") {
		from := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		for _, to := range p.Imports {
			if strings.HasPrefix(to, "github.com/prometheus/alertmanager/") && from != "ruler/alertmanager" || strings.HasPrefix(to, "github.com/aws/") {
				t.Errorf("%s imports %s, which is only for the built-in Alertmanager", from, to)
			}
		}
		for _, to := range testOnly {
			if slices.Contains(p.Imports, modulePath+"/"+to) && !slices.Contains(testOnly, from) {
				t.Errorf("%s imports %s, which is for tests", from, to)
			}
		}
	}
}

// Every package says in doc.go what it is for.
func TestDocsOfPackages(t *testing.T) {
	testenv.NoRace(t)
	for _, p := range goList(t, "./...") {
		isDocumented := slices.Contains(p.GoFiles, "doc.go") && p.Doc != ""
		if len(p.GoFiles) > 0 && !isDocumented {
			t.Errorf("%s has no doc.go with a package comment", p.ImportPath)
		}
	}
}
