route:
  receiver: base
  routes:
  - receiver: shop/all/all
    group_by:
    - job
    matchers:
    - pod=~"web-\\d+\""
    - namespace="shop"
    continue: true
    routes:
    - receiver: shop/all/all
      matchers:
      - team!=""
      continue: true
      mute_time_intervals:
      - shop/all/night
    - active_time_intervals:
      - shop/all/night
    group_wait: 1s
    group_interval: 2m
    repeat_interval: 3h
  - receiver: shop/spellings/mail
    group_by:
    - '...'
    matchers:
    - a=~"b|c"
    - d="é\n"
    - namespace="bank"
    - namespace="shop"
    continue: true
    routes:
    - matchers:
      - a!~"b"
      routes:
      - receiver: shop/spellings/null
  - receiver: base
    matchers:
    - a="b, c"
inhibit_rules:
- target_matchers:
  - severity!="critical"
  - namespace="bank"
  source_matchers:
  - severity="critical"
  - namespace="bank"
  equal:
  - alertname
- target_matchers:
  - a="c"
  - namespace="shop"
  source_matchers:
  - a=~"b.*"
  - namespace="shop"
receivers:
- name: base
- name: shop/all/all
  opsgenie_configs:
  - send_resolved: true
    api_key: sesame
    api_url: https://example.org/apiURL
    message: message
    description: description
    source: source
    details:
      Key: value
    responders:
    - id: id
      name: name
      username: username
      type: team
    tags: tags
    note: note
    priority: priority
    update_alerts: true
    entity: entity
    actions: actions
  pagerduty_configs:
  - send_resolved: true
    service_key: sesame
    routing_key: sesame
    url: https://example.org/url
    client: client
    client_url: https://example.org/clientURL
    description: description
    details:
      Key: value
    images:
    - src: https://example.org/src
      alt: alt
      href: https://example.org/href
    links:
    - href: https://example.org/href
      text: alt
    severity: severity
    class: class
    component: component
    group: group
    source: source
    timeout: 5s
  slack_configs:
  - send_resolved: true
    http_config:
      bearer_token: sesame
      follow_redirects: false
      enable_http2: false
      proxy_url: http://proxy.example.org
    api_url: https://example.org/secret
    channel: channel
    username: username
    color: color
    title: title
    title_link: titleLink
    pretext: pretext
    text: text
    fields:
    - title: title
      value: value
      short: true
    short_fields: true
    footer: footer
    fallback: fallback
    callback_id: callbackId
    icon_emoji: iconEmoji
    icon_url: https://example.org/iconURL
    image_url: https://example.org/imageURL
    thumb_url: https://example.org/thumbURL
    link_names: true
    mrkdwn_in:
    - mrkdwnIn
    actions:
    - type: type
      text: text
      url: https://example.org/url
      style: style
      name: name
      value: value
      confirm:
        text: text
        title: title
        ok_text: okText
        dismiss_text: dismissText
    timeout: 5s
    message_text: messageText
    update_message: false
  webhook_configs:
  - send_resolved: true
    url: https://example.org/secret
    http_config:
      basic_auth:
        username: robin
        password: sesame
      tls_config:
        server_name: a
        insecure_skip_verify: true
        min_version: TLS12
        max_version: TLS13
      proxy_url: http://proxy.example.org
      no_proxy: a
      proxy_connect_header:
        A:
        - sesame
    max_alerts: 7
    timeout: 5s
    payload: '{}'
  wechat_configs:
  - send_resolved: true
    api_secret: sesame
    api_url: https://example.org/apiURL
    corp_id: corpID
    agent_id: agentID
    to_user: toUser
    to_party: toParty
    to_tag: toTag
    message: message
    message_type: text
  email_configs:
  - send_resolved: true
    to: to
    from: from
    hello: hello
    smarthost: mail.example.org:25
    auth_username: authUsername
    auth_password: sesame
    auth_secret: sesame
    auth_identity: authIdentity
    headers:
      Key: value
    html: html
    text: text
    require_tls: true
    force_implicit_tls: true
    threading:
      enabled: true
      thread_by_date: daily
  pushover_configs:
  - send_resolved: true
    user_key: sesame
    token: sesame
    title: title
    message: message
    url: https://example.org/url
    url_title: urlTitle
    ttl: 1m
    device: device
    priority: priority
    retry: 1m
    expire: 1h
    html: true
    monospace: false
  victorops_configs:
  - send_resolved: true
    api_key: sesame
    api_url: https://example.org/apiUrl
    routing_key: routingKey
    message_type: text
    state_message: stateMessage
    entity_display_name: entityDisplayName
    monitoring_tool: monitoringTool
    custom_fields:
      Key: value
  sns_configs:
  - send_resolved: true
    api_url: https://example.org/apiURL
    sigv4:
      region: region
      access_key: sesame
      secret_key: sesame
      profile: profile
      role_arn: arn:aws:iam::1:role/a
      external_id: externalId
    topic_arn: topicARN
    phone_number: phoneNumber
    target_arn: targetARN
    subject: subject
    message: message
    attributes:
      a: b
    use_aws_http_client: true
  telegram_configs:
  - send_resolved: true
    api_url: https://example.org/apiURL
    bot_token: sesame
    chat_id: 7
    message_thread_id: 7
    message: message
    disable_notifications: true
    parse_mode: MarkdownV2
  discord_configs:
  - send_resolved: true
    http_config:
      oauth2:
        client_id: robin
        client_secret: sesame
        scopes:
        - a
        token_url: https://example.org/token
        endpoint_params:
          a: b
    webhook_url: https://example.org/secret
    title: title
    message: message
    content: content
    username: username
    avatar_url: https://example.org/avatarURL
  webex_configs:
  - send_resolved: true
    http_config:
      authorization:
        type: Bearer
        credentials: sesame
    api_url: https://example.org/apiURL
    message: message
    room_id: roomID
  msteams_configs:
  - send_resolved: true
    webhook_url: https://example.org/secret
    title: title
    summary: summary
    text: text
  msteamsv2_configs:
  - send_resolved: true
    webhook_url: https://example.org/secret
    title: title
    text: text
  rocketchat_configs:
  - send_resolved: true
    api_url: https://example.org/apiURL
    token_id: sesame
    token: sesame
    channel: channel
    color: color
    title: title
    title_link: titleLink
    text: text
    fields:
    - short: true
      title: title
      value: value
    short_fields: true
    emoji: emoji
    icon_url: https://example.org/iconURL
    image_url: https://example.org/imageURL
    thumb_url: https://example.org/thumbURL
    link_names: true
    actions:
    - text: text
      url: https://example.org/url
      is_webview: false
      msg: msg
      msg_in_chat_window: false
- name: shop/spellings/null
- name: shop/spellings/mail
  webhook_configs:
  - send_resolved: false
    url: https://example.org
    payload: '{"text": "{{ .Status }}"}'
  email_configs:
  - to: a@example.org
    from: b@example.org
    smarthost: mail.example.org:25
    auth_password: |
      https://example.org/secret
    headers:
      subject: a
    html: ""
    require_tls: false
  telegram_configs:
  - bot_token: |
      https://example.org/secret
    chat_id: -1001234567890
mute_time_intervals:
- name: shop/all/night
  time_intervals:
  - times:
    - start_time: "01:00"
      end_time: "05:00"
    weekdays: ['monday:friday']
    days_of_month: ['1:-1']
    months: ["1:3"]
    years: ['2030:2031']
templates: []
