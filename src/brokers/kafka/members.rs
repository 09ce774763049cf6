//! Removes the members of a consumer group, as the expiry of their sessions would.

use super::client::REQUEST_LIMIT;
use super::wire::{Answer, Request, ask};

/// API keys and versions.
const FIND_COORDINATOR: (i16, i16) = (10, 3);
const DESCRIBE_GROUPS: (i16, i16) = (15, 5);
const CONSUMER_GROUP_DESCRIBE: (i16, i16) = (69, 0);
const LEAVE_GROUP: (i16, i16) = (13, 4);

/// The member id, and the instance id of a static member.
type Member = (String, String);

async fn call<T>(
    address: &str,
    (api, version): (i16, i16),
    write: impl FnOnce(&mut Request) -> &mut Request,
    read: impl FnOnce(&mut Answer<'_>) -> Option<T>,
) -> Result<T, String> {
    let mut request = Request::new(api, version);
    write(&mut request).no_tags();
    let response = ask(address, &request.bytes(), REQUEST_LIMIT).await?;
    // Each response starts with the throttle time.
    let read =
        Answer::new(&response).and_then(|mut own| own.raw::<4>().and_then(|_| read(&mut own)));
    read.ok_or_else(|| format!("request {api} failed"))
}

fn skip_texts(response: &mut Answer<'_>, count: usize) -> Option<()> {
    (0..count).try_for_each(|_| response.text().map(drop))
}

fn coordinator(response: &mut Answer<'_>) -> Option<String> {
    let (error, _message, _node) = (response.raw()?, response.text()?, response.raw::<4>()?);
    let (host, port) = (response.text()?, i32::from_be_bytes(response.raw()?));
    (error == [0, 0]).then(|| format!("{host}:{port}"))
}

fn classic_members(response: &mut Answer<'_>) -> Option<Vec<Member>> {
    let _group = (response.list()?, response.raw::<2>()?, skip_texts(response, 4)?);
    let members = (0..response.list()?).map(|_| {
        let member = (response.text()?, response.text()?);
        skip_texts(response, 4)?;
        response.tags().map(|()| member)
    });
    members.collect()
}

/// The same for `group.protocol=consumer`.
fn consumer_members(response: &mut Answer<'_>) -> Option<Vec<Member>> {
    let _group = (response.list()?, response.raw::<2>()?, skip_texts(response, 3)?);
    let (_epochs, _assignor) = (response.raw::<8>()?, response.text()?);
    let members = (0..response.list()?).map(|_| {
        let member = (response.text()?, response.text()?);
        let _client = (response.text()?, response.raw::<4>()?, skip_texts(response, 2)?);
        let topics_and_pattern = response.list()? + 1;
        skip_texts(response, topics_and_pattern)?;
        for _assignment in ["current", "target"] {
            for _ in 0..response.list()? {
                let _topic = (response.raw::<16>()?, response.text()?);
                (0..response.list()?).try_for_each(|_| response.raw::<4>().map(drop))?;
                response.tags()?;
            }
            response.tags()?;
        }
        response.tags().map(|()| member)
    });
    members.collect()
}

fn leave<'a>(request: &'a mut Request, group: &str, members: &[Member]) -> &'a mut Request {
    request.text(group).list(members.len());
    for (id, instance) in members {
        match instance.as_str() {
            "" => request.text(id).raw(&[0]).no_tags(),
            instance => request.text(id).text(instance).no_tags(),
        };
    }
    request
}

fn removed(response: &mut Answer<'_>) -> Option<u32> {
    response.raw::<2>()?;
    let each = (0..response.list()?).map(|_| {
        skip_texts(response, 2)?;
        let error = response.raw()?;
        response.tags().map(|()| u32::from(error == [0, 0]))
    });
    each.sum()
}

/// Returns how many members the coordinator removed.
pub(crate) async fn evict(bootstrap: &str, group: &str) -> Result<u32, String> {
    let address =
        call(bootstrap, FIND_COORDINATOR, |r| r.text(group).raw(&[0]), coordinator).await?;
    let mut members =
        call(&address, DESCRIBE_GROUPS, |r| r.list(1).text(group).raw(&[0]), classic_members)
            .await?;
    if members.is_empty() {
        let api = CONSUMER_GROUP_DESCRIBE;
        members =
            call(&address, api, |r| r.list(1).text(group).raw(&[0]), consumer_members).await?;
    }
    if members.is_empty() {
        return Ok(0);
    }
    call(&address, LEAVE_GROUP, |request| leave(request, group, &members), removed).await
}
