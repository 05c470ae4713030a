//! Messages for chat services. They quote what users and clusters have written, so each service gets plain text that
//! mentions nobody.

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

pub(super) fn slack_payload(notice: &Notice, channel: Option<&str>) -> Value {
    let mut message = json!({ "text": message_lines(notice, escape_for_slack).join("\n") });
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
        data.summary.clone(),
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
    // A command has only names of objects and flags, and its backticks keep the markup of Discord away.
    let command = truncate_and_escape(&notice.data.command, LONGEST_LINE, escape_for_slack);
    let next = format!("{}: `{command}`", command_caption(notice));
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
    text.replace(char::is_control, " ")
}

fn escape_for_slack(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut previous = ' ';
    for letter in one_line(text).chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            // Mattermost treats a plain @channel as a mention. A zero-width space prevents that.
            '@' if !previous.is_ascii_alphanumeric() => out.push_str("@\u{200b}"),
            _ => out.push(letter),
        }
        previous = letter;
    }
    out
}

fn escape_for_discord(text: &str) -> String {
    // An escape would break an address, and these brackets keep the markup away from it.
    let is_plain = |it: char| it.is_ascii_alphanumeric() || ":/._-?=&#%+".contains(it);
    if is_link(text) && text.chars().all(is_plain) {
        return format!("<{text}>");
    }
    let mut out = String::with_capacity(text.len());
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
            "Latest version 3: v2 by &lt;!channel&gt; @\u{200b}here: [a](b)|https://a.example/b_c#d|Images: web:2"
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
