package dashboards

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"regexp"
	"strings"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// summary is what the list shows of a dashboard.
type summary struct {
	UID         string   `json:"uid"`
	Title       string   `json:"title"`
	Description string   `json:"description,omitempty"`
	Tags        []string `json:"tags"`
	Source      string   `json:"source"`
	File        string   `json:"file"`
}

// The values of summary.Source.
const (
	sourceShipped = "shipped"
	sourceFolder  = "folder"
)

// Limits on the texts of a summary, in characters, and on its tags.
const (
	maxTitle       = 200
	maxDescription = 500
	maxTags        = 20
)

// notInUID matches what Grafana does not allow in a UID.
var notInUID = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

type object map[string]json.RawMessage

// field returns the value of a key, or the zero value if it is missing or has another type.
func field[T any](o object, key string) T {
	var v, zero T
	if json.Unmarshal(o[key], &v) != nil {
		return zero
	}
	return v
}

func (o object) is(key string, bracket byte) bool { return len(o[key]) > 0 && o[key][0] == bracket }

// parse finds the dashboard in the UTF-8 text of a file, whose name has forward slashes.
func parse(name string, text []byte) (summary, json.RawMessage, error) {
	o, err := parseObject(text)
	if err != nil {
		return summary{}, nil, err
	}
	// Grafana's HTTP API wraps the dashboard in an object. So does its export as a resource, whose name is the UID.
	body, uid := json.RawMessage(text), field[string](field[object](o, "metadata"), "name")
	for _, key := range []string{"dashboard", "spec"} {
		if o.is(key, '{') && !o.is("panels", '[') {
			body, o = o[key], field[object](o, key)
		}
	}
	switch {
	case o.is("panels", '['), o.is("rows", '['):
	case o.is("elements", '{'):
		return summary{}, nil, errors.New("the dashboard uses Grafana's schema v2, which is not supported; export it in the classic format")
	default:
		return summary{}, nil, errors.New(`the file is not a Grafana dashboard: it has no list of "panels"`)
	}
	if own := field[string](o, "uid"); own != "" {
		uid = own
	}
	if uid == "" || len(uid) > maxTitle || notInUID.MatchString(uid) {
		uid = uidOfFile(name)
	}
	s := summary{UID: uid, File: name, Tags: []string{}}
	s.Title, s.Description = shorten(field[string](o, "title"), maxTitle), shorten(field[string](o, "description"), maxDescription)
	if s.Title == "" {
		s.Title = strings.TrimSuffix(path.Base(name), path.Ext(name))
	}
	for _, tag := range field[[]any](o, "tags") {
		if tag, ok := tag.(string); ok && len(s.Tags) < maxTags {
			s.Tags = append(s.Tags, shorten(tag, maxTitle))
		}
	}
	return s, body, nil
}

func parseObject(text []byte) (object, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, errors.New("the file is empty")
	}
	if err := textfile.CheckUTF8(text); err != nil {
		return nil, err
	}
	var o object
	err := textfile.UnmarshalJSON(text, &o)
	if syntax, ok := errors.AsType[*textfile.SyntaxError](err); ok {
		return nil, syntax
	}
	if err != nil {
		return nil, errors.New("the file is not a Grafana dashboard: it must contain one JSON object")
	}
	return o, nil
}

// uidOfFile derives a UID that stays the same as long as the file keeps its name. If characters have to be replaced, a
// checksum keeps the UIDs of different files apart.
func uidOfFile(name string) string {
	stem := strings.TrimSuffix(name, path.Ext(name))
	if stem != "" && !notInUID.MatchString(stem) {
		return stem
	}
	return fmt.Sprintf("%s-%08x", notInUID.ReplaceAllString(stem, "-"), crc32.ChecksumIEEE([]byte(name)))
}

func shorten(text string, maxRunes int) string {
	return excerpt.HeadRunes(strings.TrimSpace(text), maxRunes, "…")
}
