package main

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// answering starts a server that answers each request with text, and passes the request to look. It returns the URL.
func answering(t *testing.T, status int, text string, look func(*http.Request)) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		look(r)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		s.CloseClientConnections()
		s.Close()
	})
	return s.URL
}

const vectorAnswer = `{"status":"success","data":{"resultType":"vector","result":[
	{"metric":{"__name__":"up","job":"a"},"value":[1000.5,"1"]},
	{"metric":{"__name__":"up","instance":"x\ty"},"value":[1000.5,"NaN"]}]},"warnings":["careful"]}`

func TestQueryInstant(t *testing.T) {
	var form map[string][]string
	url := answering(t, http.StatusOK, vectorAnswer, func(r *http.Request) {
		_ = r.ParseForm()
		form = r.Form
	})
	code, out, errOut := do("query", "instant", "--url="+url, "--time=1000.5", "up")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, []string{"up"}, form["query"])
	require.Equal(t, []string{"1000.5"}, form["time"])
	require.Equal(t, "barograph: warning: careful\n", errOut)
	require.Equal(t, ""+
		"METRIC  INSTANCE  JOB  TIME                    VALUE\n"+
		"up                a    1970-01-01T00:16:40.5Z  1\n"+
		"up      x\\ty           1970-01-01T00:16:40.5Z  NaN\n",
		out)

	_, out, _ = do("query", "instant", "--url="+url, "--format=csv-raw", "up")
	require.Equal(t, "metric,instance,job,time,value\nup,,a,1970-01-01T00:16:40.5Z,1\nup,x\ty,,1970-01-01T00:16:40.5Z,NaN\n", out)

	_, out, _ = do("query", "instant", "--url="+url, "--format=json", "up")
	require.Contains(t, out, `"resultType": "vector"`)
}

func TestQueryRange(t *testing.T) {
	var form map[string][]string
	url := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"matrix","result":[
		{"metric":{"a":"b"},"values":[[60,"1"],[75,"2"]]},
		{"metric":{},"histograms":[[60,{"count":"2","sum":"3","buckets":[[0,"1","2","2"]]}]]}]}}`, func(r *http.Request) {
		_ = r.ParseForm()
		form = r.Form
	})
	code, out, errOut := do("query", "range", "--url="+url, "--start=1970-01-01T00:01:00Z", "--end=120", "--step=15s", "x")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, []string{"60"}, form["start"])
	require.Equal(t, []string{"120"}, form["end"])
	require.Equal(t, []string{"15"}, form["step"])
	require.Equal(t, ""+
		"A  TIME                  VALUE\n"+
		"b  1970-01-01T00:01:00Z  1\n"+
		"b  1970-01-01T00:01:15Z  2\n"+
		"   1970-01-01T00:01:00Z  Count: 2.000000, Sum: 3.000000, Buckets: [(1,2]:2]\n", out)
}

func TestQueryError(t *testing.T) {
	url := answering(t, http.StatusBadRequest, `{"status":"error","errorType":"bad_data","error":"parse error: no"}`, func(*http.Request) {})
	code, out, errOut := do("query", "instant", "--url="+url, "(")
	require.Equal(t, 1, code)
	require.Empty(t, out)
	require.Equal(t, "barograph: query: bad_data: parse error: no\n", errOut)

	code, _, errOut = do("query", "instant", "--url=http://127.0.0.1:1", "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "connection refused")
}

// The server's answer is printed, whatever its status.
func TestQueryShowsWhatTheServerSays(t *testing.T) {
	for _, c := range []struct {
		status     int
		text, want string
	}{
		{http.StatusUnauthorized, "Unauthorized\n", "barograph: query: client error: 401: Unauthorized (set BAROGRAPH_TOKEN, BAROGRAPH_TOKEN_FILE, or BAROGRAPH_USER and BAROGRAPH_PASSWORD)\n"},
		{http.StatusServiceUnavailable, `{"status":"error","errorType":"unavailable","error":"3 shards can't be read"}`, "barograph: query: unavailable: 3 shards can't be read\n"},
		{http.StatusTooManyRequests, `{"status":"error","errorType":"too_many","error":"wait"}`, "barograph: query: too_many: wait\n"},
		{http.StatusBadGateway, "", "barograph: query: server_error: server error: 502\n"},
		{http.StatusBadGateway, strings.Repeat("<p>", 1000), "barograph: query: server error: 502: " + strings.Repeat("<p>", 1000)[:500] + "...\n"},
		{http.StatusOK, "hello", "bad_response"},
	} {
		code, out, errOut := do("query", "instant", "--url="+answering(t, c.status, c.text, func(*http.Request) {}), "up")
		require.Equal(t, 1, code)
		require.Empty(t, out)
		require.Contains(t, errOut, c.want)
	}
}

func TestQueryOfString(t *testing.T) {
	url := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"string","result":[1000.5,"up"]}}`, func(*http.Request) {})
	code, out, errOut := do("query", "instant", "--url="+url, `"up"`)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "TIME                    VALUE\n1970-01-01T00:16:40.5Z  up\n", out)
	code, out, errOut = do("query", "instant", "--url="+url, "--format=json", `"up"`)
	require.Equal(t, 0, code, errOut)
	require.JSONEq(t, `{"resultType":"string","result":[1000.5,"up"]}`, out)
}

