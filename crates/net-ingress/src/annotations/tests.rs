use skep_net_gateway::nginx;

use super::*;

const PREFIX: &str = Ingress::OPTION;

fn read(annotations: &[(&str, &str)]) -> (Options, Vec<String>) {
    let mut ingress = Ingress::default();
    ingress.metadata.annotations = annotations
        .iter()
        .map(|(name, value)| (format!("{PREFIX}{name}"), (*value).to_owned()))
        .collect();
    let (options, warnings) = Options::read(&ingress);
    let warnings = warnings
        .into_iter()
        .map(|warning| format!("{}: {}", warning.reason, warning.message.replace(PREFIX, "")))
        .collect();
    (options, warnings)
}

#[test]
fn options_are_read_as_ingress_nginx_reads_them() {
    let (options, warnings) = read(&[
        ("backend-protocol", "grpc"),
        ("limit-burst-multiplier", "2"),
        ("limit-rps", "10"),
        ("permanent-redirect", "https://b.com"),
        ("permanent-redirect-code", "308"),
        ("proxy-body-size", "8m"),
        ("proxy-buffering", "on"),
        ("proxy-read-timeout", "3600"),
        ("ssl-redirect", "false"),
        ("whitelist-source-range", "10.0.0.0/8,192.168.0.0/16"),
    ]);
    assert_eq!(warnings, [""; 0]);
    assert_eq!(options.protocol, Some(Protocol::Http2));
    assert_eq!(options.redirect.as_ref().unwrap().0, 308);
    assert_eq!(options.body_max, Some(8 << 20));
    assert_eq!(options.read_timeout, Duration::from_secs(3600));
    assert_eq!((options.allowed.len(), options.limits.len()), (2, 1));
    assert!(!options.https_redirect && options.refused.is_none());
}

#[test]
fn unknown_guards_close_the_routes_and_other_annotations_do_not() {
    let (options, warnings) = read(&[
        ("proxy-ssl-secret", "shop/ca"),
        ("custom-errors", "404"),
        ("enable-modsecurity", "false"),
        ("proxy-body-size", "much"),
    ]);
    assert!(options.refused.unwrap().contains("proxy-ssl-secret"));
    assert_eq!(options.body_max, Some(1 << 20));
    assert_eq!(
        warnings,
        [
            "Ignored: annotation custom-errors: skep does not know it: it has no effect",
            "Ignored: annotation proxy-body-size: `much`: write a size such as 8m: it has no effect",
            "Refused: annotation proxy-ssl-secret: skep does not implement it: its routes are not served, as it guards them",
        ]
    );
}

#[test]
fn a_guard_with_a_wrong_value_closes_the_routes() {
    for (name, value) in [
        ("whitelist-source-range", "office"),
        ("limit-rps", "few"),
        ("force-ssl-redirect", "yes please"),
        ("cors-allow-origin", "a\nb"),
        ("cors-allow-origin", "$http_referer"),
        ("auth-type", "basic"),
        ("auth-type", "digest"),
        ("auth-secret", "users"),
        ("auth-signin", "https://a.com/"),
        ("auth-url", "http://$http_x_host/"),
        ("auth-url", "http://a.com/$secret"),
        ("configuration-snippet", "add_header A $upstream_addr;"),
        ("configuration-snippet", "deny all;"),
        ("satisfy", "some"),
        ("auth-tls-secret", "bank/ca"),
        ("auth-tls-verify-client", "on"),
        ("auth-tls-match-cn", "CN=ann"),
    ] {
        let (options, warnings) = read(&[(name, value)]);
        assert!(options.refused.is_some(), "{name}");
        assert_eq!(warnings.len(), 1, "{name}");
    }
}

fn listed() -> impl Iterator<Item = (&'static str, OptionSupport)> {
    let rows = nginx::OPTIONS.iter();
    rows.flat_map(|(names, support, _)| names.split(' ').map(|name| (name, *support)))
}

#[test]
fn the_list_of_options_matches_the_implementation() {
    for (name, support) in listed() {
        let error = Options::default().set(name, "1", &Ingress::default()).err();
        let is_implemented = matches!(support, OptionSupport::Honoured | OptionSupport::Guard);
        assert_eq!(
            !matches!(error, Some(AnnotationError::Name)),
            is_implemented,
            "{name}"
        );
        let (options, warnings) = read(&[(name, "1")]);
        if !is_implemented {
            assert_eq!(warnings.is_empty(), support == OptionSupport::Needless, "{name}");
            assert_eq!(
                options.refused.is_some(),
                support == OptionSupport::MissingGuard,
                "{name}"
            );
        }
    }
}

/// `UPDATE_EXPECT=1` writes the page.
#[test]
fn the_manual_has_the_list_of_options() {
    let mut page = format!(
        "# Annotations of ingress-nginx\n\nGenerated from `nginx::OPTIONS`. Each name has the prefix `{PREFIX}`; [Ingress](../network/ingress.md) explains them.\n"
    );
    for (wanted, title) in [
        (
            OptionSupport::Honoured,
            "Honoured\n\nAn invalid value is ignored, with an event.",
        ),
        (
            OptionSupport::Guard,
            "Honoured guards\n\nAn invalid value closes the routes.",
        ),
        (
            OptionSupport::Needless,
            "Not needed\n\nThese tune parts of nginx that skep does not have, and are ignored.",
        ),
        (
            OptionSupport::Missing,
            "Not implemented\n\nThese have no effect, which an event says.",
        ),
        (
            OptionSupport::MissingGuard,
            "Guards that are not implemented\n\nThese close the routes.",
        ),
    ] {
        page += &format!("\n## {title}\n\n| annotations | note |\n|---|---|\n");
        for (names, _, note) in nginx::OPTIONS.iter().filter(|(_, support, _)| *support == wanted) {
            page += &format!("| `{}` | {note} |\n", names.replace(' ', "`, `"));
        }
    }
    expect_test::expect_file!["../../../../docs/reference/ingress-annotations.md"].assert_eq(&page);
}
