//! Prints the outcome of each call of AWS's SDK; see tests/e2e/clients/test_rust_sdk.py.

use aws_sdk_s3::config::{BehaviorVersion, Credentials, Region, retry::RetryConfig};
use aws_sdk_s3::error::{DisplayErrorContext, ProvideErrorMetadata, SdkError};
use aws_sdk_s3::operation::get_object::builders::GetObjectFluentBuilder;
use aws_sdk_s3::primitives::{ByteStream, DateTime};
use aws_sdk_s3::types::{
    ChecksumAlgorithm, ChecksumMode, CompletedMultipartUpload, CompletedPart, Delete,
    ObjectIdentifier,
};
use aws_sdk_s3::{Client, Config};
use std::error::Error;

const BUCKET: &str = "rust";
const KEY: &str = "a/ü +.txt";
const OTHER_ETAG: &str = "\"0123456789abcdef0123456789abcdef\"";

/// A response that the SDK cannot read is no service error, and is printed with its cause.
fn refusal<E: Error + ProvideErrorMetadata + 'static>(error: SdkError<E>) -> String {
    match &error {
        SdkError::ServiceError(refused) => {
            let status = refused.raw().status().as_u16();
            format!("{status} {}", error.code().unwrap_or_default())
        }
        _ => DisplayErrorContext(&error).to_string(),
    }
}

fn show<T, E>(name: &str, result: Result<T, SdkError<E>>)
where
    E: Error + ProvideErrorMetadata + 'static,
{
    println!("{name}: {}", result.map_or_else(refusal, |_| "ok".into()));
}

async fn read(name: &str, request: GetObjectFluentBuilder) -> Result<(), Box<dyn Error>> {
    let outcome = match request.checksum_mode(ChecksumMode::Enabled).send().await {
        Ok(object) => String::from_utf8(object.body.collect().await?.to_vec())?,
        Err(error) => refusal(error),
    };
    println!("{name}: {outcome}");
    Ok(())
}

async fn conditions(s3: &Client) -> Result<(), Box<dyn Error>> {
    let put = |text: &str| {
        let body = ByteStream::from(text.as_bytes().to_vec());
        s3.put_object().bucket(BUCKET).key(KEY).body(body)
    };
    let get = || s3.get_object().bucket(BUCKET).key(KEY);
    let head = || s3.head_object().bucket(BUCKET).key(KEY);
    let delete = || s3.delete_object().bucket(BUCKET).key(KEY);
    let source = format!("{BUCKET}/a/%C3%BC%20%2B.txt");
    let copy = || s3.copy_object().bucket(BUCKET).key("copy").copy_source(&source);

    let created = put("hello").if_none_match("*").send().await?;
    let etag = created.e_tag().ok_or("no ETag")?;
    let modified = head().send().await?.last_modified.ok_or("no date")?;
    let earlier = DateTime::from_secs(modified.secs() - 60);
    show("create again", put("lost").if_none_match("*").send().await);
    read("get unchanged", get().if_none_match(etag)).await?;
    read("get changed", get().if_none_match(OTHER_ETAG)).await?;
    read("get unchanged range", get().if_none_match(etag).range("bytes=1-3")).await?;
    read("get matching range", get().if_match(etag).range("bytes=1-3")).await?;
    read("get not matching", get().if_match(OTHER_ETAG)).await?;
    read("get not modified", get().if_modified_since(modified)).await?;
    read("get modified", get().if_unmodified_since(earlier)).await?;
    show("head unchanged", head().if_none_match(etag).send().await);
    show("copy matching", copy().copy_source_if_match(etag).send().await);
    show("copy unchanged", copy().copy_source_if_none_match(etag).send().await);
    show("replace", put("world").if_match(etag).send().await);
    show("replace stale", put("lost").if_match(etag).send().await);
    show("delete stale", delete().if_match(etag).send().await);
    read("get replaced", get().if_none_match(etag)).await?;
    show("delete", delete().send().await);
    read("get deleted", get()).await
}

async fn multipart(s3: &Client) -> Result<(), Box<dyn Error>> {
    let create = s3.create_multipart_upload().bucket(BUCKET).key("large");
    let upload = create.checksum_algorithm(ChecksumAlgorithm::Crc32).send().await?;
    let id = upload.upload_id().ok_or("no upload id")?;
    let mut parts = CompletedMultipartUpload::builder();
    for (number, body) in (1..).zip([vec![b'a'; 5 << 20], b"bc".to_vec()]) {
        let part = s3.upload_part().bucket(BUCKET).key("large").upload_id(id);
        let sent = part.part_number(number).body(body.into()).send().await?;
        let listed = CompletedPart::builder().part_number(number).set_e_tag(sent.e_tag);
        parts = parts.parts(listed.set_checksum_crc32(sent.checksum_crc32).build());
    }
    let complete = s3.complete_multipart_upload().bucket(BUCKET).key("large").upload_id(id);
    show("complete", complete.multipart_upload(parts.build()).if_none_match("*").send().await);
    read("get across parts", s3.get_object().bucket(BUCKET).key("large").range("bytes=-3")).await
}

async fn list_and_delete(s3: &Client) -> Result<(), Box<dyn Error>> {
    let mut pages = s3.list_objects_v2().bucket(BUCKET).max_keys(1).into_paginator().send();
    let (mut keys, mut all) = (Vec::new(), Delete::builder());
    while let Some(page) = pages.try_next().await? {
        for key in page.contents().iter().filter_map(|object| object.key()) {
            keys.push(key.to_owned());
            all = all.objects(ObjectIdentifier::builder().key(key).build()?);
        }
    }
    println!("list: {}", keys.join(" "));
    show("delete all", s3.delete_objects().bucket(BUCKET).delete(all.build()?).send().await);
    show("delete bucket", s3.delete_bucket().bucket(BUCKET).send().await);
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let [_, url, user, password] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: rust_client URL ACCESS_KEY SECRET_KEY".into());
    };
    let config = Config::builder()
        .behavior_version(BehaviorVersion::latest())
        .http_client(aws_smithy_http_client::Builder::new().build_http())
        .retry_config(RetryConfig::disabled()) // a retry would hide a broken connection
        .credentials_provider(Credentials::new(user, password, None, None, "arguments"))
        .region(Region::new("us-east-1"))
        .endpoint_url(url)
        .force_path_style(true);
    let s3 = Client::from_conf(config.build());
    s3.create_bucket().bucket(BUCKET).send().await?;
    conditions(&s3).await?;
    multipart(&s3).await?;
    list_and_delete(&s3).await
}