func TestQueryWithoutResult(t *testing.T) {
	for _, kind := range []string{"vector", "matrix"} {
		url := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"`+kind+`","result":[]}}`, func(*http.Request) {})
		for format, want := range map[string]string{
			"table": "The result is empty.\n", "csv": "time,value\n", "json": "{\n  \"resultType\": \"" + kind + "\",\n  \"result\": []\n}\n",
		} {
			code, out, errOut := do("query", "range", "--url="+url, "--format="+format, "up")
			require.Equal(t, 0, code, errOut)
			require.Equal(t, want, out)
		}
	}
}

func TestParseRangeDefaults(t *testing.T) {
	now := time.Unix(100_000, 0)
	r, err := parseRange("", "", "", now)
	require.NoError(t, err)
	require.Equal(t, now, r.End)
	require.Equal(t, time.Hour, r.End.Sub(r.Start))
	require.Equal(t, 14*time.Second, r.Step)
	r, err = parseRange("100000", "", "0.5", now)
	require.NoError(t, err)
	require.Equal(t, 500*time.Millisecond, r.Step)
}

func TestImport(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "dump.om.gz")
	f, err := os.Create(path)
	require.NoError(t, err)
	zw := gzip.NewWriter(f)
	_, err = io.WriteString(zw, "a 1 1\n# EOF\n")
	require.NoError(t, err)
	require.NoError(t, zw.Close())
	require.NoError(t, f.Close())
	raw, err := os.ReadFile(path)
	require.NoError(t, err)

	var got []byte
	var req *http.Request
	url := answering(t, http.StatusOK, `{"status":"success","data":{"lines":2,"samples":1,"rejected":[{"id":"err-x","message":"bad","samples":1,"first":"line 2"}]}}`, func(r *http.Request) {
		got, _ = io.ReadAll(r.Body)
		req = r
	})
	code, out, errOut := do("import", "--url="+url+"/prefix/", "--label=dc=a b", path)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, raw, got, "a compressed file is sent unchanged")
	require.Equal(t, "/prefix/api/v1/import/prometheus", req.URL.Path)
	require.Equal(t, []string{"dc=a b"}, req.URL.Query()["extra_label"])
	require.Equal(t, "gzip", req.Header.Get("Content-Encoding"))
	require.Contains(t, req.Header.Get("Content-Type"), "application/openmetrics-text")
	require.Equal(t, int64(len(raw)), req.ContentLength)
	require.Contains(t, out, "stored 1 sample of 2 lines\n")
	require.Equal(t, "barograph: the server rejected 1 samples: err-x: bad: line 2\n", errOut, "there is no progress bar without a terminal")

	url = answering(t, http.StatusBadRequest, `{"status":"error","error":"err-barograph-bad-line"}`, func(*http.Request) {})
	code, _, errOut = do("import", "--url="+url, path)
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: import: the server answered 400 Bad Request: err-barograph-bad-line\n", errOut)

	url = answering(t, http.StatusServiceUnavailable, "starting", func(*http.Request) {})
	code, _, errOut = do("import", "--url="+url, path)
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: import: the server answered 503 Service Unavailable: starting\n", errOut)
}
