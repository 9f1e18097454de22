package node

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// expansiveCase is a named request, which is made only when it is sent.
type expansiveCase struct {
	name string
	make func() hostileRequest
}

// hostileRequest is an HTTP request. By default it is a POST to the path of its endpoint.
type hostileRequest struct {
	method, path, query   string
	contentType, encoding string
	body                  []byte
	watched               bool // see maxWatchedGrowth
	crowd                 int  // how many clients send it at once; 0 is one
}

// expansiveRequests returns the requests for each path that takes input. Endpoints with the same handler share its requests out
// among them.
func expansiveRequests(g generator) map[string][]expansiveCase {
	return map[string][]expansiveCase{
		"/api/v1/write":             g.remoteWrite1(),
		"/api/v1/push":              g.remoteWrite2(),
		"/api/v1/receive":           g.compressionBombs("application/x-protobuf", "snappy", "zstd"),
		"/api/v1/import/prometheus": g.imports(),
		"/otlp/v1/metrics":          g.otlpProtobuf(),
		"/api/v1/otlp/v1/metrics":   append(g.otlpJSON(), g.compressionBombs("application/json", "gzip")...),
		"/metrics/{group...}":       g.pushes(),

		"/api/v1/query":           g.queries("", g.expressions()...),
		"/api/v1/query_range":     g.rangeQueries(),
		"/api/v1/query_exemplars": g.queries("", g.manySelectors()),
		"/api/v1/format_query":    g.queries("", selectorSum(6000), g.deepAndWide(20_000)),
		"/api/v1/parse_query":     g.queries("", g.manySelectors(), g.deepAndWide(20_000)),
		"/api/v1/status/empty":    g.queries("", g.manySelectors()),
		"/api/v1/read":            g.remoteReads(),

		"/api/v1/status/retention/preview": retentionPreviews(),

		"/api/v1/series":                   g.selectors(http.MethodPost, "", "match[]"),
		"/api/v1/labels":                   g.selectors(http.MethodPost, "", "match[]"),
		"/api/v1/label/{name}/values":      g.selectors(http.MethodGet, "/api/v1/label/a/values", "match[]"),
		"/federate":                        g.selectors(http.MethodGet, "", "match[]"),
		"/api/v1/export/chunks":            g.selectors(http.MethodGet, "", "match[]"),
		"/api/v1/rules":                    g.selectors(http.MethodGet, "", "match[]"),
		"/api/v1/targets/metadata":         g.selectors(http.MethodGet, "", "match_target"),
		"/api/v1/admin/tsdb/delete_series": g.selectors(http.MethodPost, "", "match[]"),
		"/api/v1/metadata":                 getWith("limit=2147483647&limit_per_metric=2147483647"),
		"/api/v1/status/tsdb":              append(getWith("limit=50000", "limit=2147483647"), g.selectors(http.MethodGet, "", "match[]")...),
		"/api/v1/status/self_metrics": getWith(
			"metric_name_pattern="+url.QueryEscape(strings.Repeat(`\pL{1000}`, 100)),
			"metric_name_pattern="+url.QueryEscape(strings.Repeat(`\pL{1000}`, 10_000)),
		),
		"/api/v1/targets/relabel_steps": getWith("scrapePool=pool&labels=" + url.QueryEscape("{"+sequence(`"l%d":"a",`, 20_000)+`"a":"a"}`)),

		"/api/v1/import/chunks": append(g.chunkImports(),
			expansiveCase{"zeros", func() hostileRequest { return bundleOf(make([]byte, bundle.MaxBytes)) }},
			expansiveCase{"count of chunks", func() hostileRequest {
				return bundleOf(append(binary.AppendUvarint([]byte{0}, 8<<20), make([]byte, 9<<20)...))
			}},
		),
		"/api/v1/import/catalog": {
			{"empty entries", func() hostileRequest {
				return plainBody(string((&catalog.Catalog{Metadata: make([]frame.Metadata, 500_000)}).Encode()))
			}},
			{"large scopes", func() hostileRequest { return catalogWithScopes(10, strings.Repeat("(a{1000})", 3000)) }},
			{"many scopes", func() hostileRequest { return catalogWithScopes(200, strings.Repeat("[a-y]{1000}", 4)) }},
			{"large rule group", func() hostileRequest {
				return plainBody(string((&catalog.Catalog{RuleGroups: []catalog.RuleGroup{{Namespace: "n", Name: "g", Definition: strings.Repeat("- {}\n", 200_000)}}}).Encode()))
			}},
		},

		"/api/v2/silence/{id}": {{"long ID", func() hostileRequest {
			return hostileRequest{method: http.MethodDelete, path: "/api/v2/silence/" + strings.Repeat("x", 100_000)}
		}}},
		"/api/v1/pushed_groups":        getWith("limit=2147483647", "search="+strings.Repeat("a+", 100_000)),
		"/api/v1/pushed_groups/series": getWith("path=job/a" + sequence("/l%d/a", 20_000)),

		"/api/v2/alerts":           append(postedAlerts(), filters("filter")...),
		"/api/v2/alerts/groups":    append(filters("receiver_matchers"), getWith("receiver="+url.QueryEscape(strings.Repeat(`\pL{1000}`, 10_000)))...),
		"/api/v2/routes":           filters("filter"),
		"/api/v2/silences":         silences(),
		"/api/v2/silences/preview": filters("matchersText"),
		"/api/v2/acknowledgements": silences()[:1],
		"/api/v2/receivers/test":   silences()[:1],

		"/api/v1/rules/backtest":       g.backtests(),
		"/config/v1/rules/{namespace}": g.ruleUploads(),
		"/api/v1/region":               {{"empty messages", func() hostileRequest { return plainBody("\x01\x00\x01m\x01l" + strings.Repeat("\x00", 4<<20)) }}},
		"/api/v1/region/follow": {{"count of time ranges", func() hostileRequest {
			return plainBody("\x01\x04\x00" + string(binary.AppendUvarint(nil, 1<<40)))
		}}},
		"/api/v1/region/site": {{"nested arrays", func() hostileRequest { return plainBody(`{"details":` + strings.Repeat("[", 4<<20)) }}},
		"/debug/pprof/symbol": {{"addresses", func() hostileRequest { return plainBody(strings.Repeat(codeAddress()+"+", 200_000)) }}},
	}
}

