//! Keeps the passwords and tokens of URLs out of logs and errors.

const HIDDEN: &str = "<secret>";
/// At the end of a word, these characters belong to the sentence and not to a URL.
const PUNCTUATION: [char; 8] = ['.', ',', ':', ';', '?', ')', '\'', '`'];
/// In `abfs://container@account`, the name before the `@` is no credential.
const AZURE_SCHEMES: [&str; 3] = ["abfs", "abfss", "az"];
/// How far a password may extend beyond its first space. Without a limit, a line of many URLs would take quadratic time.
const MAX_PASSWORD_BYTES: usize = 128;
/// An `@` in the address of a target, and a `?` in its path, are escaped when they become part of a URL.
const ESCAPED_AT: &str = "%40";
const ESCAPED_QUESTION_MARK: &str = "%3F";

/// Hides the user, the password and the query of each URL in a text, because each of them may be a token.
///
/// `ask http://ann:pw@db/read?key=k: refused` becomes `ask http://<secret>@db/read?<secret>: refused`. A text in JSON, in logfmt or
/// in the format of metrics stays valid. Invalid URLs are covered too, since errors quote them.
pub fn without_url_secrets(text: &str) -> String {
    if !text.contains(['@', '?', '%']) {
        return text.to_owned();
    }
    let mut shown = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let (word, after) = rest.split_at(word_end_after_password(rest));
        let url = word.trim_end_matches(PUNCTUATION);
        match start_of_user(url) {
            Some(start) => shown.extend([&url[..start], &host_and_path(&url[start..]), &word[url.len()..]]),
            None => shown.push_str(word),
        }
        let mut separator = after.chars();
        if separator.next() == Some('\\') {
            separator.next();
        }
        rest = separator.as_str();
        shown.push_str(&after[..after.len() - rest.len()]);
    }
    shown
}

/// Where the first word ends: at white space, a quote or an escape. `\u0026` is part of a word, since JSON may have it for `&`.
fn word_end(text: &str) -> usize {
    let is_end =
        |&(at, c): &(usize, char)| c.is_whitespace() || c == '"' || c == '\\' && !text[at..].starts_with("\\u");
    text.char_indices().find(is_end).map_or(text.len(), |(at, _)| at)
}

/// Where the first word ends, if a password may have spaces and escapes, as in `http://ann:open sesame@db`.
fn word_end_after_password(text: &str) -> usize {
    let end = word_end(text);
    let Some((_, url)) = text[..end].trim_end_matches(PUNCTUATION).split_once("://") else { return end };
    let authority = url.split(['/', '?', ',']).next().unwrap_or(url);
    let has_password = !authority.starts_with('[')
        && authority.split_once(':').is_some_and(|(_, port)| !port.bytes().all(|byte| byte.is_ascii_digit()));
    if url.contains('@') || authority.contains(ESCAPED_AT) || !has_password {
        return end;
    }
    let ends_password = |&(at, found): &(usize, &str)| found != "\"" || !text[..at].ends_with('\\');
    let nearby = &text[..text.floor_char_boundary(end + MAX_PASSWORD_BYTES)];
    match nearby.match_indices(['@', '\n', '"']).find(ends_password) {
        Some((at, "@")) => at + word_end(&text[at..]),
        _ => end,
    }
}

/// Where the user or else the host of a URL begins; `None` if the word has no URL with a host.
fn start_of_user(word: &str) -> Option<usize> {
    if !word.contains("://") {
        return start_without_scheme(word);
    }
    let mut starts = word.match_indices("://").map(|(at, separator)| (&word[..at], at + separator.len()));
    let (scheme, start) = starts.find(|(_, start)| !word[*start..].starts_with('/'))?;
    let is_azure = AZURE_SCHEMES.iter().any(|azure| scheme.ends_with(azure));
    match word[start..].split_once('@') {
        Some((container, _)) if is_azure && !container.contains([':', '?']) => Some(start + container.len() + 1),
        _ => Some(start),
    }
}

