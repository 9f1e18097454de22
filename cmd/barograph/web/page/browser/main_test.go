package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// binary is the barograph under test.
var binary string

// built builds it, unless there is one, for the first test that has a browser.
var built = sync.OnceValue(func() error {
	if os.Getenv(binaryEnv) != "" {
		return nil
	}
	return build(filepath.Dir(binary))
})

const (
	// binaryEnv names an existing barograph to test. It is shown with the page's built files on disk, so that a change
	// of the page can be tried without building a node.
	binaryEnv = "BAROGRAPH"
	// clockEnv names a file for a node that was built here. The file says how far the node's clock is ahead.
	clockEnv = "BAROGRAPH_TEST_CLOCK"
	// beside is the number of concurrent tests. Those of clusters wait most of the time.
	beside = "5"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", beside); err != nil {
		panic(err)
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "barograph-browser-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	defer chromium.close()
	if binary = os.Getenv(binaryEnv); binary == "" {
		binary = filepath.Join(dir, "barograph")
	}
	os.Setenv("TMPDIR", dir) // Killed browsers leave files there.
	return m.Run()
}

// world replaces the clock with which a node checks other nodes' clocks, and the free space of its disk. The real disk
// may be nearly full, which is a problem that pages show. A small disk that a test has made keeps its real numbers.
const world = `package node

import (
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

type diskOfTest struct{ vfs.FS }

func (d diskOfTest) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	u, err := d.FS.GetDiskUsage(path)
	if u.TotalBytes > 1<<30 {
		u.AvailBytes = u.TotalBytes / 2
	}
	return u, err
}

var clockFile = os.Getenv("` + clockEnv + `")

func clockOfTest() time.Time {
	if clockFile == "" {
		return time.Now()
	}
	text, _ := os.ReadFile(clockFile)
	ahead, _ := time.ParseDuration(string(text))
	return time.Now().Add(ahead)
}
`

// build builds the node's module, which this one does not need, with a clock that can be set wrong and a disk with free
// space. It uses the flags of other tests that build a node, so that they share compiled packages.
func build(dir string) error {
	root, err := filepath.Abs("../../../../..")
	if err != nil {
		return err
	}
	folder := filepath.Join(root, "cmd/barograph/node")
	files := map[string]string{"worldoftest.go": world}
	for _, change := range [][3]string{
		{"cluster.go", "Now: n.cfg.clock", "Now: clockOfTest"},
		{"node.go", "wallclock.New(cfg.clock)", "wallclock.New(clockOfTest)"},
		{"config.go", "c.disk = vfs.Default", "c.disk = diskOfTest{vfs.Default}"},
	} {
		text, err := os.ReadFile(filepath.Join(folder, change[0]))
		if err != nil {
			return err
		}
		if !strings.Contains(string(text), change[1]) {
			return fmt.Errorf("%s has no %q any more", change[0], change[1])
		}
		files[change[0]] = strings.Replace(string(text), change[1], change[2], 1)
	}
	replaced := map[string]string{}
	for name, text := range files {
		replaced[filepath.Join(folder, name)] = filepath.Join(dir, name)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(file, overlay, 0o644); err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-overlay", file, "-ldflags=-s -w", "-o", binary, "./cmd/barograph")
	cmd.Dir, cmd.Stderr = root, os.Stderr
	return cmd.Run()
}
