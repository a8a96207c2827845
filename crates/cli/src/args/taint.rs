//! A taint as an argument, in kubectl's syntax.

use skep_api::{Taint, TaintEffect, names};

/// Parses `KEY=VALUE:EFFECT` or `KEY:EFFECT`.
///
/// # Errors
/// If the key, the value or the effect is invalid.
pub fn parse_taint(text: &str) -> Result<Taint, String> {
    let (name, effect) = text
        .rsplit_once(':')
        .ok_or("write KEY=VALUE:EFFECT, such as gpu=yes:NoSchedule")?;
    let effect = match effect {
        "NoSchedule" => TaintEffect::NoSchedule,
        "PreferNoSchedule" => TaintEffect::PreferNoSchedule,
        "NoExecute" => TaintEffect::NoExecute,
        other => {
            return Err(format!(
                "`{other}` is no effect: write NoSchedule, PreferNoSchedule or NoExecute"
            ));
        }
    };
    let (key, value) = name.split_once('=').unwrap_or((name, ""));
    if let Some(problem) = names::qualified_name(key).or_else(|| names::label_value(value)) {
        return Err(problem);
    }
    Ok(Taint {
        key: key.to_owned(),
        value: value.to_owned(),
        effect,
        ..Taint::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taints_are_written_as_kubectl_writes_them() {
        let gpu = parse_taint("gpu=yes:NoSchedule").unwrap();
        assert_eq!((gpu.key.as_str(), gpu.value.as_str()), ("gpu", "yes"));
        assert_eq!(
            parse_taint("edge:NoExecute").unwrap().effect,
            TaintEffect::NoExecute
        );
    }
}
