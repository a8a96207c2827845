//! Guards: annotations by which ingress controllers restrict access. Ignoring one would open the route.
//!
//! Vendors are many and add annotations with each release, so a guard is recognized by the words of its key.

use skep_api::{AuthUrl, Ingress};

use super::{HeaderDirective, OptionSupport, meant_option, support};

/// Domains of programs that read Ingresses without serving them.
const BYSTANDERS: &str = "argoproj.io cert-manager.io checksum external-dns.alpha.kubernetes.io fluxcd.io \
    gethomepage.dev helm.sh kubectl.kubernetes.io prometheus.io skep.io";

/// Words of a guard, in any domain. `*` stands for the rest of a word, `-` joins consecutive words.
const WORDS: &str = "auth auths *auth authn authz authent* authori* authelia oauth* oidc openid* jwt* saml sso ldap mtls \
    login password* htpasswd apikey* api-key* allow allowed allowlist* deny denied denylist* whitelist* white-list* \
    blacklist* black-list* blocklist* block-list* acl acls access-control access-list* access-polic* waf* modsec* \
    firewall* restrict* ratelimit* rate-limit* source-range* sourcerange* ip-filter* ipfilter* client-ca client-cert* \
    verify-client middleware*";

/// Parts of the domains of ingress controllers.
const PROXIES: &str = "ambassador apisix bfe caddy cilium citrix contour envoy f5.com gateway gloo haproxy \
    higress ingress istio kong nginx ngrok openshift pomerium proxy skipper traefik tyk voyager zalando";

/// Words of a guard in the domain of an ingress controller; other programs use them for other things.
const PROXY_WORDS: &str = "block* cidr* conditions config-backend config-frontend csrf filter* internal limit limits \
    methods modules passthrough plugin* policies policy predicate* private protect* security-group* skipper-routes \
    snippet* snis tls-options";

/// Words of options that look like guards and leave access as it is.
const HARMLESS: &str = "cors access-control-allow allow-http allow-websockets allow-spdy security-policy referrer-policy \
    ssl-policy negotiation-policy retry-policy lb-policy balanc* body-limit size-limit";

/// Words of options that restrict access when they are switched off.
const INVERTED: &str = "allow anonymous disable* no public skip";

/// The entry points of Traefik that stand for the public ports 80 and 443.
const PUBLIC_ENTRY_POINTS: &str = "http https web websecure";

/// The keys of an Ingress's annotations that restrict access in a way that skep does not implement.
pub fn unknown_guards(ingress: &Ingress) -> impl Iterator<Item = &str> {
    let annotations = ingress.metadata.annotations.iter();
    let guards = annotations.filter(|(key, value)| is_unknown_guard(key, value));
    guards.map(|(key, _)| key.as_str())
}

/// For an option that ingress-nginx has or may get: true if it is a guard that skep lacks, at least with this value.
fn is_missing_option(name: &str, value: &str) -> Option<bool> {
    match name {
        "auth-type" => Some(value != "basic"),
        "auth-url" => Some(AuthUrl::parse(value).is_err()),
        "configuration-snippet" | "auth-snippet" => Some(HeaderDirective::parse_all(value).is_err()),
        _ => {
            let known = support(name).map(|support| support == OptionSupport::MissingGuard);
            let is_login = |name: &str| name.starts_with("auth-");
            known.or_else(|| (is_login(name) || meant_option(name).is_some_and(is_login)).then_some(true))
        }
    }
}

fn is_unknown_guard(key: &str, stated: &str) -> bool {
    let value = stated.trim().to_ascii_lowercase();
    let is_off = is_listed("false off", &value);
    if value.is_empty() {
        return false;
    }
    let option = key.strip_prefix(Ingress::OPTION);
    if let Some(is_missing) = option.and_then(|name| is_missing_option(name, stated.trim())) {
        return is_missing && !is_off;
    }
    let (domain, name) = key.split_once('/').unwrap_or(("", key));
    let words = words(name);
    let has = |phrases: &str| has_phrase(&words, phrases);
    let is_within = |parent| {
        domain
            .strip_suffix(parent)
            .is_some_and(|rest: &str| rest.is_empty() || rest.ends_with('.'))
    };
    if BYSTANDERS.split_whitespace().any(is_within) || has(HARMLESS) && !has("auth* source-range* internal") {
        return false;
    }
    if option.is_some() {
        return !is_off && has(WORDS);
    }
    if has("public-unauthenticated") {
        return value != "true";
    }
    if (is_off || value == "none") && !has(INVERTED) {
        return false;
    }
    // In `auth.example.com` the first label names a function, in `auth.com` a company.
    let function = domain.split_once('.').filter(|(_, rest)| rest.contains('.'));
    let function = function.map_or_else(Vec::new, |(label, _)| self::words(label));
    let has_anywhere = |phrases: &str| has(phrases) || has_phrase(&function, phrases);
    let is_of_proxy = PROXIES.split_whitespace().any(|part| domain.contains(part));
    let is_private = || {
        let is_public = |entry: &str| is_listed(PUBLIC_ENTRY_POINTS, entry.trim());
        has("scheme") && value == "internal"
            || has("entrypoints entry-points") && !value.split(',').all(is_public)
    };
    has_anywhere(WORDS) || is_of_proxy && (has_anywhere(PROXY_WORDS) || is_private())
}

