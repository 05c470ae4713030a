//! The formats of `--output`.

use serde::Serialize;
use windlass_frontend::{Failure, stdio};

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Output {
    /// Human-readable text.
    Table,
    /// Human-readable text with more details.
    Wide,
    /// JSON. With --watch, each change is one line.
    Json,
    /// The same data as YAML. With --watch, each change is one document.
    Yaml,
    /// Only the names, in the form that kubectl accepts.
    Name,
}

impl Output {
    /// Whether the format is human-readable.
    pub(crate) const fn is_text(self) -> bool {
        matches!(self, Self::Table | Self::Wide)
    }

    pub(crate) const fn is_wide(self) -> bool {
        matches!(self, Self::Wide)
    }

    /// Prints a result in this format.
    pub(crate) fn print(
        self,
        text: &str,
        view: &impl Serialize,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), Failure> {
        stdio::print(&match self {
            Self::Table | Self::Wide => text.to_owned(),
            Self::Json => serde_json::to_string_pretty(view)? + "\n",
            Self::Yaml => json_to_yaml(&serde_json::to_string(view)?)?,
            Self::Name => names.into_iter().map(|name| name + "\n").collect(),
        })
    }
}

/// Converts JSON to YAML, and keeps the order of its fields.
pub(crate) fn json_to_yaml(json: &str) -> Result<String, Failure> {
    let mut fields = serde_json::Deserializer::from_str(json);
    Ok(windlass_files::yaml::write_typed(
        &serde_transcode::Transcoder::new(&mut fields),
    )?)
}
