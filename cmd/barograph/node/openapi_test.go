// The validator takes minutes to compile.

//go:build !race && !short

package node

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pb33f/libopenapi"
	validator "github.com/pb33f/libopenapi-validator"
	valid "github.com/pb33f/libopenapi-validator/config"
	v3 "github.com/pb33f/libopenapi/datamodel/high/v3"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func describedAPI(t *testing.T, text string) (libopenapi.Document, *v3.Document) {
	doc, err := libopenapi.NewDocument([]byte(text))
	require.NoError(t, err)
	model, err := doc.BuildV3Model()
	require.NoError(t, err)
	return doc, &model.Model
}

// operations returns the operation IDs of a description by their patterns for http.ServeMux.
func operations(doc *v3.Document) map[string]string {
	ops := map[string]string{}
	for path, item := range doc.Paths.PathItems.FromOldest() {
		for method, op := range item.GetOperations().FromOldest() {
			ops[strings.ToUpper(method)+" "+path] = op.OperationId
		}
	}
	return ops
}

// anyNames are paths with free names in their answers, which no description can list.
var anyNames = []string{
	"/api/v1/series", "/api/v1/metadata", "/api/v1/parse_query", "/api/v1/features", "/api/v1/status/flags", "/api/v1/status/self_metrics",
	"/api/v1/dashboards/barograph-regions",
	"/api/v2/alerts", "/api/v2/alerts/groups", "/api/v2/receivers", "/api/v2/routes", "/api/v2/status",
}

// The description is valid and has exactly the node's routes. Requests and answers match it.
func TestOpenAPI(t *testing.T) {
	testenv.Slow(t)
	cfg := testConfig(t, "{rule_files: [r.yml], barograph: {backup: {url: 'file://"+t.TempDir()+"'}}}")
	put(t, cfg, "r.yml", "groups: [{name: f, interval: 1s, query_offset: 8s, rules: [{record: b, expr: '1'}, {alert: A, expr: 'vector(1)', labels: {severity: b}, annotations: {c: d}}]}]")
	cfg.Web.EnableLifecycle, cfg.Web.EnableAdminAPI = true, true
	cfg.Cluster = clusterOfOne("described")
	r := start(t, withAlertmanager(t, cfg, quietAlertmanager))
	eventually(t, func() bool { return len(r.alerts()) == 1 })

	_, text := r.do(http.MethodGet, "/api/v1/openapi.yaml", "")
	doc, model := describedAPI(t, text)
	require.Equal(t, r.node.external.Scheme+"://"+r.node.external.Host, model.Servers[0].URL)
	_, newer := r.do(http.MethodGet, "/api/v1/openapi.yaml?openapi_version=3.2", "")
	require.Equal(t, strings.Replace(text, "openapi: 3.1.0\n", "openapi: 3.2.0\n", 1), newer)
	described := operations(model)
	for _, route := range r.node.handler.Load().routes {
		p := asDescribed(route.pattern)
		if strings.HasPrefix(p, "OPTIONS ") || strings.Contains(p, " /debug/pprof/") || isPage(route.pattern) {
			continue
		}
		require.Contains(t, described, p, "describe the route in openapi.yaml")
	}
	for op := range described {
		require.True(t, slices.ContainsFunc(r.node.handler.Load().routes, func(r route) bool { return asDescribed(r.pattern) == op }), "%s is described but is not a route", op)
	}

	v, errs := validator.NewValidator(doc, valid.WithStrictMode(), valid.WithFormatAssertions(), valid.WithoutSecurityValidation(),
		valid.WithStrictIgnoredHeadersExtra("Content-Security-Policy", "Referrer-Policy", "X-Content-Type-Options", "X-Frame-Options"),
		valid.WithStrictIgnorePaths("$.body.**.labels.*", "$.body.**.sentLabels.*", "$.body.**.bySeverity.*", "$.body.**.annotations.*", "$.body.**.metric.*", "$.body.data.stats.**", "$.body.data.explain.**", "$.body.data.plan.**", "$.body.data.features.*"))
	require.Empty(t, errs)
	_, invalid := v.ValidateDocument()
	require.Empty(t, invalid)
	for _, q := range requests {
		req := q.request(t, r.url)
		resp, err := r.client.Do(req)
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		resp.Body.Close()
		resp.Body = io.NopCloser(bytes.NewReader(body))
		req.Body = io.NopCloser(strings.NewReader(q.body))
		_, invalid := v.ValidateHttpRequestResponse(req, resp)
		for _, i := range invalid {
			if i.ValidationSubType != "undeclared-property" || !slices.Contains(anyNames, req.URL.Path) {
				t.Errorf("%s %s: %d %.300s\n%s", req.Method, req.URL, resp.StatusCode, body, i)
			}
		}
		maps.DeleteFunc(described, func(op, _ string) bool { return matchesOperation(op, req.Method, req.URL.Path) })
	}
	delete(described, "PUT /-/quit") // This request would stop the node.
	require.Empty(t, described, "requests must have a request for each operation")
}
