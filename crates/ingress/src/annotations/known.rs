//! Annotations of ingress-nginx that are invalid or not implemented.

/// True for implemented annotations that restrict access, so that ignoring an invalid value would be a security problem.
pub(super) fn is_guard(name: &str) -> bool {
    const GUARDS: [&str; 8] = [
        "allowlist-source-range",
        "cors-allow-credentials",
        "cors-allow-origin",
        "denylist-source-range",
        "force-ssl-redirect",
        "limit-rpm",
        "limit-rps",
        "whitelist-source-range",
    ];
    GUARDS.contains(&name)
}

/// True if ignoring the annotation does not change responses.
pub(super) fn is_harmless(name: &str, value: &str) -> bool {
    const HARMLESS: [&str; 17] = [
        "affinity-mode",
        "client-body-buffer-size",
        "connection-proxy-header",
        "enable-access-log",
        "enable-global-auth",
        "enable-opentelemetry",
        "enable-opentracing",
        "enable-rewrite-log",
        "http2-push-preload",
        "load-balance",
        "proxy-http-version",
        "proxy-max-temp-file-size",
        "proxy-next-upstream-timeout",
        "proxy-next-upstream-tries",
        "proxy-request-buffering",
        "service-upstream",
        "ssl-prefer-server-ciphers",
    ];
    let is_off = ["", "false", "off"].contains(&value.trim());
    is_off || name.starts_with("proxy-buffer") || HARMLESS.contains(&name)
}