func plainCases(bodies ...bodyCase) (cases []expansiveCase) {
	for _, b := range bodies {
		cases = append(cases, expansiveCase{b.name, func() hostileRequest { return plainBody(b.make()) }})
	}
	return cases
}

func postedAlerts() []expansiveCase {
	return plainCases(
		bodyCase{"empty alerts", func() string { return "[" + strings.Repeat("{},", 200_000) + "{}]" }},
		bodyCase{"small alerts", func() string {
			return "[" + sequence(`{"labels":{"a":"%d"},"endsAt":"2000-01-01T00:00:00Z"},`, 12_000) + "{}]"
		}},
		bodyCase{"many labels", func() string {
			return "[" + sequence(`{"labels":{`+sequence(`"%d":"a",`, 5000)+`"a":"%d"}},`, 12) + "{}]"
		}},
		bodyCase{"one huge alert", func() string { return `[{"labels":{` + sequence(`"%d":"a",`, 1<<20) + `"a":"a"}}]` }},
		bodyCase{"nested arrays", func() string { return strings.Repeat("[", 600_000) }},
	)
}

func silences() []expansiveCase {
	withMatchers := func(n int, matcher string) func() string {
		return func() string {
			return `{"endsAt":"2100-01-01T00:00:00Z","matchers":[` + strings.Repeat(matcher+",", n) + `{"name":"a","value":"a"}]}`
		}
	}
	return plainCases(
		bodyCase{"empty matchers", withMatchers(80_000, "{}")},
		bodyCase{"one large regular expression", withMatchers(1, `{"name":"a","isRegex":true,"value":"`+strings.Repeat(`\\pL{1000}`, 10_000)+`"}`)},
		bodyCase{"many regular expressions", withMatchers(250, `{"name":"a","isRegex":true,"value":"`+strings.Repeat("[a-y]{1000}", 20)+`"}`)},
	)
}

func filters(parameter string) []expansiveCase {
	matcher := func(repeats int) string {
		return parameter + "=" + url.QueryEscape(`a=~"`+strings.Repeat("[a-y]{1000}", repeats)+`"`) + "&"
	}
	return getWith(matcher(10_000), strings.Repeat(matcher(20), 250))
}

// catalogWithScopes returns a request with pushed groups, each with a scope of its own that ends with a regular expression.
func catalogWithScopes(n int, regex string) hostileRequest {
	var c catalog.Catalog
	for i := range n {
		key := grouping.Of(map[string]string{"job": fmt.Sprint("scoped", i)})
		encoded := fields.AppendText(fields.AppendText([]byte{0, byte(labels.MatchRegexp)}, "a"), fmt.Sprint(i, regex))
		list := grouping.List{Scope: encoded, Common: series.Labels(key), Stay: []series.Fingerprint{0}}
		c.PushedGroups = append(c.PushedGroups, catalog.PushedGroup{Key: string(key), List: list.Append(nil)})
	}
	return plainBody(string(c.Encode()))
}

// bundleOf returns a request with a bundle that has some content.
func bundleOf(content []byte) hostileRequest {
	return hostileRequest{contentType: bulk.ContentType, body: zstd.EncodeTo([]byte("BGB\x01"), content)}
}

