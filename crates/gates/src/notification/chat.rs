//! Messages for chat services. They quote what users and clusters have written, so each service gets text that can't
//! become markup or mention anybody.

use serde_json::{Value, json};
use windlass_api::class::NotificationEvent;
use windlass_api::text;
use windlass_api::version::is_link;

use super::Notice;

/// Discord's limit is this many characters, also at its address for Slack's format. This counts bytes.
const LONGEST: usize = 2000;
/// A longer title or command is cut, so that the details always have some room.
const LONGEST_LINE: usize = 750;
/// How many images a message names.
const NAMED_IMAGES: usize = 5;
/// The flag of a Discord message that keeps links from getting previews.
const SUPPRESS_EMBEDS: u32 = 1 << 2;
/// A zero-width space. It separates characters that would be markup together.
const BREAK: char = '\u{200b}';

pub(super) fn slack_payload(notice: &Notice, channel: Option<&str>) -> Value {
    let text = message_lines(notice, escape_for_slack).join("\n");
    let mut message =
        json!({ "text": text, "parse": "none", "unfurl_links": false, "unfurl_media": false });
    if let Some(channel) = channel {
        message["channel"] = channel.into();
    }
    message
}

pub(super) fn discord_payload(notice: &Notice) -> Value {
    let content = message_lines(notice, escape_for_discord).join("\n");
    json!({ "content": content, "allowed_mentions": { "parse": [] }, "flags": SUPPRESS_EMBEDS })
}

/// A TextBlock would read Markdown, and a TextRun does not.
pub(super) fn teams_payload(notice: &Notice) -> Value {
    let block = |run: Value| json!({ "type": "RichTextBlock", "inlines": [run] });
    let title =
        json!({ "type": "TextRun", "text": one_line(&notice.data.title), "weight": "Bolder" });
    let details = details(notice).map(|it| json!({ "type": "TextRun", "text": one_line(&it) }));
    let mut body: Vec<Value> = [title].into_iter().chain(details).map(block).collect();
    body.push(json!({ "type": "RichTextBlock", "inlines": [
        { "type": "TextRun", "text": format!("{}: ", command_caption(notice)) },
        { "type": "TextRun", "text": one_line(&notice.data.command), "fontType": "Monospace" },
    ] }));
    let card = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4",
        "body": body, "msteams": { "width": "Full" },
    });
    let attachment = json!({ "contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": null, "content": card });
    json!({ "type": "message", "attachments": [attachment] })
}

const fn command_caption(notice: &Notice) -> &'static str {
    match notice.event {
        NotificationEvent::ApprovalNeeded => "To approve it",
        NotificationEvent::RunStarted | NotificationEvent::RollbackStarted => "To follow it",
        _ => "For details",
    }
}

fn details(notice: &Notice) -> impl Iterator<Item = String> {
    let (data, version) = (&notice.data, notice.data.version.as_ref());
    let noun = data.run.as_ref().map_or("Latest version", |_| "Version");
    let images = version.map(|it| &it.images).filter(|it| !it.is_empty());
    [
        data.message.clone(),
        // The message of a stuck run ends with the summary.
        data.summary
            .clone()
            .filter(|_| notice.event != NotificationEvent::RunStuck),
        version.and_then(|it| Some(format!("{noun} {}: {}", it.index, it.name.describe()?))),
        version.and_then(|it| it.name.link.clone()),
        images.map(|it| format!("Images: {}", text::some_of(it, NAMED_IMAGES))),
        data.changes.clone(),
        data.newer_version.clone(),
    ]
    .into_iter()
    .flatten()
}

/// The title, the details and the command, within [`LONGEST`]. The details share what room is left.
fn message_lines(notice: &Notice, escape: fn(&str) -> String) -> Vec<String> {
    let title = truncate_and_escape(&notice.data.title, LONGEST_LINE, escape);
    let command = truncate_and_escape(&notice.data.command, LONGEST_LINE, code_span);
    let next = format!("{}: {command}", command_caption(notice));
    let mut room = LONGEST - title.len() - next.len() - 1;
    let details: Vec<String> = details(notice).collect();
    let mut lines = vec![title];
    for (at, detail) in details.iter().enumerate() {
        let share = room / (details.len() - at);
        let later: usize = details[at + 1..]
            .iter()
            .map(|it| share.min(escape(it).len() + 1))
            .sum();
        let line = truncate_and_escape(detail, room - later - 1, escape);
        room -= line.len() + 1;
        lines.push(line);
    }
    lines.push(next);
    lines
}

