//! The steps that the server carries out.

/// A step that needs I/O, the clock, or the request: its author, its subresource or the stored object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerStep {
    /// Keeps the marks that the author may not write as they are stored. It precedes the webhooks, which are the administrator's.
    Marks,
    /// Runs the mutating admission policies and webhooks, which see a new object with its defaults.
    MutatingAdmissionWebhook,
    /// Records the field managers, as they were before the webhooks' changes.
    ManagedFields,
    /// Refuses mutual TLS for a namespace whose nodes cannot provide it.
    MutualTls,
    /// Keeps the second interfaces of a stored pod.
    NetworkAssignment,
    /// Keeps the digests to which image policies have pinned the tags of the stored object.
    ImagePins,
    /// Applies the Pod Security Standards to a pod that gets other images or more containers.
    PodSecurityUpdate,
    /// Refuses roles, bindings and other objects that exceed the rights of their author.
    PrivilegeEscalation,
    /// Refuses reserved names, fields that a new object must not have, and changes of immutable fields.
    ObjectValidation,
    /// Gives a new object its uid, its creation time and its generated name.
    ObjectIdentity,
    /// Annotates the audit event. It also runs after a refusal by a step from `PrivilegeEscalation` on.
    PodSecurityAudit,
    /// Evaluates the CEL rules of the object's schema, and checks the object's own expressions.
    ValidationRules,
    /// Checks the ports, addresses and hosts that the object takes beyond its namespace.
    NamespacePrivileges,
    /// Checks and pins images. It follows the built-in rules, so that a write which they refuse asks no registry.
    ImagePolicy,
    /// Evaluates the validating admission policies.
    ValidatingAdmissionPolicy,
    /// Calls the validating webhooks.
    ValidatingAdmissionWebhook,
}
