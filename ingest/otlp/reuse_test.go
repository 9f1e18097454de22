//go:build !race

package otlp

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedDecoder(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		n, batches := newNode(t, limit.Options{}), &ingesttest.Recorder{}
		n.handler.next = batches

		return func(r *rand.Rand) any {
			// A translation remembers metadata, warnings and start times on purpose, so each request gets its own.
			settings := DefaultSettings()
			settings.PromoteAllResourceAttributes = r.IntN(3) == 0
			settings.PromoteScopeMetadata = r.IntN(3) == 0
			settings.ConvertHistogramsToNHCB = r.IntN(2) == 0
			n.handler.translation.Store(newTranslation(settings, r.IntN(2) == 0))

			body := reuse.Damage(r, []byte(toProtobuf(t, requestMaker{r}.request())))
			w := n.post(string(body), "Content-Type", string(protobufFormat))
			return []any{w.Code, w.Body.String(), batches.Take()}
		}
	})
}

// requestMaker makes random requests in JSON. It has so few names and times that data points collide and overlap.
type requestMaker struct{ *rand.Rand }

// list returns an array with up to limit elements.
func (m requestMaker) list(limit int, element func() string) string {
	elements := make([]string, m.IntN(limit+1))
	for i := range elements {
		elements[i] = element()
	}
	return "[" + strings.Join(elements, ",") + "]"
}

func (m requestMaker) pick(choices ...string) string { return choices[m.IntN(len(choices))] }

func (m requestMaker) attributes() string {
	return m.list(3, func() string {
		key := m.pick("service.name", "service.instance.id", "http.method", "http_method", "zone")
		return fmt.Sprintf(`{"key": %q, "value": {"stringValue": %q}}`, key, m.pick("a", "b"))
	})
}

func (m requestMaker) request() string {
	scope := func() string {
		return fmt.Sprintf(`{"scope": {"name": %q, "attributes": %s}, "metrics": %s}`, m.pick("", "library"), m.attributes(), m.list(6, m.metric))
	}
	resource := func() string {
		return fmt.Sprintf(`{"resource": {"attributes": %s}, "scopeMetrics": [%s, %s]}`, m.attributes(), scope(), scope())
	}
	return fmt.Sprintf(`{"resourceMetrics": %s}`, m.list(4, resource))
}

func (m requestMaker) metric() string {
	kind := m.pick("gauge", "sum", "histogram", "exponentialHistogram", "summary")
	temporality := ""
	if kind != "gauge" && kind != "summary" {
		temporality = fmt.Sprintf(`"aggregationTemporality": %s,`, m.pick("0", "1", "1", "2", "2", "2"))
	}
	return fmt.Sprintf(`{"name": "%s%d", "unit": %q, "description": %q, %q: {%s "dataPoints": %s}}`,
		kind, m.IntN(2), m.pick("", "s"), m.pick("", "Help."), kind, temporality, m.list(3, func() string { return m.point(kind) }))
}

func (m requestMaker) point(kind string) string {
	members := []string{
		fmt.Sprintf(`"timeUnixNano": "%d000000000"`, 1000+m.IntN(3)),
		fmt.Sprintf(`"startTimeUnixNano": "%d000000000"`, 100*m.IntN(3)),
		`"attributes": ` + m.attributes(),
		`"flags": ` + m.pick("0", "0", "0", "1"),
	}
	if kind != "summary" && m.IntN(3) == 0 {
		exemplar := func() string {
			return fmt.Sprintf(`{"asDouble": %g, "timeUnixNano": "999000000000", "spanId": "%016x"}`, m.Float64(), m.Uint64())
		}
		members = append(members, `"exemplars": `+m.list(2, exemplar))
	}

	totals := fmt.Sprintf(`"count": %s, "sum": %g`, m.pick("3", "3", "3", "2"), m.Float64())
	switch kind {
	case "histogram":
		members = append(members, totals, `"bucketCounts": [1, 2]`, `"explicitBounds": `+m.pick("[1]", "[2.5]", "[]"))
	case "exponentialHistogram":
		members = append(members, totals, fmt.Sprintf(`"scale": %d, "zeroThreshold": %s, %q: {"offset": %d, "bucketCounts": [1, 0, 2]}`,
			m.IntN(17)-5, m.pick("0", "0.001"), m.pick("positive", "negative"), m.IntN(20)-10))
	case "summary":
		quantile := func() string {
			return fmt.Sprintf(`{"quantile": %s, "value": %g}`, m.pick("0.5", "0.9", "1"), m.Float64())
		}
		members = append(members, totals, `"quantileValues": `+m.list(3, quantile))
	default:
		members = append(members, fmt.Sprintf(`"asDouble": %g`, m.NormFloat64()))
	}
	return "{" + strings.Join(members, ",") + "}"
}
