//! `skep can-reach`: whether a connection is allowed, and which policy decides.

use std::process::ExitCode;

use clap::Args;
use skep_client::Context;
use skep_proto::{CanReachRequest, CanReachResponse};

use crate::output;

/// Arguments of `skep can-reach`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep can-reach pod/web-0 pod/db-0:5432
  skep can-reach pod/web-0 service/db
  skep can-reach pod/web-0 db.shop:sql
  skep can-reach pod/shop/web-0 10.0.0.7:53/udp
  skep can-reach 192.168.1.20 service/shop/web:80
  skep can-reach 192.168.1.20 node/n1:30080
  skep can-reach 192.168.1.20 https://shop.example.com/cart
  skep can-reach 192.168.1.20 gateway/front:5432
  skep can-reach pod/web-0 api.example.com:443")]
pub(crate) struct CanReachArgs {
    /// Who connects: pod/NAME, pod/NAMESPACE/NAME, node/NAME or an IP address
    from: String,
    /// To whom: pod/NAME:PORT, service/NAME:PORT, gateway/NAME:PORT, node/NAME:PORT, an IP address, a DNS name or a URL; ports have numbers or names
    to: String,
}

/// Says yes or no, and why; ends with 1 for no.
///
/// # Errors
/// Where the ends cannot be read or the server cannot be reached.
pub(crate) async fn run(args: CanReachArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = CanReachRequest {
        from: args.from,
        to: args.to,
        namespace: ctx.namespace().to_owned(),
    };
    let response = ctx.client().await?.can_reach(request).await?.into_inner();
    output::write(&shown(&response))?;
    Ok(if response.reaches {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn shown(response: &CanReachResponse) -> String {
    let mut text = if response.reaches { "yes\n" } else { "no\n" }.to_owned();
    for reason in &response.reasons {
        text += &format!("  {reason}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_comes_before_its_reasons() {
        let mut response = CanReachResponse {
            reaches: false,
            reasons: vec!["there is no Pod shop/web".to_owned()],
        };
        assert_eq!(shown(&response), "no\n  there is no Pod shop/web\n");
        response.reaches = true;
        response.reasons.clear();
        assert_eq!(shown(&response), "yes\n");
    }
}
