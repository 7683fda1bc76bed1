# All kinds of receivers. No alert is sent to them.
base: |
  route: {receiver: base, routes: [{receiver: base, matchers: ['a="b, c"']}]}
  receivers: [{name: base}]
secret:
  metadata: {namespace: shop, name: keys}
  stringData: {token: sesame, user: robin, hook: "https://example.org/secret", url: "https://example.org/secret\n"}
objects:
  - metadata: {namespace: bank, name: without-route}
    spec:
      receivers: [{name: unused}]
      inhibitRules:
        - sourceMatch: [{name: severity, matchType: "=", value: critical}]
          targetMatch: [{name: severity, matchType: "!=", value: critical}]
          equal: [alertname]
  - metadata: {namespace: shop, name: all}
    spec:
      route:
        receiver: all
        groupBy: [job]
        groupWait: 1s
        groupInterval: 2m
        repeatInterval: 3h
        matchers: [{name: pod, matchType: "=~", value: 'web-\d+"'}]
        routes:
          - {receiver: all, continue: true, muteTimeIntervals: [night], matchers: [{name: team, matchType: "!="}]}
          - {activeTimeIntervals: [night]}
      muteTimeIntervals:
        - name: night
          timeIntervals:
            - times: [{startTime: "01:00", endTime: "05:00"}]
              weekdays: ["monday:friday"]
              daysOfMonth: [{start: 1, end: -1}]
              months: ["1:3"]
              years: ["2030:2031"]
      receivers:
        - name: all
          discordConfigs:
            - {apiURL: {key: url, name: keys}, avatarURL: 'https://example.org/avatarURL', content: content, httpConfig: {
                oauth2: {clientId: {secret: {key: user, name: keys}}, clientSecret: {key: token, name: keys},
                  endpointParams: {a: b}, scopes: [a], tokenUrl: 'https://example.org/token'}}, message: message,
              sendResolved: true, title: title, username: username}
          emailConfigs:
            - {authIdentity: authIdentity, authPassword: {key: token, name: keys}, authSecret: {key: token, name: keys},
              authUsername: authUsername, forceImplicitTLS: true, from: from, headers: [{key: Key, value: value}],
              hello: hello, html: html, requireTLS: true, sendResolved: true, smarthost: 'mail.example.org:25',
              text: text, threading: {threadByDate: Daily}, to: to}
          msteamsConfigs:
            - {sendResolved: true, summary: summary, text: text, title: title, webhookUrl: {key: hook, name: keys}}
          msteamsv2Configs:
            - {sendResolved: true, text: text, title: title, webhookURL: {key: hook, name: keys}}
          opsgenieConfigs:
            - {actions: actions, apiKey: {key: token, name: keys}, apiURL: 'https://example.org/apiURL', description: description,
              details: [{key: Key, value: value}], entity: entity, message: message, note: note, priority: priority,
              responders: [{id: id, name: name, type: team, username: username}], sendResolved: true, source: source,
              tags: tags, updateAlerts: true}
          pagerdutyConfigs:
            - {class: class, client: client, clientURL: 'https://example.org/clientURL', component: component,
              description: description, details: [{key: Key, value: value}], group: group, pagerDutyImageConfigs: [
                {alt: alt, href: 'https://example.org/href', src: 'https://example.org/src'}], pagerDutyLinkConfigs: [
                {alt: alt, href: 'https://example.org/href'}], routingKey: {key: token, name: keys}, sendResolved: true,
              serviceKey: {key: token, name: keys}, severity: severity, source: source, timeout: 5s, url: 'https://example.org/url'}
          pushoverConfigs:
            - {device: device, expire: 1h, html: true, message: message, monospace: false, priority: priority,
              retry: 1m, sendResolved: true, sound: sound, title: title, token: {key: token, name: keys}, ttl: 1m,
              url: 'https://example.org/url', urlTitle: urlTitle, userKey: {key: token, name: keys}}
          rocketchatConfigs:
            - {actions: [{msg: msg, text: text, url: 'https://example.org/url'}], apiURL: 'https://example.org/apiURL',
              channel: channel, color: color, emoji: emoji, fields: [{short: true, title: title, value: value}],
              iconURL: 'https://example.org/iconURL', imageURL: 'https://example.org/imageURL', linkNames: true,
              sendResolved: true, shortFields: true, text: text, thumbURL: 'https://example.org/thumbURL', title: title,
              titleLink: titleLink, token: {key: token, name: keys}, tokenID: {key: token, name: keys}}
          slackConfigs:
            - {actions: [{confirm: {dismissText: dismissText, okText: okText, text: text, title: title}, name: name,
                  style: style, text: text, type: type, url: 'https://example.org/url', value: value}], apiURL: {
                key: url, name: keys}, callbackId: callbackId, channel: channel, color: color, fallback: fallback,
              fields: [{short: true, title: title, value: value}], footer: footer, httpConfig: {bearerTokenSecret: {
                  key: token, name: keys}, enableHttp2: false, followRedirects: false, proxyURL: 'http://proxy.example.org'},
              iconEmoji: iconEmoji, iconURL: 'https://example.org/iconURL', imageURL: 'https://example.org/imageURL',
              linkNames: true, messageText: messageText, mrkdwnIn: [mrkdwnIn], pretext: pretext, sendResolved: true,
              shortFields: true, text: text, thumbURL: 'https://example.org/thumbURL', timeout: 5s, title: title,
              titleLink: titleLink, updateMessage: false, username: username}
          snsConfigs:
            - {apiURL: 'https://example.org/apiURL', attributes: {a: b}, message: message, phoneNumber: phoneNumber,
              sendResolved: true, sigv4: {accessKey: {key: token, name: keys}, externalId: externalId, profile: profile,
                region: region, roleArn: 'arn:aws:iam::1:role/a', secretKey: {key: token, name: keys}, useFIPSSTSEndpoint: true},
              subject: subject, targetARN: targetARN, topicARN: topicARN, useAWSHTTPClient: true}
          telegramConfigs:
            - {apiURL: 'https://example.org/apiURL', botToken: {key: token, name: keys}, chatID: 7, disableNotifications: true,
              message: message, messageThreadID: 7, parseMode: MarkdownV2, sendResolved: true}
          victoropsConfigs:
            - {apiKey: {key: token, name: keys}, apiUrl: 'https://example.org/apiUrl', customFields: [{key: Key,
                  value: value}], entityDisplayName: entityDisplayName, messageType: text, monitoringTool: monitoringTool,
              routingKey: routingKey, sendResolved: true, stateMessage: stateMessage}
          webexConfigs:
            - {apiURL: 'https://example.org/apiURL', httpConfig: {authorization: {credentials: {key: token, name: keys},
                  type: Bearer}}, message: message, roomID: roomID, sendResolved: true}
          webhookConfigs:
            - {httpConfig: {basicAuth: {password: {key: token, name: keys}, username: {key: user, name: keys}},
                noProxy: a, proxyConnectHeader: {A: [{key: token, name: keys}]}, proxyUrl: 'http://proxy.example.org',
                tlsConfig: {ca: {}, insecureSkipVerify: true, maxVersion: TLS13, minVersion: TLS12, serverName: a}},
              maxAlerts: 7, payload: '{}', sendResolved: true, timeout: 5s, url: 'https://example.org/url', urlSecret: {
                key: hook, name: keys}}
          wechatConfigs:
            - {agentID: agentID, apiSecret: {key: token, name: keys}, apiURL: 'https://example.org/apiURL', corpID: corpID,
              message: message, messageType: text, sendResolved: true, toParty: toParty, toTag: toTag, toUser: toUser}
  # Older and shorter spellings.
  - metadata: {namespace: shop, name: spellings}
    spec:
      route:
        receiver: mail
        continue: false
        groupBy: ["..."]
        matchers: [{name: a, value: "b|c", regex: true}, {name: d, value: "é\n"}, {name: namespace, value: bank}]
        routes: [{groupBy: [], matchers: [{name: a, value: b, matchType: "!~"}], routes: [{receiver: "null"}]}]
      inhibitRules:
        - {sourceMatch: [{name: a, value: "b.*", regex: true}], targetMatch: [{name: a, value: c}]}
      receivers:
        - name: "null"
        - name: mail
          emailConfigs:
            - {to: a@example.org, from: b@example.org, smarthost: "mail.example.org:25", html: "", requireTLS: false,
              headers: [{key: subject, value: a}], authPassword: {key: url, name: keys}}
          webhookConfigs: [{url: "https://example.org", sendResolved: false, payload: '{"text": "{{ .Status }}"}'}]
          telegramConfigs: [{botToken: {key: url, name: keys}, chatID: -1001234567890}]
