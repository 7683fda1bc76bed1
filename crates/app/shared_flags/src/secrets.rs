//! Keeps the credentials in the values of flags out of pages and messages.

/// Replaces the password and the query of a URL, which may be a signature. Other text stays as it is.
pub fn without_credentials(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://").filter(|(scheme, _)| *scheme != "file") else {
        return text.to_owned();
    };
    // A secret key may have an unescaped slash, so the host is what follows the last `@`.
    let user = rest.rsplit_once('@').and_then(|(credentials, host)| Some((credentials.split_once(':')?.0, host)));
    let (user, rest) = user.map_or((String::new(), rest), |(user, host)| (format!("{user}:<secret>@"), host));
    let (place, query) = rest.split_once('?').map_or((rest, ""), |(place, _)| (place, "?<secret>"));
    format!("{scheme}://{user}{place}{query}")
}

/// A message without the passwords of the URLs in it.
pub fn without_passwords(message: &str) -> String {
    let hide = |word: &str| if word.contains('@') { without_credentials(word) } else { word.to_owned() };
    let words = |line: &str| line.split(' ').map(hide).collect::<Vec<_>>().join(" ");
    message.split('\n').map(words).collect::<Vec<_>>().join("\n")
}

/// A text for other people, whose URLs have no users, passwords and queries: each may be a token. JSON and metrics stay valid.
pub fn without_url_secrets(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("://") {
        let end = after.find([' ', '\n', '"', '\\']).unwrap_or(after.len());
        shown.push_str(before);
        shown.push_str("://");
        shown.push_str(&host_and_path(&after[..end]));
        rest = &after[end..];
    }
    shown + rest
}

/// Hides all other parts of a URL without its scheme.
fn host_and_path(url: &str) -> String {
    let (place, query) = match url.split_once('?') {
        // The `?` may be in a password, or the `@` in a query.
        Some((_, query)) if query.contains('@') => return "<secret>".to_owned(),
        Some((place, _)) => (place, "?<secret>"),
        None => (url, ""),
    };
    match place.rsplit_once('@') {
        Some((_, host)) => format!("<secret>@{host}{query}"),
        None => format!("{place}{query}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_in_urls_are_hidden_and_quotes_stay() {
        for (text, expected) in [
            (r#"a{url="http://u:p@db/w?key=k"} 1"#, r#"a{url="http://<secret>@db/w?<secret>"} 1"#),
            (r#"["http://key@a","\"http://b?key\""]"#, r#"["http://<secret>@a","\"http://b?<secret>\""]"#),
            ("http://db?user=a@b&key=k failed", "http://<secret> failed"),
            ("http://db:80/a\nann@example.org?", "http://db:80/a\nann@example.org?"),
        ] {
            assert_eq!(without_url_secrets(text), expected);
            assert_eq!(without_url_secrets(expected), expected);
        }
    }

    #[test]
    fn only_passwords_leave_a_message() {
        assert_eq!(without_passwords("ask http://ann:a/b@db:80: refused"), "ask http://ann:<secret>@db:80: refused");
        let plain = "http://db:80/?a=1  of\nann@example.org";
        assert_eq!(without_passwords(plain), plain);
    }
}
