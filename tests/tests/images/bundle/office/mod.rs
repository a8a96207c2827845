//! What the office learns of its sites, and what it can ask of them.

mod dark;
mod linked;
mod rehearsal;
mod released;
mod restored;

use skep_tests::{SLEEPER, eventually};

use super::{
    WITHIN,
    channels::{Publisher, Site},
};

/// The value of a Secret that the till prints.
const PASSWORD: &str = "hunter2-of-the-till";

/// Its container prints its version and the password, and then runs `rest`. `more` are further fields of the container.
fn till(version: &str, rest: &str, more: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: till}}, spec: {{selector: {{matchLabels: {{app: till}}}}, \
         template: {{metadata: {{labels: {{app: till}}}}, spec: {{terminationGracePeriodSeconds: 1, \
         volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}], \
         containers: [{{name: till, image: '{SLEEPER}', command: [sh, -c, 'echo till {version} logs in with $password; {rest}'], \
         envFrom: [{{secretRef: {{name: login}}}}], volumeMounts: [{{name: data, mountPath: /data}}], {more}}}]}}}}}}}}\n{}",
        super::applications::CLAIM
    )
}

impl Publisher {
    /// Enrolls a site, and has it follow without values of its own.
    fn subscribe(&self, site: &impl Site, name: &str, flags: &str) {
        self.enroll(name);
        self.at(site, &format!(
            "skep create secret generic channel --from-file=password --from-file=ca.crt; skep create secret generic login --from-literal=password={PASSWORD}; \
             skep app add shop {flags} --site {name} --secret channel --key bundle.pub --rollback-on-failure --wait=false"
        ));
    }

    fn release(&self, name: &str, manifests: &str, flags: &str) {
        self.bundle(name, manifests, "");
        self.workstation.ok(&format!(
            "skep fleet publish shop {name}.bundle --min-healthy 0s {flags}"
        ));
    }

    /// Repeats a script in the office until its output has all these parts.
    #[track_caller]
    fn until(&self, script: &str, parts: &[&str]) -> String {
        let began = std::time::Instant::now();
        eventually(script, WITHIN, || {
            let text = self.workstation.ok(&format!("({script}) || true"));
            let words = Vec::from_iter(text.split_whitespace()).join(" ");
            assert!(
                began.elapsed().as_secs() < 100,
                "{parts:?} are not in the output of {script}:\n{text}\n{}",
                self.status("")
            );
            parts.iter().all(|part| words.contains(part)).then_some(text)
        })
    }

    /// Searches the channel's files, unpacked, for the password: as it is, and in Base64.
    #[track_caller]
    fn knows_no_password(&self) {
        let all = "find shop/sites shop/copies shop/results -type f 2>/dev/null | xargs gzip -dcf";
        let found = self.workstation.ok(&format!(
            "{all} | grep -ac -e {PASSWORD} -e $(printf {PASSWORD} | base64) || true"
        ));
        assert_eq!(found, "0\n");
    }
}
