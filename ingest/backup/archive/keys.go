package archive

import (
	"path"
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

	hash string
}

// ParseEntry parses the key of a manifest.
func ParseEntry(key string) (Entry, bool) {
	name, isDocument := strings.CutSuffix(strings.TrimPrefix(key, manifestsDir+"/"), documentSuffix)
	fields := strings.Split(name, "-")
	t, ok := writtenAt(key)
	if !ok || !isDocument || path.Dir(key) != manifestsDir || len(fields) != 3 || len(fields[2]) != hashDigits ||
		fields[1] != complete && fields[1] != incomplete {
		return Entry{}, false
	}
	return Entry{Key: key, Time: t, Complete: fields[1] == complete, hash: fields[2]}, true
}
