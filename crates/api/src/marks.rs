//! The labels, annotations and conditions of `windlass place`, and of updates that need more than an apply.

/// Label of an envelope from `windlass place`: the name of its app.
pub const APP: &str = "windlass.dev/app";
/// Label of such an envelope: a digest of its content. A placement lists the digests of its version in a selector.
pub const CONTENT: &str = "windlass.dev/content";
/// Annotation of such an envelope: the reserved namespaces that its objects may be in, separated by commas.
pub const RESERVED_NAMESPACES: &str = "windlass.dev/reserved-namespaces";

/// Annotation of an envelope in a snapshot: its author had the rights for its Roles, RoleBindings and quotas. Only the
/// hub sets it.
pub const AUTHOR_CHECKED: &str = "windlass.dev/author-checked";
/// Annotation with which an administrator answers for an envelope that is older than the check of authors.
pub const CONFIRMED: &str = "windlass.dev/confirmed";

/// Annotation of an object, a placement or an Addon. If it is `true`, an object without data is deleted and created
/// again when an immutable field changes.
pub const ALLOW_RECREATE: &str = "windlass.dev/allow-recreate";
/// Annotation of a DaemonSet. If it is `true`, the DaemonSet is available even if a version takes all its Pods.
pub const ALLOW_NO_PODS: &str = "windlass.dev/allow-no-pods";
/// Annotation of a DaemonSet on a cluster: how many Pods it had before its nodes were chosen differently. It is removed
/// once the new choice finds a node.
pub const HAD_PODS: &str = "windlass.dev/had-pods";
/// Annotation of an object on a cluster: JSON pointers to the keys that controllers have added to atomic maps.
pub const KEPT_KEYS: &str = "windlass.dev/kept-keys";

/// Annotation of a master snapshot: the objects that belong to its app, and that it doesn't contain.
pub const RELATED: &str = "windlass.dev/related";
/// Condition of a binding and of a placement: a cluster lacks some of these objects.
pub const RESOURCES_MISSING: &str = "ResourcesMissing";
