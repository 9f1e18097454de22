package robot

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strconv"
	"time"
)

// Kind is a chat service.
type Kind string

// The kinds. Each has the key KIND_configs in a receiver.
const (
	WeCom    Kind = "wecom"
	DingTalk Kind = "dingtalk"
	Feishu   Kind = "feishu"
)

// Kinds has all kinds.
var Kinds = []Kind{WeCom, DingTalk, Feishu}

// A rate allows some requests in any period of a length.
type rate struct {
	requests int
	period   time.Duration
}

type dialect struct {
	body func(Message) map[string]any
	// sign adds a signature to the query or the body. It is nil if the service has none.
	sign func(secret string, now time.Time, query url.Values, body map[string]any)
	fits func(Message) bool
	// rates have a margin, since the service counts requests when they arrive.
	rates []rate
}

var dialects = map[Kind]dialect{
	WeCom: {
		body: func(m Message) map[string]any {
			return map[string]any{"msgtype": "markdown", "markdown": map[string]string{"content": m.Text}}
		},
		fits:  func(m Message) bool { return len(m.Text) <= 4096 },
		rates: []rate{{20, 63 * time.Second}},
	},
	DingTalk: {
		body: func(m Message) map[string]any {
			return map[string]any{"msgtype": "markdown", "markdown": map[string]string{"title": m.Title, "text": m.Text}}
		},
		sign: func(secret string, now time.Time, query url.Values, _ map[string]any) {
			at := strconv.FormatInt(now.UnixMilli(), 10)
			query.Set("timestamp", at)
			query.Set("sign", mac(secret, at+"\n"+secret))
		},
		fits:  fitsBody,
		rates: []rate{{20, 63 * time.Second}},
	},
	Feishu: {
		body: func(m Message) map[string]any {
			return map[string]any{"msg_type": "text", "content": map[string]string{"text": m.Text}}
		},
		sign: func(secret string, now time.Time, _ url.Values, body map[string]any) {
			at := strconv.FormatInt(now.Unix(), 10)
			body["timestamp"], body["sign"] = at, mac(at+"\n"+secret, "")
		},
		fits:  fitsBody,
		rates: []rate{{100, 63 * time.Second}, {5, 1200 * time.Millisecond}},
	},
}

// mentions is the object "at" of DingTalk.
type mentions struct {
	Mobiles []string `json:"atMobiles,omitempty"`
	UserIDs []string `json:"atUserIds,omitempty"`
	All     bool     `json:"isAtAll"`
}

// fitsBody reports whether the body of a request with the message stays below 20,000 bytes.
func fitsBody(m Message) bool {
	const envelope = 200
	b, err := json.Marshal(m)
	return err == nil && len(b)+envelope <= 20_000
}

func mac(key, text string) string {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}
