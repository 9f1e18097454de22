package node

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The golden list of names is complete by construction: every node that any test of this package starts records the names that
// it uses, and TestMain fails if one of them is not in the list.

const namesFile = "testdata/names.txt"

// The headings of namesFile.
const (
	methodNames     = "methods of RPC"
	connectionNames = "connections of other protocols"
	stateNames      = "states that nodes agree upon"
	gossipNames     = "facts told by gossip"
	fileNames       = "files and folders in the data directory, but for Pebble's own; N is any number"
)

// nameSet is a set of names under their headings. It is safe for concurrent use.
type nameSet struct {
	mu    sync.Mutex
	names map[string][]string
}

// usedNames has the names of all nodes of this process.
var usedNames nameSet

func (s *nameSet) add(heading string, names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = map[string][]string{}
	}
	for _, name := range names {
		if i, found := slices.BinarySearch(s.names[heading], name); !found {
			s.names[heading] = slices.Insert(s.names[heading], i, name)
		}
	}
}

func (s *nameSet) list(heading string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.names[heading])
}

var (
	numbers   = regexp.MustCompile(`[0-9]+`)
	nodeIDs   = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	snapshots = regexp.MustCompile(`^snapshots/[^/]+`)
	ofPebble  = regexp.MustCompile(`/(LOCK|(MANIFEST|OPTIONS)-N|N\.(log|sst)|marker\..*|temporary\..*)$`)
)

// addFile adds a path if it is in the data directory dir.
func (s *nameSet) addFile(dir, path string) {
	name, ok := strings.CutPrefix(path, dir+"/")
	if !ok {
		return
	}
	name = nodeIDs.ReplaceAllString(snapshots.ReplaceAllString(name, "snapshots/TIME-RANDOM"), "NODE")
	if name = numbers.ReplaceAllString(name, "N"); !ofPebble.MatchString(name) {
		s.add(fileNames, name)
	}
}

// record has the node of a configuration add its names to the set.
func (s *nameSet) record(cfg *Config) {
	dir, before := cfg.Storage.Path, cfg.stopped
	cfg.disk = namingDisk{cfg.disk, func(path string) { s.addFile(dir, path) }}
	cfg.stopped = func(n *Node) {
		if before != nil {
			before(n)
		}
		if c := n.cluster(); c != nil {
			names := c.Names()
			s.add(methodNames, names.Methods...)
			s.add(connectionNames, names.Connections...)
			s.add(stateNames, names.States...)
			s.add(gossipNames, names.GossipKeys...)
		}
		// Some files are written past the disk of the configuration.
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			s.addFile(dir, path)
			return nil
		})
	}
}

// unlisted returns an error with the names that are missing in the text of namesFile.
func (s *nameSet) unlisted(text string) error {
	var missing []string
	for _, heading := range []string{methodNames, connectionNames, stateNames, gossipNames, fileNames} {
		_, section, _ := strings.Cut(text, "# "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n\n")
		for _, name := range s.list(heading) {
			if !slices.Contains(strings.Split(section, "\n"), name) {
				missing = append(missing, fmt.Sprintf("%q (%s)", name, heading))
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks names that nodes have used: %s; see TestGoldenNames", namesFile, strings.Join(missing, ", "))
	}
	return nil
}

// checkUsedNames returns an error if a node of this process has used a name that is not in namesFile.
func checkUsedNames() error {
	text, err := os.ReadFile(namesFile)
	if err != nil {
		return err
	}
	return usedNames.unlisted(string(text))
}

// namingDisk reports the path of each file and directory that is created.
type namingDisk struct {
	vfs.FS
	created func(path string)
}

func (d namingDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.created(name)
	return d.FS.Create(name, category)
}

func (d namingDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	d.created(name)
	return d.FS.OpenReadWrite(name, category, opts...)
}

func (d namingDisk) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.created(name)
	return d.FS.ReuseForWrite(old, name, category)
}

func (d namingDisk) Link(old, name string) error {
	d.created(name)
	return d.FS.Link(old, name)
}

func (d namingDisk) Rename(old, name string) error {
	d.created(name)
	return d.FS.Rename(old, name)
}

func (d namingDisk) MkdirAll(dir string, perm os.FileMode) error {
	d.created(dir)
	return d.FS.MkdirAll(dir, perm)
}

func (d namingDisk) Lock(name string) (io.Closer, error) {
	d.created(name)
	return d.FS.Lock(name)
}
