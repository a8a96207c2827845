//! The annotations of ingress-nginx, and what skep makes of each. The manual's table is generated from this list.

use self::OptionSupport::{Guard, Honoured, Missing, MissingGuard, Needless};

/// The level of support for an annotation of ingress-nginx.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionSupport {
    /// Implemented. An invalid value is reported, and ignored.
    Honoured,
    /// Implemented, and restricts access: an invalid value closes the routes.
    Guard,
    /// The option tunes a part of nginx that skep does not have, and no response depends on it.
    Needless,
    /// Not implemented; an event reports that.
    Missing,
    /// The option restricts access and is not implemented, so it closes the routes.
    MissingGuard,
}

/// Names after [`skep_api::Ingress::OPTION`], separated by spaces, with their support and a note for the manual.
#[rustfmt::skip]
pub const OPTIONS: &[(&str, OptionSupport, &str)] = &[
    ("rewrite-target use-regex x-forwarded-prefix upstream-vhost", Honoured, "a target that is a URL redirects"),
    ("app-root permanent-redirect permanent-redirect-code temporal-redirect temporal-redirect-code", Honoured, ""),
    ("ssl-redirect", Honoured, "by default, hosts with a certificate redirect to HTTPS"),
    ("server-alias from-to-www-redirect", Honoured, "aliases are names or wildcards, not patterns"),
    ("backend-protocol", Honoured, "by default HTTP, or what the port's `appProtocol` says; no `FCGI`"),
    ("proxy-body-size proxy-request-buffering", Honoured, "by default 1 MiB, and on"),
    ("proxy-connect-timeout proxy-send-timeout proxy-read-timeout", Honoured, "by default 5 s, 60 s and 60 s"),
    ("proxy-next-upstream proxy-next-upstream-tries proxy-next-upstream-timeout", Honoured, "by default `error timeout`, and 3 tries; at most 10"),
    ("default-backend custom-http-errors disable-proxy-intercept-errors", Honoured, "error pages need `default-backend`"),
    ("upstream-hash-by affinity session-cookie-name session-cookie-path session-cookie-domain session-cookie-max-age \
      session-cookie-expires session-cookie-samesite session-cookie-secure", Honoured, ""),
    ("canary canary-weight canary-weight-total canary-by-header canary-by-header-value canary-by-cookie", Honoured, ""),
    ("enable-cors cors-allow-methods cors-allow-headers cors-expose-headers cors-max-age", Honoured, ""),
    ("limit-burst-multiplier limit-allowlist limit-whitelist", Honoured, ""),
    ("enable-access-log", Honoured, "off by default"),
    ("allowlist-source-range whitelist-source-range denylist-source-range limit-rps limit-rpm force-ssl-redirect \
      cors-allow-origin cors-allow-credentials satisfy", Guard, ""),
    ("auth-type auth-secret auth-secret-type auth-realm", Guard, "only `basic`"),
    ("auth-url auth-method auth-response-headers auth-request-redirect auth-signin auth-signin-redirect-param \
      auth-always-set-cookie", Guard, ""),
    ("auth-tls-secret auth-tls-verify-client auth-tls-verify-depth auth-tls-match-cn auth-tls-error-page \
      auth-tls-pass-certificate-to-upstream", Guard, "for all paths of the host"),
    ("ssl-passthrough", Guard, "needs no flag of the controller"),
    ("configuration-snippet auth-snippet", Guard, "only directives that set headers"),
    ("proxy-buffering proxy-buffer-size proxy-buffers-number proxy-busy-buffers-size proxy-max-temp-file-size \
      client-body-buffer-size", Needless, "responses are streamed"),
    ("auth-keepalive auth-keepalive-requests auth-keepalive-share-vars auth-keepalive-timeout connection-proxy-header \
      proxy-http-version service-upstream load-balance affinity-mode session-cookie-change-on-failure", Needless,
      "endpoints take turns, on connections of HTTP/1.1 that are kept alive"),
    ("enable-global-auth enable-rewrite-log http2-push-preload ssl-prefer-server-ciphers", Needless, ""),
    ("auth-cache-key auth-cache-duration", Missing, "the service is asked for each request"),
    ("custom-headers", Missing, "write them in `configuration-snippet`"),
    ("proxy-redirect-from proxy-redirect-to proxy-cookie-domain proxy-cookie-path preserve-trailing-slash relative-redirects \
      use-port-in-redirects limit-rate limit-rate-after mirror-target mirror-host mirror-request-body \
      upstream-hash-by-subset upstream-hash-by-subset-size affinity-canary-behavior canary-by-header-pattern \
      session-cookie-conditional-samesite-none fastcgi-index fastcgi-params-configmap ssl-ciphers proxy-ssl-ciphers \
      proxy-ssl-name proxy-ssl-protocols proxy-ssl-server-name proxy-ssl-verify-depth enable-opentelemetry \
      opentelemetry-operation-name opentelemetry-trust-incoming-span modsecurity-transaction-id stream-snippet", Missing, ""),
    ("auth-proxy-set-headers proxy-ssl-secret proxy-ssl-verify \
      limit-connections global-rate-limit server-snippet enable-modsecurity enable-owasp-core-rules modsecurity-snippet",
      MissingGuard, ""),
];

/// The support of an option; `None` for a name that ingress-nginx does not have.
pub fn support(option: &str) -> Option<OptionSupport> {
    let mut rows = OPTIONS.iter();
    let row = rows.find(|(names, ..)| names.split(' ').any(|name| name == option));
    row.map(|(_, support, _)| *support)
}

/// The option that an unknown name probably stands for.
pub fn meant_option(name: &str) -> Option<&'static str> {
    let names = OPTIONS.iter().flat_map(|(names, ..)| names.split(' '));
    let near = names.filter(|other| other.len().abs_diff(name.len()) <= 3);
    support(name).map_or_else(|| skep_api::closest(name, near), |_| None)
}
