//! The sender of a request, and its groups.

const AUTHENTICATED: &str = "system:authenticated";
pub(crate) const MASTERS: &str = "system:masters";
const ACCOUNTS: &str = "system:serviceaccounts";
/// The user in the kubeconfig that a server generates.
pub(crate) const ADMIN: &str = "admin";

#[derive(Clone, Debug, Default)]
pub(crate) struct RequestUser {
    pub(crate) name: String,
    pub(crate) groups: Vec<String>,
}

impl RequestUser {
    /// A user with the groups that follow from its name.
    pub(crate) fn named(name: &str) -> Self {
        let mut groups = vec![AUTHENTICATED.to_owned()];
        if name == ADMIN {
            groups.push(MASTERS.to_owned());
        }
        let account = name.strip_prefix("system:serviceaccount:");
        if let Some((namespace, _)) = account.and_then(|account| account.split_once(':')) {
            groups.extend([ACCOUNTS.to_owned(), format!("{ACCOUNTS}:{namespace}")]);
        }
        let name = name.to_owned();
        Self { name, groups }
    }

    /// Impersonated groups replace those that follow from the name.
    pub(crate) fn impersonated(name: &str, mut groups: Vec<String>) -> Self {
        if groups.is_empty() {
            return Self::named(name);
        }
        if !groups
            .iter()
            .any(|it| it == AUTHENTICATED || it == "system:unauthenticated")
        {
            groups.push(AUTHENTICATED.to_owned());
        }
        let name = name.to_owned();
        Self { name, groups }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn impersonated_groups_replace_those_of_the_name() {
        for (name, groups, expected) in [
            ("bob", "", "system:authenticated"),
            ("bob", "blue red", "blue red system:authenticated"),
            (
                "bob",
                "system:authenticated blue",
                "system:authenticated blue",
            ),
            ("bob", "system:unauthenticated", "system:unauthenticated"),
            ("admin", "blue", "blue system:authenticated"),
            (
                "system:serviceaccount:a:s",
                "blue",
                "blue system:authenticated",
            ),
        ] {
            let groups = groups.split_whitespace().map(str::to_owned).collect();
            let user = RequestUser::impersonated(name, groups);
            assert_eq!(user.groups.join(" "), expected, "{name}");
        }
    }
}