// retentionPreviews returns lists of rules that are costly to compile, and to compare with each other.
func retentionPreviews() (all []expansiveCase) {
	for name, selector := range map[string]string{
		"large regular expressions": `{a=~"(a{30}b{30}){30}%d"}`,
		"many matchers":             `{` + strings.Repeat(`a!="",`, 30) + `b!="%d"}`,
		"long lists":                `{a=~"` + sequence("%d|", 60) + `%d"}`,
	} {
		all = append(all, expansiveCase{name, func() hostileRequest {
			form := url.Values{}
			for i := range expiry.MaxRules {
				form.Add("match[]", fmt.Sprintf(selector, i))
				form.Add("keep[]", "1d")
			}
			return hostileRequest{contentType: "application/x-www-form-urlencoded", body: []byte(form.Encode())}
		}})
	}
	return all
}

// commandRequests returns a request for each path that takes only flags and names.
func commandRequests() map[string][]expansiveCase {
	const commands = `
	/-/reload /api/v1/admin/tsdb/clean_tombstones /api/v1/admin/tsdb/snapshot /api/v1/admin/storage/flush /api/v1/admin/storage/seal
	/api/v1/admin/storage/downsample /api/v1/admin/backup /api/v1/admin/queries/end /api/v1/admin/retention/confirm
	/api/v1/cluster/drain /api/v1/cluster/undrain /api/v1/cluster/remove /api/v1/cluster/recover /api/v1/cluster/regroup /api/v1/cluster/regroup/pause
	/api/v1/cluster/acknowledge-loss /api/v1/cluster/finalize /api/v1/cluster/promote /api/v1/cluster/demote
	/api/v1/cluster/check-promotion`
	table := map[string][]expansiveCase{}
	for path := range strings.FieldsSeq(commands) {
		table[path] = []expansiveCase{{"many parameters", func() hostileRequest {
			long := strings.Repeat("x", 100_000)
			return hostileRequest{contentType: "application/x-www-form-urlencoded", body: []byte("node=" + long + "&id=" + long + sequence("&p%d=", 9000))}
		}}}
	}
	return table
}

// onPushPort begins the keys for the push port's own routes.
const onPushPort = "push:"

// crowdedReads returns the paths that many clients read at once, while the node holds what holdMuch gives it.
func crowdedReads() map[string][]expansiveCase {
	targets := map[string]string{ // by path, if they differ from it
		"/api/v1/dashboards/{uid}":             "/api/v1/dashboards/large",
		"/config/v1/rules/{namespace}":         "/config/v1/rules/large0",
		"/config/v1/rules/{namespace}/{group}": "/config/v1/rules/large0/g0",
		"/api/v1/pushed_groups/series":         "?path=job/large0",
		"/api/v1/scrape_pools/config":          "?scrapePool=pool",
		"/debug/pprof/profile":                 "?seconds=1",
		"/debug/pprof/trace":                   "?seconds=0.01",
		onPushPort + "/{$}":                    "/",
	}
	for path := range strings.FieldsSeq(`
		/-/healthy /-/ready /-/primary /health /ready /metrics /login /api/v1/openapi.yaml /debug/pprof/ /debug/pprof/cmdline
		/api/v1/targets /api/v1/scrape_pools /api/v1/rules /api/v1/alerts /api/v1/alertmanagers /config/v1/rules /api/v1/pushed_groups
		/api/v1/features /api/v1/notifications /api/v1/notifications/live /api/v1/dashboards /api/v1/cluster/status
		/api/v1/status/config /api/v1/status/flags /api/v1/status/runtimeinfo /api/v1/status/buildinfo /api/v1/status/tsdb/blocks
		/api/v1/status/user /api/v1/status/walreplay /api/v1/status/active_queries /api/v1/status/expensive_queries /api/v1/status/nodes /api/v1/status/problems
		/api/v1/status/remote_write /api/v1/status/overview /api/v1/status/replication /api/v1/status/retention /api/v1/status/usage
		/api/v2/status /api/v2/receivers /api/v2/alerts /api/v2/alerts/groups /api/v2/silences /api/v2/history /api/v2/history/alerts
		push:/-/healthy push:/-/ready push:/metrics push:/api/v1/metrics push:/api/v1/status`) {
		targets[path] = ""
	}
	table := map[string][]expansiveCase{}
	for key, target := range targets {
		path, query, _ := strings.Cut(target, "?")
		table[key] = []expansiveCase{{"many readers", func() hostileRequest {
			return hostileRequest{method: http.MethodGet, path: path, query: query, crowd: 30}
		}}}
	}
	return table
}

