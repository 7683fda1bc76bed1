//! Random objects, made from the schemas of their kinds.
//!
//! A schema says which fields an object has, and of which type they are. What makes an object valid beyond that, and which
//! values are interesting, is here.

use std::fs;
use std::path::PathBuf;

use monitors::{Flavour, Options};
use rcgen::{CertificateParams, KeyPair};
use serde_json::{Map, Value, json};
use yaml::Output;

use crate::cluster::json as to_json;

/// A generator of clusters.
pub(crate) struct Random {
    /// Kinds with their groups' versions and schemas.
    kinds: Vec<(String, Value)>,
    dice: fastrand::Rng,
    certificate: (String, String),
}

const NAMESPACES: [&str; 3] = ["default", "default-2", "other"];
const KINDS: [&str; 4] = ["ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig"];
const VERSIONS: [&str; 10] =
    ["", "v3.13.1", "v3.0.0-rc.1", "v3.4.0", "v3.7.0", "v2.55.1", "v2.48.0", "v2.44.0", "v2.39.0", "v2.20.0"];

impl Random {
    pub(crate) fn new(schemas: &[PathBuf]) -> Self {
        let mut kinds = Vec::new();
        for path in schemas {
            let root = yaml::parse(&fs::read_to_string(path).unwrap()).unwrap().unwrap();
            let definition = to_json(&Output::from_node(&root));
            let kind = definition["spec"]["names"]["kind"].as_str().unwrap();
            if KINDS.contains(&kind) {
                let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
                kinds.push((kind.to_owned(), schema.clone()));
            }
        }
        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::default().self_signed(&key).unwrap().pem();
        Self { kinds, dice: fastrand::Rng::new(), certificate: (certificate, key.serialize_pem()) }
    }

    /// A Prometheus resource with objects, and how to translate them.
    pub(crate) fn cluster(&mut self, seed: u64) -> (Options, Vec<Value>) {
        self.dice = fastrand::Rng::with_seed(seed);
        let options = Options {
            flavour: Flavour::Operator,
            endpoint_slices: self.one_in(2),
            zones_of_pods: self.one_in(2),
            topology_sharding: self.one_in(3),
            shard_retention: self.one_in(4),
            ..Options::default()
        };
        let mut objects = vec![self.prometheus()];
        for namespace in NAMESPACES {
            let labels = json!({"kubernetes.io/metadata.name": namespace, "team": self.pick(&["a", "b"])});
            objects.push(json!({"kind": "Namespace", "metadata": {"name": namespace, "labels": labels}}));
            objects.extend(self.references(namespace));
        }
        for (kind, schema) in self.kinds.clone() {
            for number in 0..self.dice.usize(1..4) {
                let spec = self.value("spec", &schema);
                let labels = json!({"team": self.pick(&["a", "b"])});
                let metadata =
                    json!({"namespace": self.pick(&NAMESPACES), "name": format!("x{number}"), "labels": labels});
                objects.push(json!({"kind": kind, "metadata": metadata, "spec": spec}));
            }
        }
        (options, objects)
    }

    fn one_in(&mut self, number: usize) -> bool {
        self.dice.usize(0..number) == 0
    }

