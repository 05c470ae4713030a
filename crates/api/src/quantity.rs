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
enum SuffixFactor {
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
        parse_with_exactness(text).map(|(quantity, _)| quantity)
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
    let (quantity, is_exact) = parse_with_exactness(text).ok()?;
    is_exact.then_some(quantity.0)
}

/// Parses a quantity, and returns whether it needed no rounding.
fn parse_with_exactness(text: &str) -> Result<(Quantity, bool), QuantityError> {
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
    let factor = parse_suffix(suffix)?;
    let mantissa = parse_mantissa(whole, fraction)?;
    let places = i64::try_from(fraction.len()).map_err(|_| QuantityError::OutOfRange)?;
    let (amount, is_exact) = match factor {
        SuffixFactor::Ten(exponent) => scale_by_power_of_ten(mantissa, exponent + SCALE - places),
        SuffixFactor::Two(exponent) => mantissa
            .checked_mul(1_i128 << exponent)
            .ok_or(QuantityError::OutOfRange)
            .and_then(|scaled| scale_by_power_of_ten(scaled, SCALE - places)),
    }?;
    let amount = if negative { -amount } else { amount };
    Ok((Quantity(amount), is_exact))
}

fn parse_suffix(suffix: &str) -> Result<SuffixFactor, QuantityError> {
    Ok(match suffix {
        "n" => SuffixFactor::Ten(-9),
        "u" => SuffixFactor::Ten(-6),
        "m" => SuffixFactor::Ten(-3),
        "" => SuffixFactor::Ten(0),
        "k" => SuffixFactor::Ten(3),
        "M" => SuffixFactor::Ten(6),
        "G" => SuffixFactor::Ten(9),
        "T" => SuffixFactor::Ten(12),
        "P" => SuffixFactor::Ten(15),
        "E" => SuffixFactor::Ten(18),
        "Ki" => SuffixFactor::Two(10),
        "Mi" => SuffixFactor::Two(20),
        "Gi" => SuffixFactor::Two(30),
        "Ti" => SuffixFactor::Two(40),
        "Pi" => SuffixFactor::Two(50),
        "Ei" => SuffixFactor::Two(60),
        _ => {
            let exponent = suffix
                .strip_prefix(['e', 'E'])
                .ok_or(QuantityError::Malformed)?;
            let unsigned = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
            if unsigned.is_empty() || !unsigned.bytes().all(|b| b.is_ascii_digit()) {
                return Err(QuantityError::Malformed);
            }
            let exponent: i32 = exponent.parse().map_err(|_| QuantityError::OutOfRange)?;
            SuffixFactor::Ten(i64::from(exponent))
        }
    })
}

fn parse_mantissa(whole: &str, fraction: &str) -> Result<i128, QuantityError> {
    whole
        .bytes()
        .chain(fraction.bytes())
        .try_fold(0_i128, |sum, digit| {
            sum.checked_mul(10)?.checked_add(i128::from(digit - b'0'))
        })
        .ok_or(QuantityError::OutOfRange)
}

/// `amount × 10^exponent` for an amount that is not negative, rounded up, and whether that is exact.
fn scale_by_power_of_ten(amount: i128, exponent: i64) -> Result<(i128, bool), QuantityError> {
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
#[must_use]
pub fn parse_byte_size(text: &str) -> Option<u64> {
    u64::try_from(nanos(text)? / 1_000_000_000).ok()
}