// holdMuch gives a node a dashboard, rules, pushed groups, alerts and silences of some megabytes each.
func (r smallNode) holdMuch() {
	put(r.t, r.cfg, "large.json", `{"uid": "large", "panels": [`+strings.Repeat(`"`+longValue+`",`, 700)+"1]}")
	for i := range 8 {
		rule := "- {alert: A, expr: none, annotations: {a: " + strings.Repeat(longValue, 8) + "}}\n"
		resp, text := r.do(http.MethodPost, fmt.Sprint("/config/v1/rules/large", i/2), fmt.Sprintf("name: g%d\ninterval: 1d\nrules:\n%s", i, strings.Repeat(rule, 9)))
		require.Equal(r.t, http.StatusAccepted, resp.StatusCode, text)
		resp, text = r.do(http.MethodPut, fmt.Sprint("/metrics/job/large", i), sequence("large{a=\"%d"+longValue+"\"} 1\n", 45))
		require.Equal(r.t, http.StatusOK, resp.StatusCode, text)
		alerts := sequence(fmt.Sprintf(`{"labels":{"a":"%d-%%d"},"annotations":{"a":%q}},`, i, longValue[:2000]), 300)
		resp, text = r.do(http.MethodPost, "/api/v2/alerts", "["+strings.TrimSuffix(alerts, ",")+"]")
		require.Equal(r.t, http.StatusOK, resp.StatusCode, text)
		resp, text = r.do(http.MethodPost, "/api/v2/silences", `{"comment":"`+strings.Repeat(longValue, 25)+`",`+silenceOf("A")[1:])
		require.Equal(r.t, http.StatusOK, resp.StatusCode, text)
	}
}

// generator makes requests of random sizes just below the limit of a decompressed body.
type generator struct {
	*rand.Rand
	decodedBytes int
}

// fill repeats a text until it is nearly as large as a body may be.
func (g generator) fill(text string) string {
	return strings.Repeat(text, (g.decodedBytes/100*(80+g.IntN(15)))/len(text))
}

// sequence repeats a format with the numbers from 0 to n-1.
func sequence(format string, n int) string {
	return joined(n, func(i int) string { return fmt.Sprintf(format, i) })
}

func joined(n int, part func(i int) string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(part(i))
	}
	return b.String()
}

// pb encodes a protobuf field with bytes.
func pb(num protowire.Number, parts ...string) string {
	head := protowire.AppendTag(nil, num, protowire.BytesType)
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	return strings.Join(append([]string{string(protowire.AppendVarint(head, uint64(size)))}, parts...), "")
}

func pbVarint(num protowire.Number, v uint64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, num, protowire.VarintType), v))
}

func pbFixed(num protowire.Number, v uint64) string {
	return string(protowire.AppendFixed64(protowire.AppendTag(nil, num, protowire.Fixed64Type), v))
}

func varints(values ...int) string {
	return joined(len(values), func(i int) string { return string(binary.AppendUvarint(nil, uint64(values[i]))) })
}

func plainBody(body string) hostileRequest { return hostileRequest{body: []byte(body)} }

// compressed returns a request in one of the encodings.
func (g generator) compressed(contentType, body string, encodings ...string) hostileRequest {
	r := hostileRequest{contentType: contentType, encoding: encodings[g.IntN(len(encodings))]}
	switch r.encoding {
	case "snappy":
		r.body = s2.EncodeSnappy(nil, []byte(body))
	case "zstd":
		w, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
		r.body = w.EncodeAll([]byte(body), nil)
	default:
		var b bytes.Buffer
		w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
		_, _ = w.Write([]byte(body)) // A buffer takes everything.
		_ = w.Close()
		r.body = b.Bytes()
	}
	return r
}

// bodyCase is a named body.
type bodyCase struct {
	name string
	make func() string
}

func (g generator) bodies(path, contentType string, encodings []string, bodies ...bodyCase) (cases []expansiveCase) {
	for _, b := range bodies {
		cases = append(cases, expansiveCase{b.name, func() hostileRequest {
			r := g.compressed(contentType, b.make(), encodings...)
			r.path = path
			return r
		}})
	}
	return cases
}

var (
	writeEncodings = []string{"snappy", "zstd"}
	otherEncodings = []string{"gzip", "zstd"}
	longValue      = strings.Repeat("x", 8000)
)

// compressionBombs returns bodies that decompress to a gigabyte, or claim to.
func (g generator) compressionBombs(contentType string, encodings ...string) (cases []expansiveCase) {
	for _, encoding := range encodings {
		cases = append(cases, expansiveCase{"bomb of " + encoding, func() hostileRequest {
			r := g.compressed(contentType, strings.Repeat(" ", 4<<20), encoding)
			if r.body = bytes.Repeat(r.body, 256); encoding == "snappy" {
				r.body = []byte(varints(1<<30) + "\x00 ")
			}
			return r
		}})
	}
	return cases
}