fn is_listed(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|listed| listed == word)
}

/// The words of `basic-auth`, `basic_auth` or `basicAuth`, in lower case.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower = false;
    for letter in name.chars() {
        if follows_lower && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        follows_lower = letter.is_ascii_lowercase();
        spaced.push(letter.to_ascii_lowercase());
    }
    let words = spaced.split(|letter: char| !letter.is_ascii_alphanumeric());
    words.map(str::to_owned).collect()
}

fn has_phrase(words: &[String], phrases: &str) -> bool {
    let fits = |(pattern, word): (&str, &String)| match pattern.split_once('*') {
        Some((start, end)) => word.starts_with(start) && word.ends_with(end),
        None => pattern == word,
    };
    phrases.split_whitespace().any(|phrase| {
        let mut runs = words.windows(phrase.split('-').count());
        runs.any(|run| phrase.split('-').zip(run).all(fits))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guards(annotations: &str) -> Vec<(&str, bool)> {
        let pairs = annotations
            .split_whitespace()
            .map(|one| one.split_once('=').unwrap_or((one, "x")));
        pairs
            .map(|(key, value)| (key, is_unknown_guard(key, value)))
            .collect()
    }

    #[test]
    fn guards_are_recognized_in_every_vendors_spelling() {
        let annotations = "
            traefik.ingress.kubernetes.io/router.middlewares traefik.ingress.kubernetes.io/router.tls.options
            traefik.ingress.kubernetes.io/router.entrypoints=web,vpn ingress.kubernetes.io/auth-type
            ingress.kubernetes.io/whitelist-source-range haproxy.org/allow-list haproxy.org/deny-list haproxy.org/client-ca
            haproxy.org/rate-limit-requests haproxy.org/backend-config-snippet haproxy-ingress.github.io/oauth
            haproxy-ingress.github.io/config-backend haproxy.router.openshift.io/ip_whitelist konghq.com/plugins
            plugins.konghq.com/x nginx.org/basic-auth-secret nginx.org/location-snippets nginx.org/limit-req-rate
            nginx.com/jwt-key appprotect.f5.com/app-protect-enable=True alb.ingress.kubernetes.io/auth-type=oidc
            alb.ingress.kubernetes.io/inbound-cidrs alb.ingress.kubernetes.io/scheme=internal
            alb.ingress.kubernetes.io/wafv2-acl-arn alb.ingress.kubernetes.io/security-groups
            appgw.ingress.kubernetes.io/use-private-ip=true projectcontour.io/auth-policy
            k8s.apisix.apache.org/blocklist-source-range k8s.apisix.apache.org/plugin-config-name zalando.org/skipper-filter
            zalando.org/skipper-predicate ingress.pomerium.io/policy ingress.pomerium.io/allow_any_authenticated_user=true
            ingress.pomerium.io/allow_public_unauthenticated_access=false ingress.cilium.io/tls-passthrough=enabled
            service.beta.kubernetes.io/load-balancer-source-ranges example.com/basicAuth example.com/ipAllowList
            example.com/require-authentication=true example.com/allow-anonymous=false auth.example.com/enabled=true auth-url
            nginx.ingress.kubernetes.io/auth-url nginx.ingress.kubernetes.io/auth-type=digest nginx.ingress.kubernetes.io/auth-new nginx.ingress.kubernetes.io/auht-url
            nginx.ingress.kubernetes.io/configuration-snippet=return; nginx.ingress.kubernetes.io/proxy-ssl-secret
            nginx.ingress.kubernetes.io/whitelist-source-ranges";
        let missed: Vec<_> = guards(annotations).into_iter().filter(|(_, is)| !is).collect();
        assert_eq!(missed, []);
    }

    #[test]
    fn other_annotations_and_guards_that_are_off_are_none() {
        let annotations = "
            traefik.ingress.kubernetes.io/router.entrypoints=web,websecure traefik.ingress.kubernetes.io/router.tls=true
            traefik.ingress.kubernetes.io/router.middlewares= alb.ingress.kubernetes.io/auth-type=none
            alb.ingress.kubernetes.io/scheme=internet-facing alb.ingress.kubernetes.io/ssl-policy konghq.com/strip-path=true
            haproxy.org/cors-allow-origin haproxy.org/load-balance kubernetes.io/ingress.class kubernetes.io/tls-acme=true
            kubernetes.io/ingress.allow-http=false ingress.pomerium.io/allow_public_unauthenticated_access=true
            cert-manager.io/private-key-rotation-policy helm.sh/resource-policy gethomepage.dev/widget.password
            checksum/auth-config example.com/author example.com/backup-policy login.gov/team
            policies.kyverno.io/last-applied-patches kubectl.kubernetes.io/last-applied-configuration
            nginx.ingress.kubernetes.io/whitelist-source-range nginx.ingress.kubernetes.io/cors-allow-origin
            nginx.ingress.kubernetes.io/limit-rps nginx.ingress.kubernetes.io/enable-modsecurity=false
            nginx.ingress.kubernetes.io/enable-global-auth=false nginx.ingress.kubernetes.io/auth-type=basic
            nginx.ingress.kubernetes.io/auth-url=http://a/b";
        let mistaken: Vec<_> = guards(annotations).into_iter().filter(|(_, is)| *is).collect();
        assert_eq!(mistaken, []);
    }
}
