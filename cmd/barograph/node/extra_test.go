package node

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/remotewrite"
)

// inBothModes runs a test on a standalone node, and on a member of a cluster.
func inBothModes(t *testing.T, text string, test func(t *testing.T, r *running)) {
	for _, name := range []string{"standalone", "cluster"} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t, text)
			cfg.Web.EnableAdminAPI = true
			if name == "cluster" {
				cfg.Cluster = clusterOfOne("one")
			}
			test(t, start(t, cfg))
		})
	}
}

// writeOne sends a current sample by remote write. pairs are sorted names and values of labels.
func (r *running) writeOne(query string, pairs []string, header ...string) int {
	r.t.Helper()
	one := prompb.TimeSeries{Samples: []prompb.Sample{{Timestamp: time.Now().UnixMilli(), Value: 1}}}
	for i := 0; i < len(pairs); i += 2 {
		one.Labels = append(one.Labels, prompb.Label{Name: pairs[i], Value: pairs[i+1]})
	}
	body, err := (&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{one}}).Marshal()
	require.NoError(r.t, err)
	resp, _ := r.do(http.MethodPost, "/api/v1/write?"+query, string(snappy.Encode(nil, body)), append(header, "Content-Encoding", "snappy")...)
	return resp.StatusCode
}

// exportOne sends a current sample by OTLP. attributes are pairs of names and values.
func (r *running) exportOne(query, metric string, attributes ...string) {
	r.t.Helper()
	var list []string
	for i := 0; i < len(attributes); i += 2 {
		list = append(list, fmt.Sprintf(`{"key": %q, "value": {"stringValue": %q}}`, attributes[i], attributes[i+1]))
	}
	body := fmt.Sprintf(`{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": %q, "gauge": {"dataPoints": [
		{"timeUnixNano": "%d", "asDouble": 1, "attributes": [%s]}]}}]}]}]}`, metric, time.Now().UnixNano(), strings.Join(list, ","))
	resp, text := r.do(http.MethodPost, "/otlp/v1/metrics?"+query, body, "Content-Type", "application/json")
	require.Equal(r.t, http.StatusOK, resp.StatusCode, text)
}

// federated returns the series that match a selector, without their samples.
func (r *running) federated(selector, query string, header ...string) (found []string) {
	r.t.Helper()
	resp, text := r.do(http.MethodGet, "/federate?match[]="+url.QueryEscape(selector)+"&"+query, "", header...)
	require.Equal(r.t, http.StatusOK, resp.StatusCode, text)
	for line := range strings.Lines(text) {
		if name, _, _ := strings.Cut(line, " "); name != "#" {
			found = append(found, strings.NewReplacer(`,instance=""`, "", `instance="",`, "").Replace(name))
		}
	}
	return found
}

func TestExtraLabels(t *testing.T) {
	inBothModes(t, "barograph: {"+quiet+"}", func(t *testing.T, r *running) {
		const shop, search = `orders{team="shop"}`, `orders{team="search"}`
		for range 2 { // The second round finds the series in the cache.
			for _, team := range []string{"shop", "search"} {
				require.Equal(t, http.StatusNoContent, r.writeOne("extra_label=team="+team, []string{"__name__", "orders", "team", "forged"}))
				r.exportOne("extra_label=team="+team, "exported", "team", "forged")
			}
		}
		require.ElementsMatch(t, []string{shop, search}, r.federated("orders", ""))
		require.ElementsMatch(t, []string{`exported{team="shop"}`, `exported{team="search"}`}, r.federated("exported", ""))

		for _, param := range []string{"extra_label=team=shop", `extra_filters[]={team=~"sh.*"}`, `extra_filters={team!="search"}`} {
			name, value, _ := strings.Cut(param, "=")
			param = url.Values{name: {value}}.Encode()
			require.Equal(t, []string{shop}, r.federated("orders", param))

			now := time.Now().Unix() + 1
			for _, path := range []string{
				"query?query=orders", fmt.Sprintf("query_range?query=sum+by(team)(orders)&step=1&start=%d&end=%[1]d", now),
				"series?match[]=orders", "label/team/values?", "status/tsdb?",
			} {
				_, all := r.do(http.MethodGet, "/api/v1/"+path, "")
				require.Contains(t, all, "search", path)
				_, narrowed := r.do(http.MethodGet, "/api/v1/"+path+"&"+param, "")
				require.Contains(t, narrowed, "shop", path)
				require.NotContains(t, narrowed, "search", path)
			}
			_, inForm := r.do(http.MethodPost, "/api/v1/query", "query=count(orders)&"+param, "Content-Type", "application/x-www-form-urlencoded")
			require.Contains(t, inForm, `,"1"]`)

			read, err := (&prompb.ReadRequest{Queries: []*prompb.Query{{
				EndTimestampMs: 1000 * now, Matchers: []*prompb.LabelMatcher{{Name: "__name__", Value: "orders"}},
			}}}).Marshal()
			require.NoError(t, err)
			_, compressed := r.do(http.MethodPost, "/api/v1/read?"+param, string(snappy.Encode(nil, read)))
			samples, err := snappy.Decode(nil, []byte(compressed))
			require.NoError(t, err)
			require.True(t, bytes.Contains(samples, []byte("shop")) && !bytes.Contains(samples, []byte("search")), "%q", samples)
		}

		const deletion = "/api/v1/admin/tsdb/delete_series?match[]=orders&"
		for _, invalid := range []string{
			"extra_label=team", "extra_label=", "extra_filters[]=", "extra_filters[]={}", "extra_filters[]=orders&extra_filters[]=other",
			"extra_label=team=shop;x", "extra_labels=team=shop",
		} {
			require.GreaterOrEqual(t, r.status(http.MethodPost, deletion+invalid), http.StatusBadRequest, invalid)
		}
		require.Equal(t, http.StatusNoContent, r.status(http.MethodPost, deletion+"extra_label=team=shop"))
		require.Equal(t, []string{search}, r.federated("orders", ""))

		for _, route := range []string{
			"GET /api/v1/rules?extra_label=a=b", "GET /api/v1/alerts?extra_label=a=b", "GET /api/v1/targets?extra_filters[]=a",
			"PUT /metrics/job/a?extra_label=a=b", "POST /api/v1/write?extra_filters[]=a", "POST /api/v1/import/chunks?extra_label=a=b",
		} {
			method, path, _ := strings.Cut(route, " ")
			resp, text := r.do(method, path, "")
			require.Equal(t, http.StatusBadRequest, resp.StatusCode, route)
			require.Contains(t, text, "cannot apply", route)
		}
		require.Equal(t, http.StatusOK, r.status(http.MethodGet, "/api/v1/status/buildinfo?extra_label=a=b"), "Grafana adds it to every request")
	})
}