/// Finds `token@db:9090` and `ann:pw@db/read`. A mail address and the digest of an image have neither a port nor a path.
fn start_without_scheme(word: &str) -> Option<usize> {
    let (user, place) = word.rsplit_once('@')?;
    let host = place.split(['/', '?']).next().unwrap_or(place);
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let has_password_and_path = user.contains(':') && host != place;
    // A flag, the name of a field or a quote may come first.
    let name = user.split(':').next().unwrap_or(user);
    (has_port || has_password_and_path).then(|| name.find(['=', '\'', '`', '(']).map_or(0, |at| at + 1))
}

/// Hides all other parts of a URL without its scheme.
fn host_and_path(url: &str) -> String {
    let (place, query) = match url.split_once('?') {
        // The `?` may be in a password, or the `@` in a query.
        Some((_, query)) if query.contains('@') => return HIDDEN.to_owned(),
        Some((place, _)) => (place, format!("?{HIDDEN}")),
        None => (url, String::new()),
    };
    let authority = place.split('/').next().unwrap_or(place);
    // A secret key may have an unescaped slash, so the host is what follows the last `@`.
    let start_of_host =
        place.rfind('@').map(|at| at + 1).or_else(|| Some(authority.rfind(ESCAPED_AT)? + ESCAPED_AT.len()));
    let (user, place) = match start_of_host {
        Some(start) => (format!("{HIDDEN}@"), &place[start..]),
        None => (String::new(), place),
    };
    match place.split_once(ESCAPED_QUESTION_MARK) {
        Some((path, _)) => format!("{user}{path}{ESCAPED_QUESTION_MARK}{HIDDEN}"),
        None => format!("{user}{place}{query}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_passwords_and_queries_are_hidden() {
        for (text, expected) in [
            ("ask http://ann:a/b@db:80: refused", "ask http://<secret>@db:80: refused"),
            ("(https://token@db/w?sig=s), again", "(https://<secret>@db/w?<secret>), again"),
            ("http://db?user=a@b&key=k failed", "http://<secret> failed"),
            ("abfs://metrics@account/a?sig=s", "abfs://metrics@account/a?<secret>"),
            ("http://ann:pw%40am:9093/a%40b of ann@example.org", "http://<secret>@am:9093/a%40b of ann@example.org"),
            ("http://ann:a%3Fb@db/metrics%3Fkey=k", "http://<secret>@db/metrics%3F<secret>"),
            ("abfs://key:pw@account/a", "abfs://<secret>@account/a"),
            (r#"a{url="http://u:p@db/w?key=k"} 1"#, r#"a{url="http://<secret>@db/w?<secret>"} 1"#),
            (r#"["http://key@a","\"http://b?key\""]"#, r#"["http://<secret>@a","\"http://b?<secret>\""]"#),
            (r#""http://a?b=1\u0026key=k\nc""#, r#""http://a?<secret>\nc""#),
            (r#"parse "http://ann:a b\"c@db": invalid"#, r#"parse "http://<secret>@db": invalid"#),
            ("--url=ann:pw==@db:9090/?key=k", "--url=<secret>@db:9090/?<secret>"),
            (r#"'token@db:80' "a\nkey:pw@bucket/ü""#, r#"'<secret>@db:80' "a\n<secret>@bucket/ü""#),
        ] {
            assert_eq!(without_url_secrets(text), expected);
            assert_eq!(without_url_secrets(expected), expected);
        }
    }

    #[test]
    fn other_text_stays() {
        for text in [
            "http://db:80/a and http://[::1]:80  for\nann@example.org? \\",
            "user=oidc:ann@example.org image=a:1@sha256:12ab job:rate5m @ 100",
            "http://a:80,http://b:80 of ann@example.org, at 100% of http://db/a%40b",
            "Is it file:///a:b@c?d, or http://db?",
            r#"{"form":"http://HOST:PORT","user":"ann@example.org"}"#,
        ] {
            assert_eq!(without_url_secrets(text), text);
        }
    }

    #[test]
    fn a_password_does_not_extend_through_a_long_line() {
        let text = format!("{}ann@example.org", "http://HOST:PORT ".repeat(1000));
        assert!(without_url_secrets(&text).starts_with(&text[..text.len() - 2 * MAX_PASSWORD_BYTES]));
    }
}
