//! The web pages.

use api::{ApiConfig, Asset};
use axum::body::Body;
use http::{Request, header};

use crate::server::{Process, Server, block_on};

const ASSETS: &[Asset] = &[
    Asset { path: "assets/main-1.js", plain: b"plain", gzip: b"gzip", brotli: b"br" },
    Asset { path: "index.html", plain: b"page", gzip: b"page", brotli: b"page" },
];

#[test]
fn the_application_is_served_with_its_assets() {
    let server = Server::new(Process::default(), ApiConfig { assets: ASSETS, ..ApiConfig::default() });
    for page in ["query", "alerts", "targets", "tsdb-status", "cluster"] {
        let answer = block_on(server.get(&format!("/{page}?x=y")));
        assert_eq!((answer.status.as_u16(), answer.body.as_str()), (200, "page"));
        assert_eq!(answer.headers[header::CACHE_CONTROL], "no-cache");
        assert!(answer.headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap().contains("default-src 'none'"));
    }
    for (accepted, encoding, body) in
        [("", None, "plain"), ("gzip;q=1.0, deflate", Some("gzip"), "gzip"), ("gzip, br", Some("br"), "br")]
    {
        let request = Request::get("/assets/main-1.js").header(header::ACCEPT_ENCODING, accepted);
        let answer = block_on(server.ask(request.body(Body::empty()).unwrap()));
        let found = answer.headers.get(header::CONTENT_ENCODING).map(|value| value.to_str().unwrap());
        assert_eq!((found, answer.body.as_str()), (encoding, body));
        assert_eq!(answer.headers[header::CONTENT_TYPE], "text/javascript; charset=utf-8");
    }
    assert_eq!(block_on(server.get("/assets/main-2.js")).status, 404);
}

#[test]
fn a_build_without_the_application_has_a_small_page() {
    let server = Server::with_series(0);
    let page = block_on(server.get("/query"));
    assert_eq!(page.headers["content-type"], "text/html; charset=utf-8");
    for section in ["alerts", "rules", "targets"] {
        assert_eq!(block_on(server.get(&format!("/{section}"))).headers["location"], format!("/query#{section}"));
        assert!(page.body.contains(&format!("id=\"{section}\"")));
    }
    assert_eq!(block_on(server.get("/flags")).headers["location"], "/query");
    for part in ["page.css", "page.js", "rules.js", "favicon.svg"] {
        assert!(page.body.contains(part));
        assert_eq!(block_on(server.get(&format!("/{part}"))).status, 200);
    }
}

#[test]
fn pages_answer_with_and_without_the_path_of_the_external_url() {
    let config = ApiConfig { assets: ASSETS, external_path: "/metrics/".to_owned(), ..ApiConfig::default() };
    let server = Server::new(Process::default(), config);
    for prefix in ["", "/metrics"] {
        let get = |path: &str| block_on(server.get(&format!("{prefix}{path}")));
        assert_eq!(get("/").headers["location"], "/metrics/query");
        assert_eq!(
            ["/query", "/metrics", "/api/v1/status/flags", "/none"].map(|path| get(path).status),
            [200, 200, 200, 404]
        );
    }
}