func TestExtraLabelsStayInTheScope(t *testing.T) {
	const text = `barograph: {` + quiet + `, access: {anonymous: {roles: [admin], scope: {labels: {team: shop}, match: '{zone!="c"}'}}}}`
	inBothModes(t, text, func(t *testing.T, r *running) {
		for query, want := range map[string]int{
			"extra_label=zone=a": http.StatusNoContent, "extra_label=zone=b": http.StatusNoContent,
			"extra_label=zone=c": http.StatusBadRequest, "extra_label=team=other": http.StatusBadRequest,
		} {
			require.Equal(t, want, r.writeOne(query, []string{"__name__", "orders"}), query)
		}
		require.Equal(t, []string{`orders{team="shop",zone="a"}`}, r.federated("orders", "extra_label=zone=a"))
		require.Empty(t, r.federated("orders", "extra_label=team=other"))
	})
}

// Only a route that supports scopes can apply a narrower one.
func TestNarrowedRoutesAreScoped(t *testing.T) {
	for _, route := range access.Routes() {
		w, ignored := httptest.NewRecorder(), false
		route.CheckExtra(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { ignored = !route.Scoped })).
			ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/?extra_label=a=b", nil))
		require.False(t, ignored, route.Pattern)
	}
}

// Only remote write and OTLP can come from an HA pair. In all other sources, the same labels are ordinary ones.
func TestOnlySendersFormPairs(t *testing.T) {
	const exposition = `%s{cluster="pg",replica="r1"} 1` + "\n" + `%[1]s{cluster="pg",replica="r2"} 900` + "\n"
	// The offset spares the eight seconds for which an evaluation waits for late samples.
	const group = `{name: db, interval: 1s, query_offset: 8s, rules: [
  {record: recorded, expr: vector(1), labels: {cluster: pg, replica: r1}},
  {record: recorded, expr: vector(900), labels: {cluster: pg, replica: r2}}]}`
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintf(w, exposition, "scraped")
	}))
	t.Cleanup(target.Close)
	text := fmt.Sprintf(`{barograph: {%s, ha: {enabled: true, replica_label: replica}},
  scrape_configs: [{job_name: db, scrape_interval: 100ms, static_configs: [{targets: [%q]}]}]}`, quiet, target.Listener.Addr())

	inBothModes(t, text, func(t *testing.T, r *running) {
		r.do(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf(exposition, "imported"))
		r.do(http.MethodPut, "/metrics/job/db", fmt.Sprintf(exposition, "pushed"))
		r.do(http.MethodPost, "/config/v1/rules/db", group)
		for _, replica := range []string{"r1", "r2"} {
			r.writeOne("", []string{"__name__", "backfilled", "cluster", "pg", "replica", replica}, remotewrite.ImportHeader, "true")
			eventually(t, func() bool {
				return r.writeOne("", []string{"__name__", "written", "cluster", "eu", "replica", replica}) == http.StatusNoContent
			})
			r.exportOne("", "exported", "cluster", "eu", "replica", replica)
		}

		for _, metric := range []string{"imported", "pushed", "backfilled", "scraped", "recorded"} {
			eventually(t, func() bool { return len(r.federated(metric+`{replica=~"r1|r2"}`, "")) == 2 })
		}
		require.ElementsMatch(t, []string{`written{cluster="eu"}`, `exported{cluster="eu"}`}, r.federated(`{cluster="eu"}`, ""))
	})
}
