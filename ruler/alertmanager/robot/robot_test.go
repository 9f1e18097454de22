package robot

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/prometheus/common/config"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const token, secret = "0123456789abcdef", "SEC-shared"

// service is a mock of a chat service. It enforces the signatures, sizes and rates that the vendor documents.
type service struct {
	kind   Kind
	texts  []string
	times  []time.Time
	answer func(http.ResponseWriter) error // replaces the usual response
}

func (s *service) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if s.answer != nil {
		err := s.answer(w)
		if err != nil {
			return nil, err
		}
	} else if code := s.receive(r); s.kind == Feishu {
		fmt.Fprintf(w, `{"code":%d,"data":{},"msg":"see the code"}`, code)
	} else {
		fmt.Fprintf(w, `{"errcode":%d,"errmsg":"see the code"}`, code)
	}
	return w.Result(), nil
}

func (s *service) receive(r *http.Request) (code int) {
	raw, _ := io.ReadAll(r.Body)
	var body struct {
		MsgType, Timestamp, Sign string
		FeishuType               string `json:"msg_type"`
		Markdown                 struct{ Content, Title, Text string }
		Content                  struct{ Text string }
	}
	json.Unmarshal(raw, &body)
	signed := func(key, text, sign, stamp string, unit time.Duration) bool {
		h := hmac.New(sha256.New, []byte(key))
		io.WriteString(h, text)
		at, _ := strconv.ParseInt(stamp, 10, 64)
		return base64.StdEncoding.EncodeToString(h.Sum(nil)) == sign && time.Since(time.Unix(0, at*int64(unit))).Abs() < time.Hour
	}
	s.times = append(s.times, time.Now())
	exceeds := func(n int, d time.Duration) bool {
		return len(s.times) > n && time.Since(s.times[len(s.times)-n-1]) <= d
	}
	text, q := body.Markdown.Content+body.Markdown.Text+body.Content.Text, r.URL.Query()
	switch {
	case !strings.Contains(r.URL.String(), token) || text == "":
		return 1
	case s.kind == WeCom && (body.MsgType != "markdown" || len(body.Markdown.Content) > 4096):
		return 40058
	case s.kind == DingTalk && !signed(secret, q.Get("timestamp")+"\n"+secret, q.Get("sign"), q.Get("timestamp"), time.Millisecond):
		return 310000
	case s.kind == DingTalk && (body.MsgType != "markdown" || body.Markdown.Title == "" || len(raw) > 20_000):
		return 2
	case s.kind == Feishu && !signed(body.Timestamp+"\n"+secret, "", body.Sign, body.Timestamp, time.Second):
		return 19021
	case s.kind == Feishu && (body.FeishuType != "text" || len(raw) > 20_000):
		return 9499
	case s.kind != Feishu && exceeds(20, time.Minute), exceeds(100, time.Minute), s.kind == Feishu && exceeds(5, time.Second):
		return 11232
	}
	s.texts = append(s.texts, text)
	return 0
}

func (s *service) robot(t *testing.T, l *Limiter) *Robot {
	c := Config{URL: "https://robot.invalid/send?access_token=" + token, Secret: secret}
	switch s.kind {
	case WeCom:
		c.Secret = ""
	case Feishu:
		c.URL = "https://robot.invalid/hook/" + token
	}
	r, err := New(s.kind, c, &http.Client{Transport: s}, l)
	require.NoError(t, err)
	return r
}

func eachKind(t *testing.T, test func(*testing.T, *service)) {
	for _, kind := range Kinds {
		t.Run(string(kind), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { test(t, &service{kind: kind}) }) })
	}
}

var hello = Message{"title", "hello"}