func writeSample() string {
	return pb(2, pbFixed(1, 0), pbVarint(2, uint64(time.Now().UnixMilli())))
}

func (g generator) remoteWrite1() []expansiveCase {
	name := pb(1, pb(1, "__name__"), pb(2, "write"))
	return g.bodies("", "application/x-protobuf", writeEncodings,
		bodyCase{"empty series", func() string { return g.fill(pb(1)) }},
		bodyCase{"empty labels", func() string { return pb(1, g.fill(pb(1)), writeSample()) }},
		bodyCase{"empty samples", func() string { return pb(1, name, g.fill(pb(2))) }},
		bodyCase{"empty histograms", func() string { return pb(1, name, g.fill(pb(4))) }},
		bodyCase{"buckets", func() string { return pb(1, name, g.fill(pb(4, pb(12, strings.Repeat("\x00", 9000))))) }},
		bodyCase{"labels of an exemplar", func() string { return pb(1, name, pb(3, g.fill(pb(1)))) }},
		bodyCase{"empty metadata", func() string { return g.fill(pb(3)) }},
	)
}

func (g generator) remoteWrite2() []expansiveCase {
	symbols := pb(4) + pb(4, "__name__") + pb(4, "write") + pb(4, longValue) // 0 to 3
	name := pb(1, varints(1, 2))
	return g.bodies("", "application/x-protobuf;proto=io.prometheus.write.v2.Request", writeEncodings,
		bodyCase{"empty symbols", func() string { return g.fill(pb(4)) }},
		bodyCase{"shared symbols", func() string {
			const labels, series = 100, 2000
			shared := joined(labels, func(i int) string { return varints(4+i, 3) })
			return symbols + joined(labels+series, func(i int) string { return pb(4, "s"+strconv.Itoa(i)) }) +
				joined(series, func(i int) string { return pb(5, pb(1, varints(1, 4+labels+i), shared), writeSample()) })
		}},
		bodyCase{"references", func() string { return symbols + pb(5, pb(1, g.fill(varints(2, 3))), writeSample()) }},
		bodyCase{"references of an exemplar", func() string { return symbols + pb(5, name, pb(4, pb(1, g.fill(varints(2, 3))))) }},
		bodyCase{"invalid exemplars", func() string { return symbols + pb(5, name, g.fill(pb(4, pbVarint(1, 9)))) }},
		bodyCase{"exemplars with a long symbol", func() string {
			return symbols + pb(4, g.fill("ä")) + pb(5, name, strings.Repeat(pb(4, pb(1, varints(4, 4))), 20_000))
		}},
		bodyCase{"metadata with a long symbol", func() string {
			return symbols + pb(4, g.fill("x")) + joined(1000, func(i int) string { return pb(4, "m"+strconv.Itoa(i)) }) +
				joined(1000, func(i int) string { return pb(5, pb(1, varints(1, 5+i)), pb(5, pbVarint(3, 4), pbVarint(4, 4))) })
		}},
	)
}

func (g generator) imports() []expansiveCase {
	withQuery := func(name, query string) expansiveCase {
		return expansiveCase{name, func() hostileRequest {
			r := g.compressed("text/plain", sequence("imported{i=\"%d\"} 1\n", 10_000), "gzip")
			r.query = query
			return r
		}}
	}
	return append(g.bodies("", "text/plain", []string{"gzip"},
		bodyCase{"one line", func() string { return g.fill("a") }},
		bodyCase{"labels", func() string { return "a{" + strings.Repeat(`a="",`, 200_000) + "} 1\n" }},
		bodyCase{"families", func() string { return sequence("# HELP i%d a\n", 60_000) }},
	),
		expansiveCase{"distinct long labels", func() hostileRequest {
			r := hostileRequest{encoding: "gzip"}
			rest := g.compressed("", longValue+"\"} 1\n", "gzip").body
			var b bytes.Buffer
			w, _ := gzip.NewWriterLevel(&b, gzip.HuffmanOnly)
			for i := range g.decodedBytes / 400 { // A stream of gzip may have many members.
				w.Reset(&b)
				fmt.Fprintf(w, `long{a="%d`, i)
				_ = w.Close()
				b.Write(rest)
			}
			r.body = b.Bytes()
			return r
		}},
		withQuery("long extra labels", sequence("extra_label=l%d="+longValue+"&", 100)),
		withQuery("many extra labels", sequence("extra_label=l%d=x&", 9000)),
	)
}

