//! Reads a repository's references with one HTTP request, as gitprotocol-http(5) describes it. Most polls of a source find nothing new,
//! and starting `git` with its TLS library costs ten times as much.

use std::time::Duration;

use bytes::Bytes;
use http::{Request, StatusCode};

use super::{login::Login, web};

/// Leaves most of the time of a poll to Git.
const TIMEOUT: Duration = Duration::from_secs(15);
const BYTES_MAX: usize = 16 << 20;

/// The same text as [`super::git::Git::references`]. `None` for anything but a complete answer of a smart server: Git then follows
/// redirects, and explains failures.
pub(super) async fn references(login: Login<'_>, repository: &str) -> Option<String> {
    repository.starts_with("http").then_some(())?;
    let url = format!(
        "{}/info/refs?service=git-upload-pack",
        repository.trim_end_matches('/')
    );
    let request = Request::get(url).body(Bytes::new()).ok()?;
    let response = web::request(login, request, TIMEOUT, BYTES_MAX).await.ok()?;
    let body = response
        .body()
        .strip_prefix(b"001e# service=git-upload-pack\n0000");
    parse(body.filter(|_| response.status() == StatusCode::OK)?)
}

/// Each packet begins with its length in four hexadecimal digits; the first reference is followed by NUL and the server's capabilities.
fn parse(mut packets: &[u8]) -> Option<String> {
    let mut references = String::new();
    while packets != b"0000" {
        let length = usize::from_str_radix(str::from_utf8(packets.get(..4)?).ok()?, 16).ok()?;
        let (packet, rest) = packets.split_at_checked(length)?;
        let line = str::from_utf8(packet.get(4..)?)
            .ok()?
            .split(['\0', '\n'])
            .next()?;
        let (commit, name) = line.split_once(' ')?;
        commit
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit())
            .then_some(())?;
        if name == "HEAD" || name.starts_with("refs/heads/") || name.starts_with("refs/tags/") {
            references.extend([commit, "\t", name, "\n"]);
        }
        packets = rest;
    }
    Some(references)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn references_are_those_that_git_lists_and_a_cut_answer_has_none() {
        let directory = tempfile::tempdir().unwrap();
        let run = |script: &str| {
            let mut shell = Command::new("sh");
            shell
                .args(["-ec", script])
                .current_dir(&directory)
                .env("HOME", directory.path());
            let output = shell.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            output.stdout
        };
        for change in [
            "git init -q; git config user.name ci; git config user.email ci@example.com",
            "git commit -q --allow-empty -m one; git branch größe/x; git tag v1; git tag -a v2 -m two; git update-ref refs/pull/1/head HEAD",
        ] {
            run(change);
            let packets = run("git upload-pack --stateless-rpc --advertise-refs .");
            let listed = run("git ls-remote . | grep -v refs/pull/ || true");
            assert_eq!(parse(&packets), String::from_utf8(listed).ok());
            assert!((0..packets.len()).all(|length| parse(&packets[..length]).is_none()));
        }
        assert_eq!(parse(b"0015ERR access denied0000"), None);
    }
}
