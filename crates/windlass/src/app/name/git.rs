//! Asks the program `git` which commit has an app's files.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use url::Url;
use windlass_api::registry::keys;
use windlass_api::version::{DIRTY, VersionName};
use windlass_files::located;

/// The mode of a submodule in the index.
const SUBMODULE_MODE: &str = "160000";
/// The extensions of the files that are read in a folder.
const EXTENSIONS: [&str; 3] = ["json", "yaml", "yml"];
/// The page of a commit, below that of its repository.
const COMMIT_PAGES: [(&str, &str); 4] = [
    ("github.com", "commit"),
    ("gitlab.com", "-/commit"),
    ("bitbucket.org", "commits"),
    ("codeberg.org", "commit"),
];

/// The name is empty without Git, a repository or a commit.
///
/// # Errors
/// Git refuses to read the repository.
pub(super) fn name_of_files(paths: &[PathBuf]) -> Result<VersionName, String> {
    for path in paths.iter().filter_map(|it| real_path(it)) {
        let folder = path.ancestors().find(|it| it.is_dir()).unwrap_or(&path);
        let Some(found) = run_git(folder, &["rev-parse", "--show-toplevel"]) else {
            break;
        };
        if String::from_utf8_lossy(&found.stderr).contains("safe.directory") {
            return Err(format!(
                "the version has no commit, because another user owns the repository of {}; set Git's safe.directory, \
                 or add --revision",
                folder.display()
            ));
        }
        let root = text_of(&found).and_then(|it| real_path(Path::new(it.strip_suffix('\n')?)));
        if let Some(root) = root {
            return Ok(GitRepository { root }.name_of(paths).unwrap_or_default());
        }
    }
    Ok(VersionName::default())
}

/// None for the standard input and other pipes.
fn real_path(path: &Path) -> Option<PathBuf> {
    let real = path.canonicalize().ok().filter(|_| path != Path::new("-"));
    real.filter(|it| it.is_file() || it.is_dir())
}

fn run_git(folder: &Path, arguments: &[&str]) -> Option<Output> {
    let mut command = Command::new("git");
    command.args(arguments).current_dir(folder);
    // In a hook of Git, these are about another repository, or relative to another folder.
    for variable in [
        "GIT_DIR",
        "GIT_WORK_TREE",
        "GIT_INDEX_FILE",
        "GIT_LITERAL_PATHSPECS",
    ] {
        command.env_remove(variable);
    }
    command.env("GIT_TERMINAL_PROMPT", "0");
    command.stdin(Stdio::null()).output().ok()
}

fn text_of(output: &Output) -> Option<String> {
    let text = || String::from_utf8_lossy(&output.stdout).into_owned();
    output.status.success().then(text)
}

fn is_hidden(path: &str) -> bool {
    path.split('/').any(|name| name.starts_with('.'))
}

/// The input of an app, as paths in a repository.
#[derive(Default)]
struct AppPaths {
    /// Each is empty or ends with a slash.
    folders: BTreeSet<String>,
    files: BTreeSet<String>,
    /// The symbolic links that lead to the files.
    links: BTreeSet<String>,
    /// The submodules that are below the folders, or have some of the files.
    submodules: BTreeSet<String>,
    /// Whether some input is not in the repository.
    has_other_input: bool,
}

impl AppPaths {
    /// Whether the command would read a file if it existed.
    fn covers(&self, path: &str) -> bool {
        let extension = Path::new(path).extension().and_then(OsStr::to_str);
        let is_manifest = |it: &str| EXTENSIONS.iter().any(|one| it.eq_ignore_ascii_case(one));
        let mut below = self.folders.iter().filter_map(|it| path.strip_prefix(it));
        self.files.contains(path)
            || extension.is_some_and(is_manifest) && below.any(|it| !is_hidden(it))
    }

    /// Patterns for folders also match a commit that has only deleted a file.
    fn pathspecs(&self) -> Vec<String> {
        let mut all = Vec::new();
        for folder in &self.folders {
            let mut escaped = folder.clone();
            for letter in ['\\', '*', '?', '['] {
                escaped = escaped.replace(letter, &format!("\\{letter}"));
            }
            all.extend(EXTENSIONS.map(|it| format!(":(glob,icase){escaped}**/*.{it}")));
            let below = self.files.iter().chain(&self.links);
            let mut below = below.filter_map(|it| it.strip_prefix(folder));
            if !below.any(is_hidden) {
                all.extend([".*", ".*/**"].map(|it| format!(":(exclude,glob){escaped}**/{it}")));
            }
        }
        let in_folders = Self {
            folders: self.folders.clone(),
            ..Self::default()
        };
        let others = self.files.iter().filter(|it| !in_folders.covers(it));
        all.extend(
            others
                .chain(&self.links)
                .chain(&self.submodules)
                .map(|it| format!(":(literal){it}")),
        );
        all
    }
}

struct GitRepository {
    root: PathBuf,
}

impl GitRepository {
    fn ask(&self, arguments: &[&str]) -> Option<String> {
        text_of(&run_git(&self.root, arguments)?)
    }