func (g generator) otlpProtobuf() []expansiveCase {
	now := pbFixed(3, uint64(time.Now().UnixNano()))
	request := func(resource, metric string) string { return pb(1, pb(1, resource), pb(2, pb(2, metric))) }
	gauge := func(point ...string) string { return pb(5, pb(1, now+pbFixed(4, 0)+strings.Join(point, ""))) }
	histogram := func(buckets int, attributes string) string {
		bounds := joined(buckets, func(i int) string { return string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(float64(i)))) })
		return pb(9, pbVarint(2, 2), pb(1, now, pb(6, strings.Repeat("\x00", 8*buckets+8)), pb(7, bounds), attributes))
	}
	name := pb(1, "otlp")
	return g.bodies("", "application/x-protobuf", otherEncodings,
		bodyCase{"attributes shared by buckets", func() string {
			return request("", name+histogram(2000, joined(100, func(i int) string { return pb(9, pb(1, "a"+strconv.Itoa(i)), pb(2, pb(1, longValue))) })))
		}},
		bodyCase{"bytes shared by buckets", func() string {
			return request("", name+histogram(2000, pb(9, pb(1, "a"), pb(2, pb(7, strings.Repeat("x", 1e6))))))
		}},
		bodyCase{"list shared by buckets", func() string {
			return request("", name+histogram(2000, pb(9, pb(1, "a"), pb(2, pb(5, strings.Repeat(pb(1), 100_000))))))
		}},
		bodyCase{"name shared by buckets", func() string { return request("", pb(1, g.fill("a."))+histogram(2000, "")) }},
		bodyCase{"maps", func() string {
			return request("", name+gauge(g.fill(pb(7, pb(1, "a"), pb(2, pb(5, strings.Repeat(pb(1, pb(6, pb(1))), 150_000)))))))
		}},
		bodyCase{"name of an attribute", func() string { return request("", name+gauge(pb(7, pb(1, g.fill("a.")), pb(2, pb(1, "x"))))) }},
		bodyCase{"attributes of a resource", func() string { return request(g.fill(pb(1)), name+gauge()) }},
		bodyCase{"attributes of an exemplar", func() string {
			return request("", name+pb(7, pbVarint(2, 2), pb(1, now, pbFixed(4, 0), pb(5, pbFixed(3, 0), g.fill(pb(7))))))
		}},
		bodyCase{"quantiles", func() string { return request("", name+pb(11, pb(1, now, g.fill(pb(6))))) }},
		bodyCase{"empty resources", func() string { return g.fill(pb(1)) }},
		bodyCase{"samples of target_info", func() string {
			resource := pb(1, pb(1, "service.name"), pb(2, pb(1, "a"))) + pb(1, pb(1, "b"), pb(2, pb(1, "b")))
			return g.fill(request(resource, name+pb(5, pb(1, now, pbFixed(4, 0)), pb(1, pbFixed(3, 1), pbFixed(4, 0)))))
		}},
	)
}

func (g generator) otlpJSON() []expansiveCase {
	return g.bodies("", "application/json", otherEncodings,
		bodyCase{"long key", func() string { return `{"` + g.fill("_") + `":1}` }},
		bodyCase{"nested unknown member", func() string { return `{"a":` + g.fill("[") }},
		bodyCase{"long invalid value", func() string { return `{"resourceMetrics":"` + g.fill("\xff") + `"}` }},
		bodyCase{"numbers", func() string {
			return `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"histogram":{"dataPoints":[{"bucketCounts":[` + g.fill("1,") + `1]}]}}]}]}]}`
		}},
	)
}

func (g generator) pushes() []expansiveCase {
	const path, delimited = "/metrics/job/expansion", "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
	family := func(parts ...string) string {
		message := pb(1, "pushed") + strings.Join(parts, "")
		return varints(len(message)) + message
	}
	fitting := g.decodedBytes / 600 // series that are within the limits
	series := bodyCase{"series that share the URL", func() string { return sequence("m{i=\"%d\"} 1\n", 90_000) }}
	cases := g.bodies(path, "text/plain", otherEncodings,
		bodyCase{"labels of a series", func() string { return "m{" + sequence(`l%d="x",`, 10_000) + "} 1\n" }},
		bodyCase{"labels of many series", func() string { return g.fill("m{" + sequence(`l%d="",`, 120) + "} 1\n") }},
		bodyCase{"lines", func() string { return g.fill("m 1\n") }},
		bodyCase{"families", func() string { return g.fill("#HELP a b\n") }},
		bodyCase{"duplicates", func() string { return strings.Repeat("m 1\n", fitting) }},
		bodyCase{"histograms that lack series", func() string { return "# TYPE h histogram\n" + sequence("h_count{i=\"%d\"} 1\n", fitting/2) }},
		bodyCase{"UTF-16", func() string { return "\xff\xfe" + g.fill("\x00\x08") }},
	)
	cases = append(cases, g.bodies(path+"/v/"+longValue, "text/plain", otherEncodings, series)...)
	cases = append(cases, g.bodies(path+sequence("/l%d/x", 80_000), "text/plain", otherEncodings, bodyCase{"labels in the URL", func() string { return "m 1\n" }})...)
	return append(cases, g.bodies(path, delimited, otherEncodings,
		bodyCase{"length of a message", func() string { return varints(1 << 30) }},
		bodyCase{"empty metrics", func() string { return family(g.fill(pb(4))) }},
		bodyCase{"empty labels", func() string { return family(pb(4, g.fill(pb(1)))) }},
		bodyCase{"labels shared by buckets", func() string {
			return family(pbVarint(3, 4), pb(4, pb(1, pb(1, "a"), pb(2, longValue)),
				pb(7, joined(50_000, func(i int) string { return pb(3, pbFixed(2, math.Float64bits(float64(i)))) }))))
		}},
	)...)
}

