//go:build !race

package otlp

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
)

// A resource with only identifying attributes has a target_info if these are kept as its labels.
func TestTargetInfoOfIdentifyingAttributes(t *testing.T) {
	for _, c := range []struct {
		name, attribute string
		keep            bool
		want            []string
	}{
		{name: "kept", attribute: serviceName, keep: true, want: []string{`{__name__="target_info", job="shop", service_name="shop"} 1`}},
		{name: "not kept", attribute: serviceName},
		{name: "neither job nor instance", attribute: serviceNamespace, keep: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t, limit.Options{})
			settings := DefaultSettings()
			settings.KeepIdentifyingResourceAttributes = c.keep
			n.handler.Set(settings)

			request := requestOf(`{"name": "g", "gauge": {"dataPoints": [{` + now() + `, "asInt": 1}]}}`)
			require.Equal(t, "{}", n.post(strings.Replace(request, serviceName, c.attribute, 1)).Body.String())
			infos := slices.DeleteFunc(n.text(), func(line string) bool { return !strings.Contains(line, targetInfo) })
			require.ElementsMatch(t, c.want, infos)
		})
	}
}
