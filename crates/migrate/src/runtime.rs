//! The Pods of a Runtime. The operator of `62c5b1e` set no variables for Trussium's image.

/// Whether every operator has set this variable. Pods without the others keep running until their next change.
#[must_use]
pub fn is_in_all_pods(variable: &str) -> bool {
    !variable.starts_with("TRUSSIUM_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_variables_for_trussium_were_added() {
        for (variable, expected) in [
            ("RUNTIME_PORT", true),
            ("RUNTIME_PROVIDER_CREDENTIALS", true),
            ("TRUSSIUM_RUNTIME__PORT", false),
            ("TRUSSIUM_PROVIDER__API_KEY", false),
        ] {
            assert_eq!(is_in_all_pods(variable), expected, "{variable}");
        }
    }
}