// expression is a named query.
type expression struct{ name, text string }

// selectorSum returns sums of about n selectors.
func selectorSum(n int) expression {
	sum := func(term string, n int) string { return "(" + strings.Repeat(term+"+", n) + "a)" }
	return expression{fmt.Sprintf("%d selectors", n), sum(sum("a", 300), n/300)}
}

// manySelectors returns a query whose text is within the limits, but not its syntax tree.
func (g generator) manySelectors() expression { return selectorSum(g.decodedBytes / 120) }

func (g generator) deepAndWide(arguments int) expression {
	return expression{fmt.Sprintf("%d arguments, deeply nested", arguments), strings.Repeat("abs(", 400) + `label_join(a,"a",""` + strings.Repeat(`,"a"`, arguments) + strings.Repeat(")", 401)}
}

func (g generator) expressions() []expression {
	grow := func(series string) string {
		for range 3 {
			series = `label_join(` + series + `,"a",""` + strings.Repeat(`,"a"`, 500) + `)`
		}
		return series
	}
	return []expression{
		g.manySelectors(),
		selectorSum(3000),
		{"nesting", strings.Repeat("(", 400_000) + "1" + strings.Repeat(")", 400_000)},
		{"regular expression", `{a=~"` + strings.Repeat(`\\pL{1000}`, 10_000) + `"}`},
		{"regular expression in an argument", `label_replace(vector(1),"a","","a","` + strings.Repeat(`\\pL{1000}`, 10_000) + `")`},
		{"growing label of a stored series", grow(`label_join(up,"a","","job")`)},
		{"growing label of vector", grow(`label_replace(vector(1),"a","xxxx","","")`)},
		{"growing label of absent", grow(`absent(nothing{a="xxxx"})`)},
		{"steps of a subquery", "sum_over_time(vector(1)[10y:1ms])"},
		{"series from steps", `count_values("v", vector(time()))[900s:1ms]`},
		{"k", "topk by (a) (1e18, vector(1))"},
	}
}

func (g generator) queries(parameters string, all ...expression) (cases []expansiveCase) {
	for _, e := range all {
		cases = append(cases, expansiveCase{e.name, func() hostileRequest {
			return hostileRequest{
				contentType: "application/x-www-form-urlencoded", query: parameters, body: []byte("query=" + url.QueryEscape(e.text)),
				watched: strings.Contains(e.text, "count_values"),
			}
		}})
	}
	return cases
}

func (g generator) rangeQueries() []expansiveCase {
	const steps = "start=0&end=10999&step=1"
	series := func(n int) string { return sequence(`label_replace(vector(1),"a","%d","","") or `, n) + "vector(1)" }
	return slices.Concat(
		g.queries("start=0&end=1e9&step=0.001", expression{"steps", "vector(1)"}),
		g.queries(steps, expression{"series from steps", `count_values("v", vector(time()))`}),
		g.queries(steps+"&stats=all", expression{"series with all steps", series(20)}),
		g.queries("start=0&end=1&step=1&explain=true", g.deepAndWide(2000)),
		g.queries("start=0&end=1&step=1&explain=plan", g.deepAndWide(2000), selectorSum(6000), expression{"chain", strings.Repeat("a+", 700) + "a"},
			expression{"sets", strings.Repeat("sum(a) or ", 900) + "a"}),
	)
}

