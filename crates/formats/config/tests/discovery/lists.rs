//! Mechanisms that ask an API for lists: EC2, Nomad and PuppetDB.

use serde_json::{Value, json};

use crate::answers::Answers;
use crate::prometheus::Prometheus;
use crate::{compare, complete, configuration, start};

const FULL_INSTANCE: &str = "
<item>
  <instanceId>i-1</instanceId><imageId>ami-1</imageId><instanceState><code>16</code><name>running</name></instanceState>
  <privateDnsName>a.internal</privateDnsName><dnsName>a.example.org</dnsName><reason/><instanceType>m7g.large</instanceType>
  <placement><availabilityZone>north-1a</availabilityZone><groupName/></placement><platform>windows</platform>
  <subnetId>subnet-b</subnetId><vpcId>vpc-1</vpcId><architecture>arm64</architecture>
  <privateIpAddress>192.0.2.1</privateIpAddress><ipAddress>198.51.100.1</ipAddress><instanceLifecycle>spot</instanceLifecycle>
  <tagSet><item><key>team/name</key><value> R&amp;D é</value></item><item><key>empty</key><value/></item></tagSet>
  <networkInterfaceSet>
    <item><subnetId>subnet-b</subnetId><ipv6AddressesSet/></item>
    <item><subnetId>subnet-a</subnetId></item>
    <item><subnetId>subnet-b</subnetId></item>
  </networkInterfaceSet>
</item>";

const SPARSE_INSTANCES: &str = "
<item><instanceId>i-terminated</instanceId><privateDnsName/><networkInterfaceSet/></item>
<item><instanceId>i-2</instanceId><privateIpAddress>192.0.2.2</privateIpAddress><vpcId>vpc-1</vpcId><dnsName>b</dnsName></item>
<item>
  <instanceId>i-ipv6</instanceId><vpcId>vpc-1</vpcId><placement><availabilityZone>unknown</availabilityZone></placement>
  <networkInterfaceSet><item>
    <subnetId>subnet-a</subnetId><attachment><deviceIndex>2</deviceIndex></attachment>
    <ipv6AddressesSet>
      <item><ipv6Address>2001:db8::1</ipv6Address><isPrimaryIpv6>false</isPrimaryIpv6></item>
      <item><ipv6Address>2001:db8::2</ipv6Address><isPrimaryIpv6>true</isPrimaryIpv6></item>
    </ipv6AddressesSet>
  </item></networkInterfaceSet>
</item>";

fn ec2_answers() -> Vec<(&'static str, Value)> {
    let page = |instances: &str, rest: &str| {
        json!(format!(
            "<?xml version='1.0'?><DescribeInstancesResponse xmlns='http://ec2.amazonaws.com/doc/2016-11-15/'><reservationSet>\
             <item><ownerId>7</ownerId><instancesSet>{instances}</instancesSet></item></reservationSet>{rest}\
             </DescribeInstancesResponse>"
        ))
    };
    let zones = "<DescribeAvailabilityZonesResponse><availabilityZoneInfo><item><zoneName>north-1a</zoneName>\
                 <zoneId>n1-az3</zoneId></item></availabilityZoneInfo></DescribeAvailabilityZonesResponse>";
    let filtered =
        "Action=DescribeInstances&Filter.1.Name=tag%3Aa&Filter.1.Value.1=b&Filter.1.Value.2=c%26&Version=2016-11-15";
    vec![
        ("Action=DescribeAvailabilityZones&Version=2016-11-15", json!(zones)),
        ("Action=DescribeInstances&Version=2016-11-15", page(FULL_INSTANCE, "<nextToken>a+b=</nextToken>")),
        ("Action=DescribeInstances&NextToken=a%2Bb%3D&Version=2016-11-15", page(SPARSE_INSTANCES, "")),
        (filtered, page(FULL_INSTANCE, "")),
    ]
}

fn json_answers() -> Vec<(&'static str, Value)> {
    let instance = |address: &str, tags: Value| {
        json!({
            "ID": address, "ServiceName": "web-1", "Namespace": "default", "NodeID": "n", "Datacenter": "dc1",
            "Address": address, "Port": 8080, "Tags": tags,
        })
    };
    let resource = json!({
        "certname": "a.example.org", "resource": "49af", "type": "Class", "title": "Web", "exported": true,
        "tags": ["x", "y"], "file": null, "environment": "production",
        "parameters": {
            "port": 22, "size": 12_345_678, "ratio": 0.25, "on": false, "none": null, "empty": [], "mixed": [1, "a", {}],
            "the-labels": {"team.name": "b"},
        },
    });
    vec![
        ("/v1/services", json!([{"Namespace": "default", "Services": [{"ServiceName": "web-1", "Tags": null}]}])),
        ("/v1/service/web-1", json!([instance("192.0.2.1", json!(["a", "b"])), instance("2001:db8::1", Value::Null)])),
        ("/pdb/query/v4", json!([resource, {"certname": "b.example.org"}])),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn targets_are_those_of_prometheus() {
    let server = Answers::start(&[ec2_answers(), json_answers()].concat()).await;
    let url = format!("'http://{}'", server.address);
    // With a region and keys, neither client asks the metadata service of a machine.
    let aws = format!("endpoint: {url}, region: north-1, access_key: a, secret_key: b");
    let ec2 = [("ec2", "port: 9100"), ("ec2_filtered", "filters: [{name: 'tag:a', values: [b, 'c&']}]")];
    let puppet = [("puppet", "port: 9100"), ("puppet_parameters", "include_parameters: true")];
    let text = [
        configuration("ec2", &aws, &ec2),
        configuration("nomad", &format!("server: {url}"), &[("nomad", "tag_separator: ';'")]),
        configuration("puppetdb", &format!("url: {url}, query: 'resources {{}}'"), &puppet),
    ];
    let text = text.concat().replace("\nscrape_configs:", "");
    let pools = start(&text);
    let expected = complete(&pools).await;
    assert_eq!(expected.values().map(Vec::len).collect::<Vec<_>>(), [3, 1, 2, 2, 2]);
    let folder = tempfile::tempdir().unwrap();
    let Some(prometheus) = Prometheus::start(folder.path(), &text).await else { return };
    compare(&expected, &pools, &prometheus, || ()).await;
}
