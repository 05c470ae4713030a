//! The connection to the hub, and its credentials.
//!
//! | module | purpose |
//! |---|---|
//! | `token` | whether and when a token is renewed; pure |
//! | `mounted` | the kubeconfig of `--hub-kubeconfig`, and the files that it names |
//! | `link` | one client for the life of the process, whatever its credentials are |
//! | `credentials` | chooses, stores and renews the token |

mod credentials;
mod link;
mod mounted;
mod token;

pub(crate) use credentials::HubCredentialManager;
pub(crate) use link::HubLink;
pub(crate) use token::CredentialValidity;