/// Shortens a text before it is escaped, so that no escape is cut in two.
fn truncate_and_escape(text: &str, bytes: usize, escape: fn(&str) -> String) -> String {
    let mut length = text.len();
    loop {
        let escaped = escape(&text::shortened(text, length));
        if escaped.len() <= bytes || length == 0 {
            return escaped;
        }
        length = (length * bytes / escaped.len()).min(length - 1);
    }
}

fn one_line(text: &str) -> String {
    text.replace(|it: char| it.is_control() || it.is_whitespace(), " ")
}

/// Whether a text is one address, without characters that could end a link early.
fn is_plain_link(text: &str) -> bool {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || ":/._-?=&#%+".contains(it);
    is_link(text) && text.chars().all(is_plain)
}

/// Slack has no escape for its markup, and Mattermost reads the same message as Markdown. Both leave code alone.
fn escape_for_slack(text: &str) -> String {
    if is_plain_link(text) {
        // Mattermost previews a bare address, but not a link that has a text.
        let link = text.replace('&', "&amp;");
        format!("<{link}|{link}>")
    } else if may_be_markup(text) {
        code_span(text)
    } else {
        escape_links_and_mentions(text)
    }
}

/// Whether a line is more than words and harmless punctuation. Its start decides about headings, lists and quotes.
fn may_be_markup(line: &str) -> bool {
    let is_harmless = |it: char| it.is_alphanumeric() || " .,:;!?'\"()/-+=%&<>@…→".contains(it);
    let has_emoji = |word: &str| word.matches(':').count() > 1;
    line.starts_with(|it: char| !it.is_alphabetic())
        || !line.chars().all(is_harmless)
        || line.contains("://")
        || line.to_lowercase().contains("www.")
        || line.split([' ', '@']).any(has_emoji)
}

/// Slack has no way to put a backtick into code.
fn code_span(text: &str) -> String {
    format!("`{}`", escape_links_and_mentions(&text.replace('`', "'")))
}

/// Slack reads `<…>` even in code. Mattermost and Discord take a plain `@here` for a mention.
fn escape_links_and_mentions(text: &str) -> String {
    let (line, mut out) = (one_line(text), String::with_capacity(text.len()));
    for (at, letter) in line.char_indices() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '@' if !line[at..].starts_with("@sha256:") => out.extend([letter, BREAK]),
            ']' if line[at..].starts_with("](") => out.extend([letter, BREAK]),
            _ => out.push(letter),
        }
    }
    out
}