    fn name_of(&self, paths: &[PathBuf]) -> Option<VersionName> {
        let app = self.app_paths(paths)?;
        let pathspecs = app.pathspecs();
        let pathspecs = Vec::from_iter(pathspecs.iter().map(String::as_str));
        let last = self.last_commit(&pathspecs);
        let commit = last.or_else(|| self.last_commit(&[]))?;
        let revision = commit.revision.as_deref()?;
        if !self.is_committed(&app, &pathspecs)? {
            return Some(VersionName {
                revision: Some(format!("{revision}{DIRTY}")),
                ..VersionName::default()
            });
        }
        let remote = self.ask(&["remote", "get-url", "origin"]);
        let link = remote.and_then(|it| commit_link(it.trim(), revision));
        Some(VersionName { link, ..commit })
    }

    fn app_paths(&self, paths: &[PathBuf]) -> Option<AppPaths> {
        let relative = |path: &Path| {
            let real = real_path(path)?;
            let parts = real.strip_prefix(&self.root).ok()?.iter();
            let parts: Option<Vec<&str>> = parts.map(OsStr::to_str).collect();
            Some(parts?.join("/"))
        };
        let mut app = AppPaths::default();
        for folder in paths.iter().filter(|it| it.is_dir()) {
            let folder = relative(folder).map(|it| it + "/");
            let folder = folder.map(|it| it.trim_start_matches('/').to_owned());
            app.folders.extend(folder);
        }
        for file in located::files(paths).ok()? {
            let in_folder = |link: &Path| {
                let folder = relative(&Path::new(".").join(link.parent()?))?;
                let path = format!("{folder}/{}", link.file_name()?.to_str()?);
                Some(path.trim_start_matches('/').to_owned())
            };
            let links = file.ancestors().filter(|it| it.is_symlink());
            app.links.extend(links.filter_map(in_folder));
            let file = relative(&file);
            let folders = file
                .iter()
                .flat_map(|it| it.match_indices('/').map(|(at, _)| &it[..at]));
            let submodules = folders.filter(|it| self.root.join(it).join(".git").exists());
            app.submodules.extend(submodules.map(str::to_owned));
            app.has_other_input |= file.is_none();
            app.files.extend(file);
        }
        app.submodules.extend(self.submodules_below(&app.folders)?);
        Some(app)
    }

    fn submodules_below(&self, folders: &BTreeSet<String>) -> Option<Vec<String>> {
        let index = self.ask(&["ls-files", "-z", "--stage"])?;
        let entries = index
            .split('\0')
            .filter(|it| it.starts_with(SUBMODULE_MODE));
        let paths = entries.filter_map(|it| Some(it.split_once('\t')?.1));
        let is_read = |path: &&str| {
            folders
                .iter()
                .filter_map(|it| path.strip_prefix(it))
                .any(|it| !is_hidden(it))
        };
        Some(paths.filter(is_read).map(str::to_owned).collect())
    }

    fn last_commit(&self, pathspecs: &[&str]) -> Option<VersionName> {
        let log = [
            "log",
            "-1",
            "--no-show-signature",
            "--encoding=UTF-8",
            "--format=%H%x00%an%x00%s",
            "HEAD",
            "--",
        ];
        let text = self.ask(&[&["-c", "log.follow=false"], &log[..], pathspecs].concat())?;
        let parts = [keys::REVISION, keys::AUTHOR, keys::MESSAGE].into_iter();
        let parts = parts
            .map(str::to_owned)
            .zip(text.split('\0').map(str::to_owned));
        Some(VersionName::from_annotations(&parts.collect())).filter(|it| it.revision.is_some())
    }

    /// `git status` is silent about ignored files, and about those that it was told to assume unchanged. So Git must
    /// also list each file as an ordinary tracked one.
    fn is_committed(&self, app: &AppPaths, pathspecs: &[&str]) -> Option<bool> {
        let list = ["ls-files", "-z", "-v", "--recurse-submodules", "--"];
        let listed = self.ask(&[&list, pathspecs].concat())?;
        let listed = listed
            .split_terminator('\0')
            .map(|it| it.strip_prefix("H "));
        let Some(tracked) = listed.collect::<Option<BTreeSet<_>>>() else {
            return Some(false);
        };
        let status = [
            "--no-optional-locks",
            "-c",
            "core.fileMode=false",
            "status",
            "--porcelain",
            "--untracked-files=no",
            "--ignore-submodules=untracked",
            "--",
        ];
        let mut read = app.files.iter().chain(&app.links);
        Some(
            !app.has_other_input
                && read.all(|it| tracked.contains(it.as_str()))
                && self.ask(&[&status, pathspecs].concat())?.is_empty(),
        )
    }
}

/// The link is built from a known host and a plain path, so that no credentials of the remote can get into it.
pub(super) fn commit_link(remote: &str, revision: &str) -> Option<String> {
    let url = match remote.contains("://") {
        true => Url::parse(remote),
        false => Url::parse(&format!("ssh://{}", remote.replacen(':', "/", 1))),
    };
    let url = url.ok()?;
    let is_host = |host: &str| {
        url.host_str()
            .is_some_and(|it| it.eq_ignore_ascii_case(host))
    };
    let (host, page) = COMMIT_PAGES.into_iter().find(|(host, _)| is_host(host))?;
    let path = url.path().trim_matches('/');
    let path = path.strip_suffix(".git").unwrap_or(path);
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "._-/".contains(it);
    (path.contains('/') && path.chars().all(is_plain))
        .then(|| format!("https://{host}/{path}/{page}/{revision}"))
}
