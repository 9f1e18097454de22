# Each document is a configuration of its own, since small ones are quick to load.
global: {smtp_smarthost: 'a:25', smtp_from: a@example.org, smtp_require_tls: true, smtp_tls_config: {server_name: a}}
route: {receiver: a}
receivers:
  - name: a
    email_configs: [{to: b@example.org, headers: {Subject: s}, threading: {enabled: true, thread_by_date: daily}}]
---
route: {receiver: a}
receivers:
  - name: a
    webhook_configs:
      - url: http://a/
        send_resolved: true
        max_alerts: 5
        timeout: 5s
        payload: {text: [a]}
        http_config: {basic_auth: {username: me, password: p}, proxy_url: 'http://proxy/', http_headers: {X-Token: {values: [a]}}}
---
route: {receiver: a}
receivers:
  - name: a
    slack_configs: [{api_url: 'http://a/', mrkdwn_in: [text], actions: [{type: button, text: t, name: n, confirm: {text: t}}]}]
---
global: {pagerduty_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    pagerduty_configs: [{routing_key: k, details: {a: b}, images: [{src: s}], links: [{href: h}]}]
---
global: {opsgenie_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    opsgenie_configs: [{api_key: k, details: {a: b}, responders: [{name: n, type: team}]}]
---
global: {jira_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    jira_configs: [{project: p, issue_type: Bug, summary: {template: t}, labels: [a], fields: {a: b}}]
---
route: {receiver: a}
receivers:
  - name: a
    mattermost_configs:
      - webhook_url: http://a/
        fields: [{title: t, value: v}]
        attachments: [{text: t, fields: [{title: t, value: v}]}]
        props: {card: c}
        priority: {priority: urgent}
---
global: {rocketchat_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    rocketchat_configs: [{token: t, token_id: i, fields: [{title: t, value: v}], actions: [{type: button, text: t}]}]
---
global: {victorops_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    victorops_configs: [{api_key: k, routing_key: r, custom_fields: {a: b}}]
---
global: {telegram_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    telegram_configs: [{bot_token: t, chat_id: 1, parse_mode: HTML}]
---
global: {wechat_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    wechat_configs: [{api_secret: s, corp_id: c}]
---
global: {webex_api_url: 'http://a/'}
route: {receiver: a}
receivers:
  - name: a
    webex_configs: [{room_id: r, http_config: {authorization: {credentials: c}}}]
---
route: {receiver: a}
receivers:
  - name: a
    discord_configs: [{webhook_url: 'http://a/'}]
    msteams_configs: [{webhook_url: 'http://a/'}]
    msteamsv2_configs: [{webhook_url: 'http://a/'}]
---
route: {receiver: a}
receivers:
  - name: a
    incidentio_configs: [{url: 'http://a/', alert_source_token: t}]
    pushover_configs: [{user_key: k, token: t, retry: 1m}]
    sns_configs: [{topic_arn: arn, sigv4: {region: r}, attributes: {a: b}}]
---
route: {receiver: a}
receivers:
  - name: a
    dingtalk_configs: [{url: 'http://a/', secret: s, title: t, timeout: 5s, at_mobiles: ['1'], http_config: {follow_redirects: false}}]
---
route: {receiver: a}
receivers:
  - name: a
    wecom_configs: [{url: 'http://a/', text: t}]
    feishu_configs: [{url: 'http://a/', send_resolved: false}]
