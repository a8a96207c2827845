//! The commands that install files refuse the ciphertext of SOPS, as a pull does.

use super::{Site, map};

const VALUE: &str = "ENC[AES256_GCM,data:YQ==,iv:Yg==,tag:Yw==,type:str]";

#[test]
fn no_command_installs_an_encrypted_value() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    workstation.write("app/map.yaml", map("plain", VALUE));
    workstation.write("app/kustomization.yaml", "resources: [map.yaml]");
    workstation.write("plain.yaml", map("plain", "one"));
    workstation.write("values.yaml", format!("mark: '{VALUE}'"));
    workstation.write("secret.env", format!("MARK={VALUE}"));
    workstation.write(
        "compose.yaml",
        "services: {web: {image: '127.0.0.1/web:1', env_file: secret.env}}",
    );
    workstation.chart("shop", "1.0.0", &map("shop", "{{ .Values.mark }}"));
    workstation.chart("sealed", "1.0.0", &map("sealed", VALUE));
    let create = "bundle create --no-programs -o shop.bundle";
    workstation.ok(&format!(
        "skep {create} -f plain.yaml --chart shop; skep apply -f plain.yaml"
    ));
    for command in [
        "apply -f app/map.yaml",
        "apply -k app",
        "create -f app/map.yaml",
        "replace -f app/map.yaml",
        "stack deploy shop",
        "chart install shop shop -f values.yaml",
        "bundle install shop.bundle --values values.yaml",
        "bundle install shop.bundle --patch app/map.yaml",
        &format!("{create} -k app"),
        &format!("{create} --compose compose.yaml"),
        &format!("{create} --chart sealed"),
        &format!("{create} --chart shop --values values.yaml"),
    ] {
        workstation.refuses(&format!("skep {command}"), "is encrypted with SOPS");
    }
    workstation.has_maps("plain=one");
    workstation.ok("skep delete -k app");
    workstation.has_maps("");
}
