package grouping

import (
	"encoding/base64"
	"strings"

	"github.com/prometheus/common/model"
)

// Path returns the part of the group's URL after /metrics/, such as job/backup/instance/db1. It needs no escaping, since
// all unusual values are in base64. utf8Names is as for Parse.
func (g Group) Path(utf8Names bool) string {
	b := appendSegments(nil, jobLabel, g.Job())
	for name, value := range g.Labels {
		if name == jobLabel {
			continue
		}
		if utf8Names {
			name = escapeName(name)
		}
		b = appendSegments(append(b, '/'), name, value)
	}
	return string(b)
}

// escapeName escapes a label name such that parseLabel restores it.
func escapeName(name string) string {
	const prefix = "U__"
	switch {
	case !model.LegacyValidation.IsValidMetricName(name):
		return model.EscapeName(name, model.ValueEncodingEscaping)
	case strings.HasPrefix(name, prefix): // EscapeName would leave it alone, although it looks escaped.
		return prefix + strings.ReplaceAll(name, "_", "__")
	}
	return name
}

func appendSegments(b []byte, name, value string) []byte {
	b = append(b, name...)
	unusual := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-_.:", r)
	}
	switch {
	case value == "":
		return append(b, base64Suffix+"/="...)
	case value == "." || value == ".." || strings.ContainsFunc(value, unusual):
		return base64.RawURLEncoding.AppendEncode(append(b, base64Suffix+"/"...), []byte(value))
	}
	return append(append(b, '/'), value...)
}
