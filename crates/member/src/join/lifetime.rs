//! How long a ServiceAccount's token lives, and when it is renewed. The hub and the agent share these rules.

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;

pub(super) const NEVER: &str = "never";
/// The life of a short-lived token. EKS and AKS grant no more.
pub const SHORT: Duration = Duration::from_hours(24);
/// The life that is requested otherwise.
pub const LONG: Duration = Duration::from_hours(90 * 24);

/// When a token is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenLifetime {
    Unlimited,
    Limited {
        issued: Timestamp,
        expires: Timestamp,
    },
}

impl TokenLifetime {
    /// Reads what [`fmt::Display`] writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text.split_once('/') {
            Some((issued, expires)) => Some(Self::Limited {
                issued: issued.parse().ok()?,
                expires: expires.parse().ok()?,
            }),
            None => (text == NEVER).then_some(Self::Unlimited),
        }
    }

    #[must_use]
    pub const fn expiry(self) -> Option<Timestamp> {
        match self {
            Self::Unlimited => None,
            Self::Limited { expires, .. } => Some(expires),
        }
    }

    #[must_use]
    pub fn length(self) -> Option<Duration> {
        let Self::Limited { issued, expires } = self else {
            return None;
        };
        Some(Duration::try_from(expires.duration_since(issued)).unwrap_or_default())
    }

    /// When the token is due for renewal.
    #[must_use]
    pub fn renewal_time(self) -> Option<Timestamp> {
        let Self::Limited { issued, .. } = self else {
            return None;
        };
        issued.checked_add(renewal_age(self.length()?)).ok()
    }
}

impl fmt::Display for TokenLifetime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unlimited => f.write_str(NEVER),
            Self::Limited { issued, expires } => write!(f, "{issued}/{expires}"),
        }
    }
}

/// The age at which a token is renewed: half its life. The token that a cloud grants for a day or two is renewed after
/// a quarter, so that it outlasts an outage of a night.
#[must_use]
pub fn renewal_age(life: Duration) -> Duration {
    match (SHORT / 2..=SHORT * 2).contains(&life) {
        true => life / 4,
        false => life / 2,
    }
}

/// When the hub replaces a token that does not expire: at the same age as one for [`LONG`].
pub(super) fn unlimited_renewal_time(issued: Timestamp) -> Timestamp {
    let due = issued.checked_add(renewal_age(LONG));
    due.unwrap_or(Timestamp::MAX)
}

/// The life to request for the successor of a token. A short-lived token stays one.
#[must_use]
pub fn next_token_lifetime(life: Option<Duration>) -> Duration {
    match life.is_some_and(|life| life.abs_diff(SHORT) <= Duration::from_secs(60)) {
        true => SHORT,
        false => LONG,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_of_a_day_is_renewed_early_and_stays_short_lived() {
        let at = |hours: i64| Timestamp::from_second(hours * 3600).unwrap();
        for (hours, renewal, next) in [
            (2, 1, LONG),
            (24, 6, SHORT),
            (48, 12, LONG),
            (2160, 1080, LONG),
        ] {
            let (issued, expires) = (at(0), at(hours));
            let lifetime = TokenLifetime::Limited { issued, expires };
            assert_eq!(lifetime.renewal_time(), Some(at(renewal)), "{hours}");
            assert_eq!(next_token_lifetime(lifetime.length()), next, "{hours}");
            assert_eq!(TokenLifetime::parse(&lifetime.to_string()), Some(lifetime));
        }
        assert_eq!(
            TokenLifetime::parse("never").map(TokenLifetime::renewal_time),
            Some(None)
        );
        assert_eq!(TokenLifetime::parse("soon"), None);
    }
}