func (g generator) backtests() (cases []expansiveCase) {
	long := `{{ $a := printf "%999s" "" }}{{ $b := print` + strings.Repeat(" $a", 500) + " }}"
	manySeries := url.QueryEscape(`count_over_time(count_values("v", vector(time()))[500s:1s])`)
	for _, c := range [][2]string{
		{"evaluations", "expr=vector(1)&start=0&end=1e9&interval=1s"},
		{"labels", "expr=vector(1)&start=0&end=60" + sequence("&label[]=l%d=a", 9000)},
		{"one large print", "expr=vector(1)&start=0&end=0&label[]=a=" + url.QueryEscape(long+"{{ print"+strings.Repeat(" $b", 500)+" }}")},
		{"large labels of many series", "start=0&end=0&label[]=a=" + url.QueryEscape(long+"{{ $b }}") + "&expr=" + manySeries},
		{"large name of many series", "start=0&end=0&rule_name=" + strings.Repeat(longValue, 100) + "&expr=" + manySeries},
		{"large labels over time", "expr=vector(time())&start=0&end=30000&label[]=a=" + url.QueryEscape(long+"{{ $value }}{{ $b }}")},
		{"deep and wide", "start=0&end=60&expr=" + url.QueryEscape(g.deepAndWide(2000).text)},
	} {
		cases = append(cases, expansiveCase{c[0], func() hostileRequest {
			return hostileRequest{contentType: "application/x-www-form-urlencoded", body: []byte(c[1])}
		}})
	}
	return cases
}

func getWith(queries ...string) (cases []expansiveCase) {
	for _, query := range queries {
		cases = append(cases, expansiveCase{fmt.Sprintf("%.30s", query), func() hostileRequest { return hostileRequest{method: http.MethodGet, query: query} }})
	}
	return cases
}

func (g generator) selectors(method, path, parameter string) []expansiveCase {
	request := func(name, selector string, n int) expansiveCase {
		return expansiveCase{name, func() hostileRequest {
			return hostileRequest{method: method, path: path, query: strings.Repeat(parameter+"="+url.QueryEscape(selector)+"&", n)}
		}}
	}
	return []expansiveCase{
		request("large regular expression", `{a=~"`+strings.Repeat(`\\pL{1000}`, 10_000)+`"}`, 1),
		request("many regular expressions", `{a=~"`+strings.Repeat(`[a-y]{1000}`, 4)+`"}`, 1000),
	}
}

func (g generator) remoteReads() []expansiveCase {
	const size = 5 << 20
	return g.bodies("", "application/x-protobuf", []string{"snappy"},
		bodyCase{"empty queries", func() string { return strings.Repeat(pb(1), size/2) }},
		bodyCase{"regular expressions", func() string {
			return pb(1, strings.Repeat(pb(3, pbVarint(1, 2), pb(2, "a"), pb(3, strings.Repeat(`[a-y]{1000}`, 4))), 9000))
		}},
		bodyCase{"grouping labels", func() string { return pb(1, pb(4, strings.Repeat(pb(5), g.decodedBytes/4))) }},
		bodyCase{"response types", func() string { return pb(2, strings.Repeat("\x05", g.decodedBytes/2)) }},
	)
}

func (g generator) ruleUploads() (cases []expansiveCase) {
	const rule = "- {record: a, expr: a}\n"
	withExpr := func(expr string) string { return "name: g\nrules:\n- record: a\n  expr: '" + expr + "'\n" }
	for _, b := range []bodyCase{
		{"nodes", func() string { return "[" + strings.Repeat("a,", 1e6) + "]" }},
		{"equal keys", func() string { return "name: g\nlabels: {" + strings.Repeat("a,", 5000) + "}" }},
		{"values of the wrong type", func() string { return "name: g\nrules: [" + strings.Repeat("a,", 20_000) + "]" }},
		{"aliases", func() string {
			return "name: g\nrules:\n- &r {record: a, expr: a, labels: {a: " + strings.Repeat(longValue, 8) + "}}\n" + strings.Repeat("- *r\n", 10_000)
		}},
		{"labels shared by rules", func() string {
			return "name: g\nlabels:\n" + sequence("  l%d: "+longValue+"\n", 20) + "rules:\n" + strings.Repeat(rule, 3000)
		}},
		{"name shared by errors", func() string {
			return "name: " + strings.Repeat(longValue, 50) + "\nrules:\n" + strings.Repeat("- {}\n", 5000)
		}},
		{"nested expression", func() string { return withExpr(strings.Repeat("(", 500_000) + "1" + strings.Repeat(")", 500_000)) }},
		{"regular expression", func() string { return withExpr(`{a=~"` + strings.Repeat(`\\pL{1000}`, 2000) + `"}`) }},
		{"nested template", func() string {
			return "name: g\nrules:\n- alert: a\n  expr: a\n  labels:\n    a: '" + strings.Repeat("{{if 1}}", 10_000) + "'\n"
		}},
	} {
		cases = append(cases, expansiveCase{b.name, func() hostileRequest {
			return hostileRequest{path: "/config/v1/rules/expansion", contentType: "application/yaml", body: []byte(b.make())}
		}})
	}
	return cases
}

// codeAddress returns an address that has a symbol.
func codeAddress() string {
	pc, _, _, _ := runtime.Caller(0)
	return fmt.Sprintf("%#x", pc)
}
