//! Exact parsing of Kubernetes quantities (`1.5Gi`, `250m`, `2e3`).

use std::fmt;

/// A quantity in units of 10⁻⁹, the smallest that Kubernetes stores. Different texts for the same amount are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Quantity(i128);

/// Why a text is not a quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuantityError {
    /// The text is not a number with an optional suffix.
    Malformed,
    /// The amount is larger than about 10²⁹.
    OutOfRange,
}

impl fmt::Display for QuantityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Malformed => "is not a quantity",
            Self::OutOfRange => "is too large for a quantity",
        })
    }
}

impl std::error::Error for QuantityError {}

/// Decimal places of the smallest unit.
const SCALE: i64 = 9;

/// The factor of a suffix.
enum Factor {
    Ten(i64),
    Two(u32),
}

impl Quantity {
    /// Parses a quantity. Amounts smaller than 10⁻⁹ are rounded away from zero, as in Kubernetes.
    ///
    /// # Errors
    ///
    /// `text` is not a quantity, or is too large.
    pub fn parse(text: &str) -> Result<Self, QuantityError> {
        read(text).map(|(quantity, _)| quantity)
    }

    /// The amount in units of 10⁻⁹.
    #[must_use]
    pub const fn nanos(self) -> i128 {
        self.0
    }
}

/// A quantity in units of 10⁻⁹. None if the text is not a quantity, or is too fine or too large to be exact.
#[must_use]
pub fn nanos(text: &str) -> Option<i128> {
    let (quantity, is_exact) = read(text).ok()?;
    is_exact.then_some(quantity.0)
}

/// Parses a quantity, and returns whether it needed no rounding.
fn read(text: &str) -> Result<(Quantity, bool), QuantityError> {
    let (negative, unsigned) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    let number_end = unsigned
        .find(|c: char| !c.is_ascii_digit() && c != '.')
        .unwrap_or(unsigned.len());
    let (number, suffix) = unsigned.split_at(number_end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') || (whole.is_empty() && fraction.is_empty()) {
        return Err(QuantityError::Malformed);
    }
    let factor = factor(suffix)?;
    let mantissa = digits(whole, fraction)?;
    let places = i64::try_from(fraction.len()).map_err(|_| QuantityError::OutOfRange)?;
    let (amount, is_exact) = match factor {
        Factor::Ten(exponent) => shift(mantissa, exponent + SCALE - places),
        Factor::Two(exponent) => mantissa
            .checked_mul(1_i128 << exponent)
            .ok_or(QuantityError::OutOfRange)
            .and_then(|scaled| shift(scaled, SCALE - places)),
    }?;
    let amount = if negative { -amount } else { amount };
    Ok((Quantity(amount), is_exact))
}

fn factor(suffix: &str) -> Result<Factor, QuantityError> {
    Ok(match suffix {
        "n" => Factor::Ten(-9),
        "u" => Factor::Ten(-6),
        "m" => Factor::Ten(-3),
        "" => Factor::Ten(0),
        "k" => Factor::Ten(3),
        "M" => Factor::Ten(6),
        "G" => Factor::Ten(9),
        "T" => Factor::Ten(12),
        "P" => Factor::Ten(15),
        "E" => Factor::Ten(18),
        "Ki" => Factor::Two(10),
        "Mi" => Factor::Two(20),
        "Gi" => Factor::Two(30),
        "Ti" => Factor::Two(40),
        "Pi" => Factor::Two(50),
        "Ei" => Factor::Two(60),
        _ => {
            let exponent = suffix
                .strip_prefix(['e', 'E'])
                .ok_or(QuantityError::Malformed)?;
            let unsigned = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
            if unsigned.is_empty() || !unsigned.bytes().all(|b| b.is_ascii_digit()) {
                return Err(QuantityError::Malformed);
            }
            let exponent: i32 = exponent.parse().map_err(|_| QuantityError::OutOfRange)?;
            Factor::Ten(i64::from(exponent))
        }
    })
}

fn digits(whole: &str, fraction: &str) -> Result<i128, QuantityError> {
    whole
        .bytes()
        .chain(fraction.bytes())
        .try_fold(0_i128, |sum, digit| {
            sum.checked_mul(10)?.checked_add(i128::from(digit - b'0'))
        })
        .ok_or(QuantityError::OutOfRange)
}

/// `amount × 10^exponent` for an amount that is not negative, rounded up, and whether that is exact.
fn shift(amount: i128, exponent: i64) -> Result<(i128, bool), QuantityError> {
    if amount == 0 {
        return Ok((0, true));
    }
    let power = u32::try_from(exponent.unsigned_abs())
        .ok()
        .and_then(|places| 10_i128.checked_pow(places));
    match (power, exponent >= 0) {
        (Some(power), true) => amount
            .checked_mul(power)
            .map(|amount| (amount, true))
            .ok_or(QuantityError::OutOfRange),
        (None, true) => Err(QuantityError::OutOfRange),
        (Some(power), false) => Ok(((amount - 1) / power + 1, amount % power == 0)),
        (None, false) => Ok((1, false)),
    }
}

/// A size such as `2Gi`, in whole bytes.
#[doc(hidden)]
#[must_use]
pub fn bytes(text: &str) -> Option<u64> {
    u64::try_from(nanos(text)? / 1_000_000_000).ok()
}
