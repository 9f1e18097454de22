package robot

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// Config is an entry of wecom_configs, dingtalk_configs or feishu_configs. Its files are read for each message.
type Config struct {
	URL        config.Secret `yaml:"url"`
	URLFile    string        `yaml:"url_file"`
	Secret     config.Secret `yaml:"secret"`
	SecretFile string        `yaml:"secret_file"`
	// Title and Text are templates.
	Title string `yaml:"title"`
	Text  string `yaml:"text"`
	// SendResolved is true by default.
	SendResolved *bool                    `yaml:"send_resolved"`
	HTTPConfig   *config.HTTPClientConfig `yaml:"http_config"`
	// Timeout limits a request; default 10 seconds, since the robot's other messages wait meanwhile.
	Timeout model.Duration `yaml:"timeout"`
	// The people whom DingTalk alerts.
	AtMobiles []string `yaml:"at_mobiles"`
	AtUserIDs []string `yaml:"at_user_ids"`
	AtAll     bool     `yaml:"at_all"`
}

const defaultTimeout = 10 * time.Second

func (c *Config) mentions() bool { return len(c.AtMobiles)+len(c.AtUserIDs) > 0 || c.AtAll }

// Robot posts to one group. It is safe for concurrent use.
type Robot struct {
	config  Config
	dialect dialect
	client  *http.Client
	limiter *Limiter
}

// New returns a robot, or an error if the configuration is invalid.
func New(kind Kind, c Config, client *http.Client, limiter *Limiter) (*Robot, error) {
	r := &Robot{c, dialects[kind], client, limiter}
	switch {
	case (c.URL == "") == (c.URLFile == ""):
		return nil, errors.New("exactly one of url and url_file must be set")
	case c.Secret != "" && c.SecretFile != "":
		return nil, errors.New("at most one of secret and secret_file may be set")
	case (c.Secret != "" || c.SecretFile != "") && r.dialect.sign == nil:
		return nil, errors.New("this kind of robot has no signatures, so remove the secret; its key is part of the URL")
	case c.mentions() && kind != DingTalk:
		return nil, errors.New("only DingTalk has at_mobiles, at_user_ids and at_all; mention people in the text instead")
	case slices.ContainsFunc(r.people(), func(person string) bool { return person == "" || strings.ContainsAny(person, " ,，@{") }):
		return nil, errors.New("each entry of at_mobiles and at_user_ids must be one number or ID, without @; they are not templates")
	case c.URL != "":
		if _, err := parseURL(string(c.URL)); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("the robot's URL must be an http or https URL")
	}
	return u, nil
}

func readSecret(inline config.Secret, file string) (string, error) {
	if file == "" {
		return strings.TrimSpace(string(inline)), nil
	}
	return secretfile.Read(file)
}

// RateError is the error of a message that was not sent, because the service would block the robot.
type RateError struct{ Wait time.Duration }

func (*RateError) Error() string { return "the robot has reached the rate limit of its service" }

// limiterKey identifies the robot, also on a node that lacks its url_file.
func (r *Robot) limiterKey() string {
	address, _ := readSecret(r.config.URL, r.config.URLFile)
	return cmp.Or(address, r.config.URLFile)
}

// Available returns how many more messages the service accepts within its longest period.
func (r *Robot) Available() int {
	return r.limiter.available(r.limiterKey(), r.dialect.rates[0], time.Now())
}

// Reserve counts a message towards the rate, or returns a *RateError. Send does so itself.
func (r *Robot) Reserve() error {
	if wait := r.limiter.take(r.limiterKey(), r.dialect.rates, time.Now()); wait > 0 {
		return &RateError{wait}
	}
	return nil
}

// Send posts a message. Any error may be temporary: the services use the same codes for causes that pass and that don't.
func (r *Robot) Send(ctx context.Context, m Message) error {
	address, err := readSecret(r.config.URL, r.config.URLFile)
	if err != nil {
		return fmt.Errorf("read url_file: %w", err)
	}
	secret, err := readSecret(r.config.Secret, r.config.SecretFile)
	if err != nil {
		return fmt.Errorf("read secret_file: %w", err)
	}
	u, err := parseURL(address)
	if err != nil {
		return err
	}
	if err := r.Reserve(); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(r.config.Timeout), defaultTimeout))
	defer cancel()
	body, query := r.dialect.body(m), u.Query()
	if c := &r.config; c.mentions() {
		body["at"] = mentions{c.AtMobiles, c.AtUserIDs, c.AtAll}
	}
	if secret != "" {
		r.dialect.sign(secret, time.Now(), query, body)
		u.RawQuery = query.Encode()
	}
	if err := r.post(ctx, u, body); err != nil {
		// Services and proxies quote the URL, or its token.
		return errors.New(redact.Redactor{Secrets: []string{u.String()}}.Text(err.Error()))
	}
	return nil
}

func (r *Robot) post(ctx context.Context, u *url.URL, body map[string]any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(b))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json; charset=utf-8")
	resp, err := r.client.Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		return withURL.Err
	} else if err != nil {
		return err
	}
	defer resp.Body.Close()
	var result struct {
		ErrCode, Code, StatusCode *int
		ErrMsg, Msg               string
	}
	// A response without a code is an error, whatever its reason.
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&result)
	switch code := cmp.Or(result.ErrCode, result.Code, result.StatusCode); {
	case code != nil && *code != 0:
		return fmt.Errorf("the robot responded with error %d: %.300s", *code, cmp.Or(result.ErrMsg, result.Msg))
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("the robot responded with status %d", resp.StatusCode)
	case code == nil:
		return errors.New("the response is not that of a robot; check the URL and any proxy")
	}
	return nil
}
