package archive

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The directories of a cluster.
const (
	manifestsDir = "manifests"
	catalogsDir  = "catalogs"
	listsDir     = "lists"
	dataDir      = "data"
)

const (
	timeLayout = "20060102T150405.000Z"
	// hashDigits is how many hexadecimal digits of the SHA-256 a key has.
	hashDigits = 16

	documentSuffix = ".json.zst"
	complete       = "complete"
	incomplete     = "incomplete"
	noParent       = "first"
)

func formatTime(t int64) string { return time.UnixMilli(t).UTC().Format(timeLayout) }

// dayDir returns the directory of the data objects of a day's segments.
func dayDir(start int64) string {
	return dataDir + "/" + time.UnixMilli(start).UTC().Format(time.DateOnly)
}

// writtenAt returns the time in a key. It returns false for a file that Barograph did not write.
func writtenAt(key string) (int64, bool) {
	text, _, found := strings.Cut(path.Base(key), "-")
	t, err := time.Parse(timeLayout, text)
	return t.UnixMilli(), found && err == nil
}

// Entry is what the key of a manifest says about it.
type Entry struct {
	// Key is relative to the directory of the cluster.
	Key      string
	Time     int64
	Complete bool
	// Number and Forked are those of the manifest.
	Number uint64
	Forked bool

	// hash identifies the manifest. parent is the hash of its predecessor, or noParent; it is empty in version 1.
	hash, parent string
}

var manifestKey = regexp.MustCompile(
	`^manifests/[^/-]+-(complete|incomplete)(?:-([1-9][0-9]{0,17})-([0-9a-f]{16}|first)(-forked)?)?-([0-9a-f]{16})\.json\.zst$`)

// ParseEntry parses the key of a manifest.
func ParseEntry(key string) (Entry, bool) {
	fields := manifestKey.FindStringSubmatch(key)
	t, ok := writtenAt(key)
	if !ok || fields == nil {
		return Entry{}, false
	}
	e := Entry{Key: key, Time: t, Complete: fields[1] == complete, parent: fields[3], Forked: fields[4] != "", hash: fields[5]}
	e.Number, _ = strconv.ParseUint(fields[2], 10, 64) // It is absent in version 1.
	return e, true
}

// keyPrefix returns the key of a manifest without its hash and suffix.
func (m *Manifest) keyPrefix() string {
	prefix := manifestsDir + "/" + formatTime(m.Time) + "-" + incomplete
	if m.Complete {
		prefix = manifestsDir + "/" + formatTime(m.Time) + "-" + complete
	}
	if m.Number == 0 {
		return prefix
	}
	parent, _ := ParseEntry(m.Parent)
	if prefix = fmt.Sprintf("%s-%d-%s", prefix, m.Number, cmp.Or(parent.hash, noParent)); m.Forked {
		prefix += "-forked"
	}
	return prefix
}

// Compare orders entries by their numbers, and those without one by their times.
func (e Entry) Compare(o Entry) int {
	return cmp.Or(cmp.Compare(e.Number, o.Number), cmp.Compare(e.Key, o.Key))
}
