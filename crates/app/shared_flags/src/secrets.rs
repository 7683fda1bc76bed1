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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_passwords_leave_a_message() {
        assert_eq!(without_passwords("ask http://ann:a/b@db:80: refused"), "ask http://ann:<secret>@db:80: refused");
        let plain = "http://db:80/?a=1  of\nann@example.org";
        assert_eq!(without_passwords(plain), plain);
    }
}
