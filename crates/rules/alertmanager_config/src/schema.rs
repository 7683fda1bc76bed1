//! The fields of AlertmanagerConfig `v1alpha1`, as of prometheus-operator 0.93.

use Form::{
    Address, Days, File, List, Map, Matcher, Name, Object, Pairs, Plain, Prefixed, Secret, SecretOrConfigMap,
    SecretUrl, Threading,
};

/// Names of fields by their form. Alertmanager has them in snake case, or with the name after `>`. Of two fields with the same name
/// there, the later one wins.
pub(crate) struct Fields(pub(crate) &'static [(Form, &'static str)]);

/// How a value is translated.
pub(crate) enum Form {
    /// A text, number or boolean.
    Plain,
    /// The name of a receiver or time interval, which gets the object's namespace and name as its prefix.
    Name,
    /// A path in Alertmanager's container.
    File,
    Secret,
    /// A Secret without the white space around it.
    SecretUrl,
    SecretOrConfigMap,
    Matcher,
    /// A list of `key` and `value`, which becomes a map.
    Pairs,
    /// `start` and `end`.
    Days,
    /// `host` and `port`.
    Address,
    Threading,
    List(&'static Form),
    Map(&'static Form),
    Object(&'static Fields),
    /// An object whose fields move to its parent, with its name as their prefix.
    Prefixed(&'static Fields),
}

pub(crate) static SPEC: Fields = Fields(&[
    (Object(&ROUTE), "route"),
    (List(&Object(&RECEIVER)), "receivers"),
    (List(&Object(&INHIBIT_RULE)), "inhibitRules"),
    (List(&Object(&NAMED_INTERVALS)), "muteTimeIntervals"),
]);

static ROUTE: Fields = Fields(&[
    (Plain, "continue groupInterval groupWait repeatInterval"),
    (Name, "receiver"),
    (List(&Plain), "groupBy"),
    (List(&Name), "activeTimeIntervals muteTimeIntervals"),
    (List(&Matcher), "matchers"),
    (List(&Object(&ROUTE)), "routes"),
]);

static INHIBIT_RULE: Fields =
    Fields(&[(List(&Plain), "equal"), (List(&Matcher), "sourceMatch>source_matchers targetMatch>target_matchers")]);

static NAMED_INTERVALS: Fields = Fields(&[(Name, "name"), (List(&Object(&INTERVAL)), "timeIntervals")]);

static INTERVAL: Fields = Fields(&[
    (List(&Plain), "months weekdays years"),
    (List(&Days), "daysOfMonth"),
    (List(&Object(&Fields(&[(Plain, "startTime endTime")]))), "times"),
]);

static RECEIVER: Fields = Fields(&[
    (Name, "name"),
    (List(&Object(&DISCORD)), "discordConfigs"),
    (List(&Object(&EMAIL)), "emailConfigs"),
    (List(&Object(&MSTEAMS)), "msteamsConfigs"),
    (List(&Object(&MSTEAMSV2)), "msteamsv2Configs"),
    (List(&Object(&OPSGENIE)), "opsgenieConfigs"),
    (List(&Object(&PAGERDUTY)), "pagerdutyConfigs"),
    (List(&Object(&PUSHOVER)), "pushoverConfigs"),
    (List(&Object(&ROCKETCHAT)), "rocketchatConfigs"),
    (List(&Object(&SLACK)), "slackConfigs"),
    (List(&Object(&SNS)), "snsConfigs"),
    (List(&Object(&TELEGRAM)), "telegramConfigs"),
    (List(&Object(&VICTOROPS)), "victoropsConfigs"),
    (List(&Object(&WEBEX)), "webexConfigs"),
    (List(&Object(&WEBHOOK)), "webhookConfigs"),
    (List(&Object(&WECHAT)), "wechatConfigs"),
]);

static DISCORD: Fields = Fields(&[
    (Plain, "sendResolved avatarURL content message title username"),
    (SecretUrl, "apiURL>webhook_url"),
    (Object(&HTTP), "httpConfig"),
]);

static EMAIL: Fields = Fields(&[
    (Plain, "authIdentity authUsername forceImplicitTLS from hello html requireTLS sendResolved smarthost text to"),
    (Secret, "authPassword authSecret"),
    (Pairs, "headers"),
    (Threading, "threading"),
    (Object(&TLS), "tlsConfig"),
]);

static MSTEAMS: Fields =
    Fields(&[(Plain, "sendResolved summary text title"), (SecretUrl, "webhookUrl"), (Object(&HTTP), "httpConfig")]);

static MSTEAMSV2: Fields =
    Fields(&[(Plain, "sendResolved text title"), (SecretUrl, "webhookURL"), (Object(&HTTP), "httpConfig")]);

static OPSGENIE: Fields = Fields(&[
    (Plain, "sendResolved actions apiURL description entity message note priority source tags updateAlerts"),
    (Secret, "apiKey"),
    (Pairs, "details"),
    (List(&Object(&Fields(&[(Plain, "id name type username")]))), "responders"),
    (Object(&HTTP), "httpConfig"),
]);

static PAGERDUTY: Fields = Fields(&[
    (Plain, "sendResolved class client clientURL component description group severity source timeout url"),
    (Secret, "routingKey serviceKey"),
    (Pairs, "details"),
    (List(&Object(&Fields(&[(Plain, "alt href src")]))), "pagerDutyImageConfigs>images"),
    (List(&Object(&Fields(&[(Plain, "alt>text href")]))), "pagerDutyLinkConfigs>links"),
    (Object(&HTTP), "httpConfig"),
]);

static PUSHOVER: Fields = Fields(&[
    (Plain, "sendResolved device expire html message monospace priority retry sound title ttl url urlTitle"),
    (Secret, "token userKey"),
    (File, "tokenFile userKeyFile"),
    (Object(&HTTP), "httpConfig"),
]);

static ROCKETCHAT: Fields = Fields(&[
    (
        Plain,
        "sendResolved apiURL channel color emoji iconURL imageURL linkNames shortFields text thumbURL title \
         titleLink",
    ),
    (Secret, "token tokenID"),
    (List(&Object(&Fields(&[(Plain, "msg text url")]))), "actions"),
    (List(&Object(&Fields(&[(Plain, "short title value")]))), "fields"),
    (Object(&HTTP), "httpConfig"),
]);

static SLACK: Fields = Fields(&[
    (
        Plain,
        "sendResolved callbackId channel color fallback footer iconEmoji iconURL imageURL linkNames messageText \
         pretext shortFields text thumbURL timeout title titleLink updateMessage username",
    ),
    (SecretUrl, "apiURL"),
    (List(&Plain), "mrkdwnIn"),
    (List(&Object(&SLACK_ACTION)), "actions"),
    (List(&Object(&Fields(&[(Plain, "short title value")]))), "fields"),
    (Object(&HTTP), "httpConfig"),
]);

static SNS: Fields = Fields(&[
    (Plain, "sendResolved apiURL message phoneNumber subject targetARN topicARN useAWSHTTPClient>use_aws_http_client"),
    (Map(&Plain), "attributes"),
    (Object(&SIGV4), "sigv4"),
    (Object(&HTTP), "httpConfig"),
]);

static TELEGRAM: Fields = Fields(&[
    (Plain, "sendResolved apiURL chatID disableNotifications message messageThreadID parseMode"),
    (Secret, "botToken"),
    (File, "botTokenFile"),
    (Object(&HTTP), "httpConfig"),
]);

static VICTOROPS: Fields = Fields(&[
    (Plain, "sendResolved apiUrl entityDisplayName messageType monitoringTool routingKey stateMessage"),
    (Secret, "apiKey"),
    (Pairs, "customFields"),
    (Object(&HTTP), "httpConfig"),
]);

static WEBEX: Fields = Fields(&[(Plain, "sendResolved apiURL message roomID"), (Object(&HTTP), "httpConfig")]);

static WEBHOOK: Fields = Fields(&[
    (Plain, "sendResolved maxAlerts payload timeout url"),
    (SecretUrl, "urlSecret>url"),
    (Object(&HTTP), "httpConfig"),
]);

static WECHAT: Fields = Fields(&[
    (Plain, "sendResolved agentID apiURL corpID message messageType toParty toTag toUser"),
    (Secret, "apiSecret"),
    (Object(&HTTP), "httpConfig"),
]);

static SLACK_ACTION: Fields = Fields(&[
    (Plain, "name style text type url value"),
    (Object(&Fields(&[(Plain, "dismissText okText text title")])), "confirm"),
]);

static SIGV4: Fields = Fields(&[
    (Plain, "externalId profile region roleArn useFIPSSTSEndpoint>use_fips_sts_endpoint"),
    (Secret, "accessKey secretKey"),
]);

static HTTP: Fields = Fields(&[
    (Plain, "noProxy proxyFromEnvironment proxyUrl"),
    (Map(&List(&Secret)), "proxyConnectHeader"),
    (Object(&TLS), "tlsConfig"),
    (Plain, "enableHttp2 followRedirects proxyURL"),
    (Secret, "bearerTokenSecret>bearer_token"),
    (Object(&Fields(&[(Plain, "type"), (Secret, "credentials")])), "authorization"),
    (Object(&Fields(&[(Secret, "username password")])), "basicAuth"),
    (Object(&OAUTH2), "oauth2"),
]);

static OAUTH2: Fields = Fields(&[
    (Plain, "noProxy proxyFromEnvironment proxyUrl"),
    (Map(&List(&Secret)), "proxyConnectHeader"),
    (Object(&TLS), "tlsConfig"),
    (Plain, "tokenUrl"),
    (SecretOrConfigMap, "clientId"),
    (Secret, "clientSecret"),
    (List(&Plain), "scopes"),
    (Map(&Plain), "endpointParams"),
]);

static TLS: Fields = Fields(&[
    (Plain, "insecureSkipVerify maxVersion minVersion serverName"),
    (SecretOrConfigMap, "ca cert"),
    (Secret, "keySecret>key"),
]);

/// `alertmanagerConfiguration.global`.
pub(crate) static GLOBAL: Fields = Fields(&[
    (Plain, "pagerdutyUrl resolveTimeout"),
    (Secret, "opsGenieApiKey>opsgenie_api_key"),
    (SecretUrl, "opsGenieApiUrl>opsgenie_api_url slackApiUrl"),
    (Object(&HTTP), "httpConfig"),
    (Prefixed(&SMTP), "smtp"),
    (Prefixed(&Fields(&[(Plain, "apiURL")])), "jira telegram webex"),
    (Prefixed(&Fields(&[(SecretUrl, "webhookURL")])), "mattermost"),
    (Prefixed(&Fields(&[(Plain, "apiURL"), (Secret, "token tokenID")])), "rocketChat>rocketchat"),
    (Prefixed(&Fields(&[(Plain, "apiURL"), (Secret, "apiKey")])), "victorops"),
    (Prefixed(&Fields(&[(Plain, "apiCorpID apiURL"), (Secret, "apiSecret")])), "wechat"),
]);

static SMTP: Fields = Fields(&[
    (Plain, "authIdentity authUsername forceImplicitTLS from hello requireTLS"),
    (Secret, "authPassword authSecret"),
    (Address, "smartHost>smarthost"),
    (Object(&TLS), "tlsConfig"),
]);