fn escape_for_discord(text: &str) -> String {
    // An escape would break an address, and these brackets keep the markup away from it.
    if is_plain_link(text) {
        return format!("<{text}>");
    }
    let mut out = String::with_capacity(text.len());
    let may_start_list =
        |it: char| it == '-' || it.is_ascii_digit() || it.is_whitespace() || it.is_control();
    out.extend(text.starts_with(may_start_list).then_some(BREAK));
    for letter in one_line(text).chars() {
        if r"\*_~`|[]<>#".contains(letter) {
            out.push('\\');
        }
        out.push(letter);
    }
    out
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use proptest::prelude::*;

    use super::*;

    fn notice(details: [Option<String>; 4]) -> Notice {
        let mut notice = Notice::test_notice("web", 0, Timestamp::UNIX_EPOCH);
        let data = &mut notice.data;
        [data.message, data.summary, data.changes, data.newer_version] = details;
        notice
    }

    proptest! {
        #[test]
        fn a_message_fits_discords_limit_and_keeps_its_title_command_and_all_details(
            details in proptest::array::uniform4(proptest::option::of("[a&@*é😀 \n]{1,700}")),
        ) {
            let count = details.iter().flatten().count();
            let notice = notice(details);
            for text in [&slack_payload(&notice, None)["text"], &discord_payload(&notice)["content"]] {
                let text = text.as_str().unwrap();
                prop_assert!(text.len() <= LONGEST, "{}", text.len());
                prop_assert!(text.starts_with(notice.title()) && text.ends_with("`kubectl describe pclass web`"));
                prop_assert_eq!(text.lines().filter(|line| !line.is_empty()).count(), count + 2);
            }
        }
    }

    #[test]
    fn name_of_a_version_stays_text_and_its_link_works() {
        let name = windlass_api::version::VersionName {
            revision: Some("v2".to_owned()),
            author: Some("<!channel> @here".to_owned()),
            message: Some("[a](b)".to_owned()),
            link: Some("https://a.example/b_c#d".to_owned()),
            chart_version: None,
        };
        let version = super::super::NoticeVersion {
            index: 3,
            name,
            images: vec!["web:2".to_owned()],
        };
        let notice = notice(Default::default()).with_version(Some(version));
        let lines = |text: &Value| Vec::from_iter(text.as_str().unwrap().lines())[1..4].join("|");
        assert_eq!(
            lines(&slack_payload(&notice, None)["text"]),
            "`Latest version 3: v2 by &lt;!channel&gt; @\u{200b}here: [a]\u{200b}(b)`|\
             <https://a.example/b_c#d|https://a.example/b_c#d>|Images: web:2"
        );
        assert_eq!(
            lines(&discord_payload(&notice)["content"]),
            r"Latest version 3: v2 by \<!channel\> @here: \[a\](b)|<https://a.example/b_c#d>|Images: web:2"
        );
        let card = &teams_payload(&notice)["attachments"][0]["content"];
        let run = json!({ "type": "TextRun", "text": "Latest version 3: v2 by <!channel> @here: [a](b)" });
        assert_eq!(card["body"][1]["inlines"], json!([run]));
    }

    #[test]
    fn line_that_could_be_markup_is_code_in_slacks_format() {
        for text in [
            "a **bold** word",
            "a *bold* _slanted_ ~struck~ word",
            "a [reference] link",
            "[reference]: /x",
            "see https://example.com/p.png",
            "see WWW.example.com",
            "# heading",
            "===",
            "---",
            "- item",
            "1. item",
            "    code",
            "a | table",
            "a #tag in ~channel",
            "an :emoji: image",
            "a $formula$",
            "a backslash \\",
        ] {
            assert_eq!(escape_for_slack(text), format!("`{text}`"));
        }
        for (text, expected) in [
            ("a ![p](/p.png)", "`a ![p]\u{200b}(/p.png)`"),
            ("a` **b** ```", "`a' **b** '''`"),
            ("a\n\u{2028}# b", "`a  # b`"),
            ("https://a.example/*b*", "`https://a.example/*b*`"),
            ("https://a.example|b", "`https://a.example|b`"),
        ] {
            assert_eq!(escape_for_slack(text), expected);
        }
    }

    #[test]
    fn title_and_command_can_not_add_markup() {
        let mut notice = notice(Default::default());
        notice.data.title = "Check **a** has failed".to_owned();
        notice.data.command = "approve `**a**`".to_owned();
        let command = "For details: `approve '**a**'`";
        assert_eq!(
            slack_payload(&notice, None)["text"],
            format!("`Check **a** has failed`\n{command}")
        );
        assert_eq!(
            discord_payload(&notice)["content"],
            format!("Check \\*\\*a\\*\\* has failed\n{command}")
        );
    }

    #[test]
    fn line_starts_no_list_in_discord() {
        for text in ["- item", "1. item", "  - item"] {
            assert_eq!(escape_for_discord(text), format!("{BREAK}{text}"));
        }
    }

    #[test]
    fn what_a_user_has_written_stays_text() {
        let notice = notice([
            Some("[a](https://b) <@1> *c*\n# d".to_owned()),
            None,
            None,
            None,
        ]);
        let discord = discord_payload(&notice);
        let line = discord["content"].as_str().unwrap().lines().nth(1);
        assert_eq!(line, Some(r"\[a\](https://b) \<@1\> \*c\* \# d"));
        assert_eq!(discord["allowed_mentions"], json!({ "parse": [] }));
        let card = &teams_payload(&notice)["attachments"][0]["content"];
        assert_eq!(card["type"], "AdaptiveCard");
        let run = json!({ "type": "TextRun", "text": "[a](https://b) <@1> *c* # d" });
        assert_eq!(card["body"][1]["inlines"], json!([run]));
    }
}