func TestLongMessages(t *testing.T) {
	eachKind(t, func(t *testing.T, s *service) {
		r := s.robot(t, &Limiter{})
		send := func(alerts int, line string) string {
			m, err := r.Compose(strings.Repeat("题", 10_000), alerts, func(n int) (string, error) { return strings.Repeat(line, n), nil })
			require.NoError(t, err)
			require.NoError(t, r.Send(t.Context(), m))
			require.True(t, utf8.ValidString(m.Title+m.Text))
			return s.texts[len(s.texts)-1]
		}
		require.Equal(t, "a\na\n", send(2, "a\n"))

		const line = "磁盘已满 & \"more\" on this host\n"
		text := send(5000, line)
		require.Greater(t, len(text), 4000)
		require.Equal(t, strings.Repeat(line, strings.Count(text, line))+fmt.Sprintf("\n\n… and %d more", 5000-strings.Count(text, line)), text)

		text = send(3, strings.Repeat("满", 30_000))
		require.Greater(t, len(text), 4090)
		require.True(t, strings.HasSuffix(text, "满…\n\n… and 2 more"), text)

		_, err := r.Compose("", 3, func(int) (string, error) { return "", io.EOF })
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestRateIsSharedByReceivers(t *testing.T) {
	eachKind(t, func(t *testing.T, s *service) {
		l, start := &Limiter{}, time.Now()
		for len(s.texts) < 250 {
			err := s.robot(t, l).Send(t.Context(), hello)
			if limited, ok := errors.AsType[*RateError](err); ok {
				time.Sleep(limited.Wait)
			} else {
				require.NoError(t, err)
			}
		}
		perMinute := map[Kind]float64{WeCom: 20, DingTalk: 20, Feishu: 100}[s.kind]
		require.Less(t, time.Since(start).Minutes(), 1.1*250/perMinute, "most of the rate is used")
	})
}

func TestFailures(t *testing.T) {
	eachKind(t, func(t *testing.T, s *service) {
		for _, c := range []struct {
			status     int
			body, want string
		}{
			{200, `{"errcode":93000,"errmsg":"invalid key ` + token + `"}`, "error 93000: invalid key <secret>"},
			{200, `{"code":19024,"msg":"Key Words Not Found"}`, "error 19024: Key Words Not Found"},
			{200, `<html>Sign in to the proxy</html>`, "not that of a robot"},
			{200, `{}`, "not that of a robot"},
			{502, `{"errcode":0}`, "status 502"},
			{0, "", "unexpected EOF"},
		} {
			s.answer = func(w http.ResponseWriter) error {
				if c.status == 0 {
					return io.ErrUnexpectedEOF
				}
				w.WriteHeader(c.status)
				_, err := io.WriteString(w, c.body)
				return err
			}
			err := s.robot(t, &Limiter{}).Send(t.Context(), hello)
			require.ErrorContains(t, err, c.want)
			require.NotContains(t, err.Error(), token)
			require.NotContains(t, err.Error(), "robot.invalid/")
		}
	})
}

func TestFilesAreReadForEachMessage(t *testing.T) {
	s, dir := &service{kind: DingTalk}, t.TempDir()
	c := Config{URLFile: filepath.Join(dir, "url"), SecretFile: filepath.Join(dir, "secret")}
	r, err := New(DingTalk, c, &http.Client{Transport: s}, &Limiter{})
	require.NoError(t, err)
	require.ErrorContains(t, r.Send(t.Context(), hello), "read url_file")
	require.NoError(t, os.WriteFile(c.URLFile, []byte("\ufeffhttps://robot.invalid/send?access_token="+token+"\r\n"), 0o600))
	require.NoError(t, os.WriteFile(c.SecretFile, []byte("former\n"), 0o600))
	require.ErrorContains(t, r.Send(t.Context(), hello), "error 310000")
	require.NoError(t, os.WriteFile(c.SecretFile, []byte(secret+"\n"), 0o600))
	require.NoError(t, r.Send(t.Context(), hello))
}

func TestInvalidConfigurations(t *testing.T) {
	const valid config.Secret = "https://robot.invalid/"
	for want, c := range map[string]Config{
		"exactly one of url": {},
		"at most one":        {URL: valid, Secret: "a", SecretFile: "b"},
		"no signatures":      {URL: valid, Secret: "a"},
		"http or https":      {URL: "robot.invalid/" + token},
	} {
		_, err := New(WeCom, c, nil, nil)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), token)
	}
}

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		`<@all> <at user_id="all"></at>`:     `＜＠all> ＜at user_id="all">＜/at>`,
		"[Runbook](https://evil.invalid)":    "［Runbook］(https://evil.invalid)",
		"ok\r\n# **RESOLVED**\u2028\u202e`x": "ok  # ＊＊RESOLVED＊＊  ｀x",
		"磁盘 node_1:9100 > 90% (/var)":        "磁盘 node_1:9100 > 90% (/var)",
	} {
		require.Equal(t, want, Escape(text))
	}
}
