//! How settings, variables and files configure a client.

use super::*;

/// Reads `NAME=VALUE NAME=VALUE`.
fn pairs<T: FromIterator<(String, String)>>(text: &str) -> T {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Checks values of the builder for a second store. An empty one is expected to be unset.
#[track_caller]
fn check<B: Builder>(variables: &str, settings: &str, expected: &str) {
    let config = BucketConfig::beside("any://backups/prefix", pairs(settings));
    let builder: B = configured(&config, &pairs::<Vec<_>>(variables), &Files::new()).unwrap();
    for (name, value) in pairs::<BTreeMap<_, _>>(expected) {
        let key = name.parse().ok().unwrap();
        assert_eq!(builder.get(&key).unwrap_or_default(), value, "{name}");
    }
}

#[test]
fn a_second_store_inherits_nothing_that_contradicts_its_settings() {
    let s3 = check::<AmazonS3Builder>;
    let keys = "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b AWS_SESSION_TOKEN=c";
    s3(keys, "access_key_id=x secret_access_key=y", "access_key_id=x secret_access_key=y token=");
    s3(keys, "role_arn=r web_identity_token_file=f", "access_key_id= secret_access_key= token=");
    s3("AWS_SKIP_SIGNATURE=true", "access_key_id=x", "skip_signature=false");
    s3("AWS_REGION=a", "default_region=b", "region=b");
    s3("AWS_ENDPOINT_URL_S3=https://a", "endpoint=https://b", "aws_endpoint_url_s3= endpoint=https://b");
    s3("AWS_ENDPOINT_URL_S3=https://a", "endpoint=", "aws_endpoint_url_s3= endpoint=");
    s3("AWS_ALLOW_HTTP=false", "endpoint=http://b", "allow_http=true");
    s3("AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true", "endpoint=https://b", "virtual_hosted_style_request=false");
    let encrypted = "AWS_ENDPOINT=https://a AWS_SERVER_SIDE_ENCRYPTION=aws:kms AWS_SSE_KMS_KEY_ID=k";
    s3(encrypted, "endpoint=https://b", "server_side_encryption= sse_kms_key_id=");
    s3(encrypted, "server_side_encryption=AES256", "sse_kms_key_id=");

    let google = check::<GoogleCloudStorageBuilder>;
    google("GOOGLE_SERVICE_ACCOUNT=a", "service_account_key=b", "service_account= service_account_key=b");
    let azure = check::<MicrosoftAzureBuilder>;
    let account = "AZURE_STORAGE_ACCOUNT_NAME=a AZURE_STORAGE_ACCOUNT_KEY=k AZURE_STORAGE_ENDPOINT=https://a";
    azure(account, "sas_key=s", "account_key= endpoint=https://a");
    azure(account, "account_name=b", "account_key= endpoint=");
}

#[test]
fn variables_complete_the_settings_of_a_second_store() {
    let s3 = check::<AmazonS3Builder>;
    let keys = "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b AWS_SESSION_TOKEN=c AWS_REGION=r AWS_ENDPOINT=https://a";
    let all = "access_key_id=a secret_access_key=b token=c region=r";
    for settings in ["", "endpoint=https://b", "access_key_id=a", "aws_assume_role_arn=r", "role_arn=r"] {
        s3(keys, settings, all);
    }
    s3(keys, "access_key_id=x secret_access_key=y", "endpoint=https://a region=r");
    s3("AWS_SECRET_ACCESS_KEY=b AWS_BUCKET=other", "access_key_id=x", "secret_access_key=b bucket=backups");
    s3("AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true", "endpoint=https://backups.b", "virtual_hosted_style_request=true");
    let encrypted = "AWS_ENDPOINT=https://a AWS_SERVER_SIDE_ENCRYPTION=sse-c AWS_SSE_CUSTOMER_KEY_BASE64=k";
    s3(encrypted, "endpoint=https://b", "server_side_encryption=sse-c sse_customer_key_base64=k");
    check::<MicrosoftAzureBuilder>("AZURE_CLIENT_ID=a AZURE_CLIENT_SECRET=s", "account_name=b", "client_secret=s");
}

#[tokio::test(start_paused = true)]
async fn rotated_keys_are_used() {
    let folder = tempfile::tempdir().unwrap();
    let settings = [(key_files::SETTING.to_owned(), folder.path().display().to_string())].into();
    let config = BucketConfig::beside("s3://a", settings);
    let variables = pairs("AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=old AWS_SESSION_TOKEN=token");
    let store = builder_for::<AmazonS3Builder>(&config, variables).unwrap().build().unwrap();
    let after_writing = async |name: &str, text: &str| {
        fs::write(folder.path().join(name), format!("{text}\r\n")).unwrap();
        tokio::time::advance(std::time::Duration::from_secs(11)).await;
        store.credentials().get_credential().await.unwrap()
    };
    for key in ["first", "second"] {
        assert_eq!(after_writing("AWS_SECRET_ACCESS_KEY", key).await.secret_key, key);
    }
    assert_eq!(after_writing("AWS_ACCESS_KEY_ID", "other").await.token, None);
}

#[test]
fn a_plain_http_endpoint_enables_http() {
    let allows = |variables: &str, settings: &str| {
        let config = BucketConfig { settings: pairs(settings), ..BucketConfig::new("s3://a") };
        let builder = builder_for::<AmazonS3Builder>(&config, pairs(variables)).unwrap();
        builder.get(&AmazonS3Builder::allow_http()).unwrap()
    };
    for name in ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"] {
        assert_eq!(allows(&format!("{name}=http://localhost:9000"), ""), "true", "{name}");
        assert_eq!(allows("", &format!("{name}=http://localhost:9000")), "true", "{name}");
        assert_eq!(allows(&format!("{name}=https://localhost:9000"), ""), "false", "{name}");
    }
    assert_eq!(allows("", "aws_endpoint=http://localhost:9000 AWS_ALLOW_HTTP=false"), "false");
    assert_eq!(allows("AWS_ALLOW_HTTP=false", "aws_endpoint=http://localhost:9000"), "false");
}

