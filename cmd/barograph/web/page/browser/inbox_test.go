package browser

import (
	"encoding/json"
	"html"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// inboxReceivers has an entry for each kind of integration, with its default templates. All of them send to an inbox. The address of
// Pushover can't be set, so the inbox is also its proxy.
var inboxReceivers = map[string]string{
	"dingtalk":   "url: 'INBOX/dingtalk'",
	"discord":    "webhook_url: 'INBOX/discord'",
	"email":      "smarthost: 'SMTP', to: a@example.org, from: b@example.org, require_tls: false",
	"feishu":     "url: 'INBOX/feishu'",
	"incidentio": "url: 'INBOX/incidentio', alert_source_token: t",
	"jira":       "api_url: 'INBOX/jira/', api_type: datacenter, project: p, issue_type: Bug",
	"mattermost": "webhook_url: 'INBOX/mattermost'",
	"msteams":    "webhook_url: 'INBOX/msteams'",
	"msteamsv2":  "webhook_url: 'INBOX/msteamsv2'",
	"opsgenie":   "api_url: 'INBOX/opsgenie/', api_key: k",
	"pagerduty":  "url: 'INBOX/pagerduty', routing_key: k",
	"pushover":   "user_key: k, token: t, http_config: {proxy_url: 'INBOX', tls_config: {insecure_skip_verify: true}}",
	"rocketchat": "api_url: 'INBOX/rocketchat/', token: t, token_id: i",
	"slack":      "api_url: 'INBOX/slack'",
	"sns":        "api_url: 'INBOX/sns', topic_arn: arn, sigv4: {region: r, access_key: a, secret_key: s}",
	"telegram":   "api_url: 'INBOX/telegram', bot_token: t, chat_id: 1",
	"victorops":  "api_url: 'INBOX/victorops/', api_key: k, routing_key: r",
	"webex":      "api_url: 'INBOX/webex', room_id: r, http_config: {authorization: {credentials: c}}",
	"webhook":    "url: 'INBOX/webhook'",
	"wechat":     "api_url: 'INBOX/wechat/', api_secret: s, corp_id: c",
	"wecom":      "url: 'INBOX/wecom'",
}

// inbox stands in for the services of all inboxReceivers.
type inbox struct {
	url, smtp string
	mu        sync.Mutex
	texts     map[string][]string // by the kind of integration
}

func newInbox(t *testing.T) *inbox {
	b := &inbox{texts: map[string][]string{}}
	var connections sync.WaitGroup
	t.Cleanup(connections.Wait)

	pushover := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { b.receive("pushover", w, r) }))
	t.Cleanup(pushover.Close)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			inboxTunnel(w, pushover.Listener.Addr().String(), &connections)
			return
		}
		b.receive(strings.Split(r.URL.Path, "/")[1], w, r)
	}))
	t.Cleanup(server.Close)

	smtp, err := net.Listen("tcp", loopback.Address())
	require.NoError(t, err)
	t.Cleanup(func() { smtp.Close() })
	connections.Go(func() {
		for conn, err := smtp.Accept(); err == nil; conn, err = smtp.Accept() {
			connections.Go(func() { b.receiveMail(textproto.NewConn(conn)) })
		}
	})

	b.url, b.smtp = server.URL, smtp.Addr().String()
	return b
}

// receiver returns the keys of a receiver that has all inboxReceivers, as a part of a flow mapping.
func (b *inbox) receiver() string {
	var keys []string
	for kind, settings := range inboxReceivers {
		keys = append(keys, kind+"_configs: [{"+settings+"}]")
	}
	return strings.NewReplacer("INBOX", b.url, "SMTP", b.smtp).Replace(strings.Join(keys, ", "))
}

// find returns the first message of an integration that mentions something, or "".
func (b *inbox) find(kind, mentioned string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, text := range b.texts[kind] {
		if strings.Contains(text, mentioned) {
			return text
		}
	}
	return ""
}

func (b *inbox) add(kind, text string) {
	if kind == "email" || kind == "telegram" {
		text = html.UnescapeString(text)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.texts[kind] = append(b.texts[kind], text)
}

// receive keeps the texts in a JSON body or a form, and responds with what each of the services does on success.
func (b *inbox) receive(kind string, w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // A test fails if it misses a message.
	var decoded any
	if json.Unmarshal(body, &decoded) != nil {
		decoded, _ = url.QueryUnescape(strings.ReplaceAll(r.URL.RawQuery+"&"+string(body), "&", "\n"))
	}
	b.add(kind, inboxText(decoded))

	response := `{"ok":true,"success":true,"errcode":0,"code":0,"access_token":"t","issues":[],"result":{"message_id":1,"chat":{"id":1}}}`
	switch kind {
	case "sns":
		response = "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>"
	case "slack":
		response = "ok"
	}
	_, _ = io.WriteString(w, response)
}

// inboxText returns the strings within a JSON value, one after the other.
func inboxText(value any) (text string) {
	switch value := value.(type) {
	case string:
		return value + "\n"
	case []any:
		for _, element := range value {
			text += inboxText(element)
		}
	case map[string]any:
		for _, element := range value {
			text += inboxText(element)
		}
	}
	return text
}

func (b *inbox) receiveMail(c *textproto.Conn) {
	defer c.Close()
	for reply := "220 ready"; c.PrintfLine("%s", reply) == nil; reply = "250 ok" {
		line, err := c.ReadLine()
		if err != nil || line == "QUIT" {
			_ = c.PrintfLine("221 bye") // The client may have gone.
			return
		}
		if line == "DATA" && c.PrintfLine("354 go on") == nil {
			mail, _ := c.ReadDotBytes()
			_, part, _ := strings.Cut(string(mail), "quoted-printable")
			text, _ := io.ReadAll(quotedprintable.NewReader(strings.NewReader(part)))
			b.add("email", string(text))
		}
	}
}

// inboxTunnel connects the client of a CONNECT request to an address, whatever host it has asked for.
func inboxTunnel(w http.ResponseWriter, address string, copying *sync.WaitGroup) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		server.Close()
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	for to, from := range map[net.Conn]net.Conn{client: server, server: client} {
		copying.Go(func() {
			_, _ = io.Copy(to, from)
			to.Close()
		})
	}
}