    fn pick<'a>(&mut self, values: &[&'a str]) -> &'a str {
        values[self.dice.usize(0..values.len())]
    }

    /// What objects of a namespace can refer to.
    fn references(&self, namespace: &str) -> [Value; 2] {
        let metadata = json!({"namespace": namespace, "name": "known"});
        let (certificate, key) = &self.certificate;
        let encoded = |text: &str| {
            use base64::Engine;
            base64::engine::general_purpose::STANDARD.encode(text)
        };
        let additional = "[{job_name: a, static_configs: [{targets: [b]}]}, {job_name: b, relabel_configs: \
             [{source_labels: [__address__], modulus: 2, target_label: __tmp_hash, action: hashmod}]}]";
        let data = json!({
            "text": encoded(&format!("text of {namespace}")), "ca": encoded(certificate), "cert": encoded(certificate),
            "key": encoded(key), "additional": encoded(additional),
        });
        let texts = json!({"text": "a text", "ca": certificate, "cert": certificate});
        [
            json!({"kind": "Secret", "metadata": metadata, "data": data}),
            json!({"kind": "ConfigMap", "metadata": metadata, "data": texts}),
        ]
    }

    fn prometheus(&mut self) -> Value {
        let mut spec = Map::new();
        for kind in ["serviceMonitor", "podMonitor", "probe", "scrapeConfig"] {
            if !self.one_in(8) {
                spec.insert(format!("{kind}Selector"), if self.one_in(3) { self.label_selector() } else { json!({}) });
            }
            if !self.one_in(4) {
                let selector = if self.one_in(3) { self.label_selector() } else { json!({}) };
                spec.insert(format!("{kind}NamespaceSelector"), selector);
            }
        }
        // At least one kind is selected.
        spec.entry("serviceMonitorSelector").or_insert_with(|| json!({}));
        spec.insert("scrapeInterval".to_owned(), json!("30s"));
        spec.insert("evaluationInterval".to_owned(), json!("1m"));
        let classes = self.scrape_classes();
        let known = json!({"name": "known", "key": "additional"});
        let optional = [
            ("version", json!(self.pick(&VERSIONS))),
            ("version", json!("")),
            ("shards", json!(self.dice.i32(0..5))),
            ("scrapeTimeout", json!(self.pick(&["10s", "30s"]))),
            ("externalLabels", json!({"cluster": "x", "prometheus": "y", "a b": "z"})),
            ("prometheusExternalLabelName", json!(self.pick(&["", "p"]))),
            ("replicaExternalLabelName", json!(self.pick(&["", "r"]))),
            ("scrapeProtocols", json!(["PrometheusText1.0.0", "OpenMetricsText1.0.0"])),
            ("enforcedNamespaceLabel", json!("tenant")),
            ("excludedFromEnforcement", self.references_to_exclude()),
            ("overrideHonorLabels", json!(true)),
            ("overrideHonorTimestamps", json!(true)),
            ("ignoreNamespaceSelectors", json!(true)),
            ("arbitraryFSAccessThroughSMs", json!({"deny": true})),
            ("podTargetLabels", json!(["app.kubernetes.io/name", "team"])),
            ("serviceDiscoveryRole", json!(self.pick(&["Endpoints", "EndpointSlice"]))),
            ("apiserverConfig", self.api_server()),
            ("additionalScrapeConfigs", known),
            ("additionalScrapeConfigs", json!({"name": "unknown", "key": "k", "optional": true})),
            ("nameValidationScheme", json!(self.pick(&["UTF8", "Legacy"]))),
            ("nameEscapingScheme", json!(self.pick(&["AllowUTF8", "Underscores", "Dots", "Values"]))),
            ("convertClassicHistogramsToNHCB", json!(true)),
            ("scrapeClassicHistograms", json!(false)),
            ("scrapeNativeHistograms", json!(true)),
            ("queryLogFile", json!(self.pick(&["queries.log", "/tmp/queries.log"]))),
            ("scrapeFailureLogFile", json!("failures.log")),
            ("ruleQueryOffset", json!("1m")),
            ("bodySizeLimit", json!("20MB")),
            ("enforcedBodySizeLimit", json!(self.pick(&["1GB", "10MB"]))),
            ("shardingStrategy", self.sharding_strategy()),
        ];
        for (name, value) in optional {
            if self.one_in(6) {
                spec.insert(name.to_owned(), value);
            }
        }
        if !self.one_in(4) {
            spec.insert("scrapeClasses".to_owned(), classes);
        }
        for limit in ["sampleLimit", "targetLimit", "labelLimit", "labelNameLengthLimit", "labelValueLengthLimit"] {
            let enforced = format!("enforced{}{}", limit[..1].to_uppercase(), &limit[1..]);
            for name in [limit.to_owned(), enforced] {
                if self.one_in(4) {
                    spec.insert(name, json!(self.dice.i64(0..4)));
                }
            }
        }
        for name in ["keepDroppedTargets", "enforcedKeepDroppedTargets"] {
            if self.one_in(4) {
                spec.insert(name.to_owned(), json!(self.dice.i64(0..4)));
            }
        }
        let kind = if self.one_in(6) { "PrometheusAgent" } else { "Prometheus" };
        if kind == "PrometheusAgent" && self.one_in(2) {
            spec.insert("mode".to_owned(), json!("DaemonSet"));
        }
        json!({"kind": kind, "metadata": {"namespace": "default", "name": "test"}, "spec": spec})
    }

    fn references_to_exclude(&mut self) -> Value {
        let resource = self.pick(&["servicemonitors", "podmonitors", "probes", "scrapeconfigs"]);
        let mut reference = json!({"resource": resource, "namespace": self.pick(&NAMESPACES)});
        if self.one_in(2) {
            reference["group"] = json!("monitoring.coreos.com");
        }
        if self.one_in(2) {
            reference["name"] = json!("x0");
        }
        json!([reference])
    }

    fn sharding_strategy(&mut self) -> Value {
        let mut topology =
            json!({"values": (0..self.dice.usize(0..4)).map(|zone| zone.to_string()).collect::<Vec<_>>()});
        if self.one_in(2) {
            topology["externalLabelName"] = json!(self.pick(&["", "z"]));
        }
        json!({"mode": self.pick(&["Topology", "Topology", "Address"]), "topology": topology})
    }

    fn api_server(&mut self) -> Value {
        let mut server = self.proxy();
        server.insert("host".to_owned(), json!("https://api:6443"));
        let key = json!({"name": "known", "key": "text"});
        match self.dice.usize(0..5) {
            0 => server.insert("basicAuth".to_owned(), json!({"username": key, "password": key})),
            1 => server.insert("bearerToken".to_owned(), json!("token")),
            2 => server.insert("bearerTokenFile".to_owned(), json!("/token")),
            3 => server.insert("authorization".to_owned(), json!({"credentialsFile": "/token"})),
            _ => server.insert("authorization".to_owned(), json!({"type": "X", "credentials": key})),
        };
        if self.one_in(2) {
            server.insert("tlsConfig".to_owned(), self.tls(true));
        }
        Value::Object(server)
    }

    fn scrape_classes(&mut self) -> Value {
        let mut default = Some(self.dice.usize(0..3));
        let mut classes = Vec::new();
        for name in ["one", "two"] {
            let mut class = json!({"name": name});
            if default == Some(classes.len()) || self.one_in(30) {
                class["default"] = json!(true);
                default = None;
            }
            let files = json!({"caFile": "/ca", "certFile": "/cert", "keyFile": "/key"});
            for (field, value) in [
                ("fallbackScrapeProtocol", json!("PrometheusText0.0.4")),
                ("tlsConfig", files),
                ("tlsConfig", self.tls(true)),
                ("authorization", json!({"type": "Y", "credentialsFile": "/class"})),
                ("authorization", json!({"credentials": {"name": "known", "key": "text"}})),
                ("relabelings", self.relabelings()),
                ("metricRelabelings", self.relabelings()),
                ("attachMetadata", json!({"node": true})),
                ("attachMetadata", json!({})),
            ] {
                if self.one_in(4) {
                    class[field] = value;
                }
            }
            classes.push(class);
        }
        json!(classes)
    }

    /// A value for a field of a schema.
    fn value(&mut self, name: &str, schema: &Value) -> Value {
        let properties = &schema["properties"];
        match name {
            "relabelings" | "metricRelabelings" | "relabelingConfigs" => return self.relabelings(),
            "tlsConfig" => return self.tls(!properties["caFile"].is_null()),
            "selector" => return self.label_selector(),
            "selectors" => return self.role_selectors(),
            "scrapeClass" => return json!(self.pick(&["one", "two"])),
            _ => {}
        }
        if !properties["key"].is_null() && !properties["optional"].is_null() {
            let key = if self.one_in(60) { "unknown" } else { "text" };
            return json!({"name": "known", "key": key});
        }
        if !properties["secret"].is_null() && !properties["configMap"].is_null() {
            let source = self.pick(&["secret", "configMap"]);
            return json!({source: {"name": "known", "key": "text"}});
        }
        if let Some(values) = schema["enum"].as_array() {
            return values[self.dice.usize(0..values.len())].clone();
        }
        if schema["x-kubernetes-int-or-string"] == true {
            let quantities = [json!("1.1"), json!("1100m"), json!(2), json!("0.3")];
            let ports = [json!("web"), json!(8080), json!(0)];
            let is_port = name == "targetPort";
            return if is_port {
                ports[self.dice.usize(0..3)].clone()
            } else {
                quantities[self.dice.usize(0..4)].clone()
            };
        }
        match schema["type"].as_str().unwrap_or_default() {
            "object" if properties.is_null() => self.map(name, &schema["additionalProperties"]),
            "object" => self.object(name, schema),
            "array" => {
                let least = schema["minItems"].as_u64().unwrap_or_default() as usize;
                let count = self.dice.usize(least..least.max(1) + 2);
                let mut items: Vec<_> =
                    (0..count).map(|_| self.value(name.trim_end_matches('s'), &schema["items"])).collect();
                if schema["x-kubernetes-list-type"] == "set" {
                    items.dedup();
                }
                json!(items)
            }
            "boolean" => json!(self.one_in(2)),
            "integer" => json!(self.dice.i64(0..5)),
            _ => json!(self.text(name, schema)),
        }
    }

    fn text(&mut self, name: &str, schema: &Value) -> &'static str {
        let pattern = schema["pattern"].as_str().unwrap_or_default();
        let description = schema["description"].as_str().unwrap_or_default();
        match name {
            "interval" | "scrapeInterval" => self.pick(&["30s", "1m", "15s"]),
            "scrapeTimeout" => self.pick(&["5s", "10s", "15s", "30s"]),
            _ if pattern.contains("ms") => self.pick(&["1m", "30s", "1h"]),
            _ if pattern.contains("(K|M|G|T|E|P)") => self.pick(&["10MB", "1GB", "1GiB", "512KB"]),
            "url" if description.contains("prober") => {
                if self.one_in(20) {
                    "http://x"
                } else {
                    self.pick(&["blackbox:9115", "blackbox"])
                }
            }
            "url" | "host" | "server" | "tokenUrl" | "identityEndpoint" | "apiServer" | "apiURL" => {
                self.pick(&["http://a:80/b", "https://c"])
            }
            "targetLabel" | "podTargetLabel" | "jobLabel" => self.pick(&["app.kubernetes.io/name", "team", "a-b"]),
            "type" => self.pick(&["Bearer", "Token", " X "]),
            _ => self.pick(&["a", "b:80", "c d", "1", "true"]),
        }
    }

    fn map(&mut self, name: &str, values: &Value) -> Value {
        let names = if name == "labels" { ["a", "namespace", "b_c"] } else { ["a", "module", "b-c"] };
        let mut map = Map::new();
        for _ in 0..self.dice.usize(0..3) {
            map.insert(self.pick(&names).to_owned(), self.value("", values));
        }
        Value::Object(map)
    }

    /// An object with its required fields, and some others.
    fn object(&mut self, name: &str, schema: &Value) -> Value {
        let mut object = Map::new();
        let required = schema["required"].as_array().cloned().unwrap_or_default();
        let properties = schema["properties"].as_object().unwrap();
        // Each of these excludes the others.
        let access = ["basicAuth", "authorization", "oauth2", "bearerTokenSecret"];
        let allowed = self.pick(&access);
        let ignores_rules = self.one_in(30);
        for (field, property) in properties {
            let is_required = required.iter().any(|name| name == field) || NEEDED.contains(&(name, field));
            let is_excluded = access.contains(&field.as_str()) && field != allowed && !ignores_rules;
            let is_rare = field.ends_with("SDConfigs") || (name == "spec" && field == "scrapeClass");
            let is_chosen = self.one_in(if is_rare { 8 } else { 3 });
            if is_required || (is_chosen && !is_excluded && !PROXY.contains(&field.as_str())) {
                object.insert(field.clone(), self.value(field, property));
            }
        }
        if name == "targets" && object.is_empty() {
            object.insert("staticConfig".to_owned(), json!({"static": ["a", "b:80"]}));
        }
        if properties.contains_key("proxyUrl") && self.one_in(3) {
            object.extend(self.proxy());
        }
        Value::Object(object)
    }

    fn proxy(&mut self) -> Map<String, Value> {
        let url = json!("http://proxy:3128");
        let key = json!({"name": "known", "key": "text"});
        let settings = match self.dice.usize(0..20) {
            0..5 => json!({"proxyUrl": url}),
            5..10 => json!({"proxyUrl": url, "noProxy": "a,b"}),
            10..14 => json!({"proxyFromEnvironment": true}),
            14..18 => json!({"proxyUrl": url, "proxyConnectHeader": {"X-A": [key, key]}}),
            18 => json!({"proxyFromEnvironment": false}),
            _ => json!({"noProxy": "a"}),
        };
        settings.as_object().unwrap().clone()
    }

    fn tls(&mut self, may_have_files: bool) -> Value {
        let mut tls = Map::new();
        let source = self.pick(&["secret", "configMap"]);
        let reference = |key: &str| json!({source: {"name": "known", "key": key}});
        let has_pair = self.one_in(3);
        for (field, value, is_chosen) in [
            ("ca", reference("ca"), self.one_in(3)),
            ("cert", reference("cert"), has_pair),
            ("keySecret", json!({"name": "known", "key": "key"}), has_pair || self.one_in(60)),
            ("serverName", json!(self.pick(&["a", ""])), self.one_in(4)),
            ("insecureSkipVerify", json!(self.one_in(2)), self.one_in(4)),
            ("minVersion", json!(self.pick(&["TLS10", "TLS12"])), self.one_in(5)),
            ("maxVersion", json!(self.pick(&["TLS12", "TLS13", "TLS13"])), self.one_in(5)),
            ("caFile", json!("/own/ca"), may_have_files && self.one_in(6)),
            ("certFile", json!("/own/cert"), may_have_files && self.one_in(12)),
            ("keyFile", json!("/own/key"), may_have_files && self.one_in(12)),
        ] {
            if is_chosen {
                tls.insert(field.to_owned(), value);
            }
        }
        Value::Object(tls)
    }

    fn label_selector(&mut self) -> Value {
        let mut selector = Map::new();
        if self.one_in(2) {
            selector.insert("matchLabels".to_owned(), json!({"team": self.pick(&["a", "b"])}));
        }
        if self.one_in(3) {
            let expressions = [
                json!({"key": "team", "operator": "In", "values": ["b", "a"]}),
                json!({"key": "team", "operator": "NotIn", "values": ["c"]}),
                json!({"key": "team", "operator": "Exists"}),
                json!({"key": "app.kubernetes.io/name", "operator": "DoesNotExist"}),
            ];
            let count = self.dice.usize(1..4);
            selector.insert("matchExpressions".to_owned(), json!(self.dice.choose_multiple(expressions, count)));
        }
        Value::Object(selector)
    }

    fn role_selectors(&mut self) -> Value {
        let role = self.pick(&["Pod", "Service", "Endpoints", "EndpointSlice", "Node", "Ingress"]);
        let label = self.pick(&["a=b", "a in (b,c),!d", "a in (b, c", "a"]);
        json!([{"role": role, "label": label, "field": self.pick(&["a=b", "a!=b,c==d", "a=b", "x"])}])
    }

    fn relabelings(&mut self) -> Value {
        let rules = [
            json!({"sourceLabels": ["a", "b"], "separator": "-", "targetLabel": "c"}),
            json!({"sourceLabels": ["a"], "regex": "x(.*)", "replacement": "$1", "targetLabel": "d", "action": "replace"}),
            json!({"sourceLabels": ["a"], "regex": "x|y", "action": "Keep"}),
            json!({"sourceLabels": ["__address__"], "modulus": 3, "targetLabel": "__tmp_hash", "action": "hashmod"}),
            json!({"regex": "a_(.+)", "action": "labelmap"}),
            json!({"regex": "a", "action": "LabelDrop"}),
            json!({"sourceLabels": ["a"], "targetLabel": "b", "action": "lowercase"}),
            json!({"sourceLabels": ["a"], "targetLabel": "b", "action": "keepequal", "regex": "(.*)", "separator": ";"}),
            json!({"targetLabel": "b", "replacement": ""}),
            json!({"targetLabel": "__tmp_disable_sharding", "replacement": "true"}),
        ];
        let unusual = [
            json!({"sourceLabels": ["a"], "targetLabel": "${1}_x"}),
            json!({"sourceLabels": ["a"], "targetLabel": "a-b"}),
            json!({"regex": "(", "action": "labelkeep"}),
            json!({"sourceLabels": ["a"], "action": "labelkeep"}),
            json!({"action": "replace"}),
            json!({"targetLabel": "a", "action": "hashmod"}),
            json!({"regex": "a", "replacement": "b c", "action": "labelmap"}),
            json!({"targetLabel": "a", "replacement": "x", "action": "uppercase"}),
            json!({"targetLabel": "a", "modulus": 2, "action": "dropequal"}),
        ];
        let count = self.dice.usize(0..3);
        let mut chosen = self.dice.choose_multiple(rules, count);
        if self.one_in(40) {
            chosen.extend(self.dice.choose_multiple(unusual, 1));
        }
        json!(chosen)
    }
}

/// Fields without which an object is invalid, although its schema does not require them; each with the field of its object.
const NEEDED: [(&str, &str); 9] = [
    ("spec", "targets"),
    ("spec", "prober"),
    ("prober", "url"),
    ("basicAuth", "username"),
    ("basicAuth", "password"),
    ("authorization", "credentials"),
    ("azureSDConfig", "tenantID"),
    ("azureSDConfig", "clientID"),
    ("azureSDConfig", "clientSecret"),
];

/// The settings of a proxy, which depend on each other.
const PROXY: [&str; 4] = ["proxyUrl", "noProxy", "proxyFromEnvironment", "proxyConnectHeader"];
