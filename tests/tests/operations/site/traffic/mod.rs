//! Servers that are also nodes, with a client on each that sends requests through a Service and an Ingress.

use std::fs;

use skep_tests::{SLEEPER, Site};

/// Boots the machines, with these further flags of `skep up`, and waits until every client has been answered.
pub(super) fn start(site: &mut Site, machines: &[u8], flags: &str) {
    for &machine in machines {
        site.boot(machine);
        let line = match machine {
            1 => "skep up --advertise 192.168.99.1".to_owned(),
            _ => site.ok(1, "skep invite --role server --uses 1"),
        };
        assert!(site.up(machine, &format!("{} {flags}", line.trim())));
    }
    let manifest = include_str!("traffic.yaml").replace("$IMAGE", SLEEPER);
    fs::write(site.shared("traffic.yaml"), manifest).expect("a writable directory");
    site.ok(
        1,
        "skep apply -f /mnt/traffic.yaml; skep rollout status deployment/web",
    );
    wait_for_answers(site, machines, 0);
}

/// Waits until every client has been answered since the log of [`requests`] had this length.
pub(super) fn wait_for_answers(site: &Site, machines: &[u8], offset: usize) {
    let clients = format!(
        "tail -c +{} /mnt/requests | grep ^ok | sort -u | wc -l",
        offset + 1
    );
    site.until(1, &format!("[ $({clients}) = {} ]", machines.len()));
}

/// The clients' log, with a line for each request.
pub(super) fn requests(site: &Site) -> String {
    fs::read_to_string(site.shared("requests")).expect("the clients write it")
}

pub(super) fn lost_requests(site: &Site) -> Vec<String> {
    let log = requests(site);
    let lost = Vec::from_iter(
        log.lines()
            .filter(|line| line.starts_with("lost"))
            .map(String::from),
    );
    eprintln!("{} of {} requests were lost", lost.len(), log.lines().count());
    lost
}