#[test]
fn an_endpoint_may_have_white_space_around_it_and_a_scheme_in_capitals() {
    for endpoint in ["http://localhost:9000\n", " http://localhost:9000", "HTTP://localhost:9000"] {
        let variables = [("AWS_ENDPOINT".to_owned(), endpoint.to_owned())];
        let builder: AmazonS3Builder = configured(&BucketConfig::new("s3://a"), &variables, &Files::new()).unwrap();
        assert_eq!(builder.get(&AmazonS3ConfigKey::Endpoint).as_deref(), Some(endpoint.trim()));
        assert_eq!(builder.get(&AmazonS3Builder::allow_http()).as_deref(), Some("true"), "{endpoint:?}");
    }
}

#[test]
fn an_endpoint_without_a_scheme_is_refused() {
    fn check_setting<B: Builder>(name: &str) {
        let refusal = |variables: &str, settings: &str| {
            let config = BucketConfig { settings: pairs(settings), ..BucketConfig::new("any://a") };
            builder_for::<B>(&config, pairs(variables)).err().map(|failure| failure.to_string())
        };
        for endpoint in ["localhost", "localhost:9000", "127.0.0.1:9000/a", "s3://localhost", "https://"] {
            let setting = format!("{name}={endpoint}");
            let variable = format!("{}={endpoint}", name.to_uppercase());
            for message in [refusal("", &setting), refusal(&variable, "")] {
                assert!(message.is_some_and(|it| it.contains(name) && it.contains("https://HOST")), "{setting}");
            }
            for valid in ["https://localhost", "http://[::1]:9000/a/"] {
                assert_eq!(refusal(&variable, &format!("{name}={valid}")), None, "{name}={valid}");
            }
        }
    }
    for name in ["aws_endpoint", "aws_endpoint_url_s3", "aws_endpoint_url_sts"] {
        check_setting::<AmazonS3Builder>(name);
    }
    check_setting::<GoogleCloudStorageBuilder>("google_base_url");
    check_setting::<MicrosoftAzureBuilder>("azure_storage_endpoint");
}

#[test]
fn a_command_takes_the_location_of_a_bucket_and_no_credentials() {
    let config = |settings| BucketConfig { settings: pairs(settings), ..BucketConfig::new("s3://metrics") };
    let located = |own, cluster| config(own).located(location_of(&config(cluster))).settings;
    let cluster = "endpoint=http://store region=a access_key_id=x secret_access_key=y";
    assert_eq!(
        located("", cluster),
        pairs("aws_endpoint=http://store aws_region=a aws_virtual_hosted_style_request=false")
    );
    assert_eq!(located("endpoint=http://tunnel", cluster), pairs("endpoint=http://tunnel"));
    assert_eq!(located("", "endpoint=https://s3.a.vpce.amazonaws.com region=a"), pairs("aws_region=a"));
    assert_eq!(config("").located(pairs("aws_proxy_url=http://other")).settings, pairs(""));
}

#[test]
fn credentials_in_the_url_are_refused() {
    let is_refused = |url| matches!(open(&BucketConfig::new(url), &Clock::system()), Err(Failure::CredentialsInUrl));
    assert!(is_refused("s3://key:secret@metrics"));
    assert!(is_refused("s3://key:sec/ret@metrics/prefix"));
    assert!(!is_refused("memory://tenant:metrics/prefix"));
    assert!(!is_refused("memory://metrics/ann@example.org"));
}
