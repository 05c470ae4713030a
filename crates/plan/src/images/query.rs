//! Which images a user means by a name.

use std::fmt;
use std::str::FromStr;

/// An image's name with any of its parts: `web`, `registry.example/team/web:1`, `web@sha256:…` or `sha256:…`.
#[derive(Clone, Debug)]
pub struct ImageQuery(String);

/// The parts of an image's name.
struct ImageParts<'a> {
    repository: &'a str,
    tag: Option<&'a str>,
    digest: Option<&'a str>,
}

impl<'a> ImageParts<'a> {
    fn of(image: &'a str) -> Self {
        let (name, digest) = image
            .split_once('@')
            .map_or((image, None), |(name, it)| (name, Some(it)));
        let repository = super::repository(name);
        Self {
            repository,
            tag: name[repository.len()..].strip_prefix(':'),
            digest,
        }
    }

    /// The repository with its registry, as a container runtime completes it.
    fn full_repository(&self) -> String {
        let is_host = |it: &str| it.contains(['.', ':']) || it == "localhost";
        let path = match self.repository.split_once('/') {
            Some(("docker.io" | "index.docker.io", path)) => path,
            Some((first, _)) if is_host(first) => return self.repository.to_owned(),
            _ => self.repository,
        };
        match path.contains('/') {
            true => format!("docker.io/{path}"),
            false => format!("docker.io/library/{path}"),
        }
    }
}

impl ImageQuery {
    /// Whether an image has all parts that the query has. The query may omit the start of the repository.
    #[must_use]
    pub fn matches(&self, image: &str) -> bool {
        let (wanted, found) = (ImageParts::of(&self.0), ImageParts::of(image));
        if wanted.repository == "sha256" {
            return found.digest.is_some_and(|it| it.starts_with(&self.0));
        }
        let full = found.full_repository();
        let tag = found
            .tag
            .or_else(|| found.digest.is_none().then_some("latest"));
        let has_content = match wanted.digest {
            // A runtime ignores the tag beside a digest.
            Some(digest) => found.digest.is_some_and(|it| it.starts_with(digest)),
            None => wanted.tag.is_none() || wanted.tag == tag,
        };
        has_content
            && (full == wanted.full_repository()
                || full.ends_with(&format!("/{}", wanted.repository)))
    }
}

impl FromStr for ImageQuery {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_valid = |it: u8| it.is_ascii_alphanumeric() || b"._-/:@".contains(&it);
        let has_all_parts = !text.split(['/', ':', '@']).any(str::is_empty);
        match has_all_parts && text.bytes().all(is_valid) {
            true => Ok(Self(text.to_owned())),
            false => Err(
                "expected an image such as nginx, nginx:1.27 or sha256:DIGEST, without wildcards",
            ),
        }
    }
}

impl fmt::Display for ImageQuery {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_matches_the_images_that_have_its_parts() {
        for (query, image, expected) in [
            ("web", "web:1", true),
            ("web", "r.example:5000/team/web@sha256:ab", true),
            ("web", "my-web:1", false),
            ("web", "web/proxy:1", false),
            ("web:1", "web:10", false),
            ("web:1", "mirror.example/web:1@sha256:ab", true),
            ("team/web", "r.example/other/web:1", false),
            ("r.example:5000/web", "r.example:5000/web:1", true),
            ("r.example/web:1", "web:1", false),
            ("docker.io/library/nginx:1", "nginx:1", true),
            ("docker.io/nginx", "index.docker.io/library/nginx:1", true),
            ("docker.io/team/web", "team/web:1", true),
            ("nginx:latest", "nginx", true),
            ("nginx:latest", "nginx@sha256:ab", false),
            ("sha256:ab", "web:1@sha256:abcd", true),
            ("web:2@sha256:ab", "web@sha256:ab", true),
            ("web@sha256:ab", "web:1", false),
        ] {
            let query: ImageQuery = query.parse().unwrap();
            assert_eq!(query.matches(image), expected, "{query} {image}");
        }
    }

    #[test]
    fn a_query_that_could_match_nothing_is_refused() {
        for query in [
            "",
            "web:*",
            "web:",
            "r.example/",
            "two words",
            "https://r.example/web",
        ] {
            assert!(query.parse::<ImageQuery>().is_err(), "{query}");
        }
    }
}
