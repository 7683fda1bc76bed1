//! Parameters in a `multipart/form-data` body, which `curl --form` and JavaScript's `FormData` send.

use bytes::Bytes;
use futures::stream;

/// The fields that are no files.
pub(super) async fn values(form: Bytes, boundary: String) -> Result<Vec<(String, String)>, multer::Error> {
    let mut form = multer::Multipart::new(stream::iter([Ok::<_, std::convert::Infallible>(form)]), boundary);
    let mut values = Vec::new();
    while let Some(field) = form.next_field().await? {
        let Some(name) = field.name().map(str::to_owned).filter(|_| field.file_name().is_none()) else { continue };
        values.push((name, String::from_utf8_lossy(&field.bytes().await?).into_owned()));
    }
    Ok(values)
}
