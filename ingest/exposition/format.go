package exposition

import (
	"mime"
	"strings"

	"github.com/prometheus/prometheus/model/textparse"
)

// format is a format in which texts can be compared, or other.
type format uint8

const (
	other format = iota
	promText
	openMetrics // versions before 2.0
	protoFormat // protobuf messages, each after its length
)

// formats caches the format of the last content type, since a source rarely changes it.
type formats struct {
	contentType string
	format      format
}

func (f *formats) of(contentType string, rules *Rules) format {
	if f.contentType != contentType || contentType == "" {
		*f = formats{contentType, formatOf(contentType, rules)}
	}
	return f.format
}

// formatOf returns the format in which texts of a content type are compared under the rules.
func formatOf(contentType string, rules *Rules) format {
	p := &rules.Parser
	f := syntaxOf(contentType, p)
	if p.EnableTypeAndUnitLabels || p.ConvertClassicHistogramsToNHCB || f == openMetrics && p.OpenMetricsSkipSTSeries {
		return other
	}
	return f
}

// syntaxOf returns the format that Prometheus' parsers choose for a content type.
func syntaxOf(contentType string, p *textparse.ParserOptions) format {
	media, params, err := mime.ParseMediaType(contentType)
	known := err == nil && (media == "text/plain" || media == "application/openmetrics-text" || media == "application/vnd.google.protobuf")
	isOpenMetrics2 := known && media == "application/openmetrics-text" && params["version"] == "2.0.0"
	switch {
	case isOpenMetrics2 && p.EnableOpenMetrics2:
		return other
	case isOpenMetrics2 || !known:
		media = fallback(p)
	}

	switch media {
	case "text/plain":
		return promText
	case "application/openmetrics-text":
		return openMetrics
	case "application/vnd.google.protobuf":
		return protoFormat
	}
	return other
}

// fallback returns the media type for texts without a content type. The parsers expect it without parameters.
func fallback(p *textparse.ParserOptions) string {
	media, _, _ := strings.Cut(p.FallbackContentType, ";")
	return strings.TrimSpace(media)
}
