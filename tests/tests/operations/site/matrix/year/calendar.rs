//! The releases and the faults of the year.

use skep_tests::SLEEPER;

use super::super::{Cell, Part::*, Way::*};

/// Each release, and then the faults at the linked site, the one behind NAT, and the dark one.
pub(super) const YEAR: [(Release, Option<[Cell; 3]>); 12] = [
    (
        Release::Plain,
        Some([Cell(Containerd, Hung), Cell(ClassDisk, Full), Cell(Shim, Hung)]),
    ),
    (Release::Crashing, None),
    (
        Release::Memory(1024),
        Some([Cell(PathDisk, ReadOnly), Cell(Link, Dead), Cell(Dockerd, Dead)]),
    ),
    (Release::Memory(4 << 20), None),
    (
        Release::Image("amd64"),
        Some([
            Cell(DataDisk, Full),
            Cell(RepositoryDisk, NoInodes),
            Cell(ClassDisk, Late),
        ]),
    ),
    (Release::SecondService, None),
    (
        Release::Plain,
        Some([Cell(Skep, Hung), Cell(Dockerd, Hung), Cell(DataDisk, NoInodes)]),
    ),
    (Release::Image("arm64"), None),
    (
        Release::OtherKey,
        Some([
            Cell(EngineDisk, Full),
            Cell(DataDisk, Hung),
            Cell(PathDisk, Swapped),
        ]),
    ),
    (Release::FailingMigration, None),
    (
        Release::Plain,
        Some([
            Cell(ClassDisk, Hung),
            Cell(Skep, Dead),
            Cell(RepositoryDisk, ReadOnly),
        ]),
    ),
    (Release::OtherClaim, None),
];

const USUAL_MEMORY_MIB: u32 = 32;

/// Writes `image.tar`, with the files of the tests' image under the architecture `$arch`. For ARM, its program is
/// marked as one for no processor, which no emulator runs either.
const IMAGE: &str = r#"rm -rf image; mkdir -p image/root; docker export $(docker create $IMAGE) | tar -x -C image/root
[ $arch = amd64 ] || printf '\0' | dd of=image/root/bin/busybox bs=1 seek=18 conv=notrunc
tar -cf image/layer.tar -C image/root .
echo "{\"os\": \"linux\", \"architecture\": \"$arch\", \"rootfs\": {\"type\": \"layers\", \"diff_ids\": [\"sha256:$(sha256sum <image/layer.tar | cut -c-64)\"]}}" >image/config.json
echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"skep-test/db:$arch\"], \"Layers\": [\"layer.tar\"]}]" >image/manifest.json
tar -cf image.tar -C image manifest.json config.json layer.tar"#;

const NEW_KEY: &str = "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out new.key; openssl pkey -in new.key -pubout -out new.pub";

/// How a release differs from the usual one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Release {
    Plain,
    Crashing,
    FailingMigration,
    /// Its pod's request, in MiB.
    Memory(u32),
    /// Brings an image for this architecture alone.
    Image(&'static str),
    /// Exceeds the quota of the site behind NAT.
    SecondService,
    OtherKey,
    OtherClaim,
}

impl Release {
    /// The commands that create `next.bundle`.
    pub(super) fn build(self, month: usize) -> String {
        let (image, before, flags) = match self {
            Self::Image(arch) => (
                format!("skep-test/db:{arch}"),
                format!("arch={arch}; {IMAGE}"),
                format!("--archive image.tar --platform linux/{arch}"),
            ),
            Self::OtherKey => (
                SLEEPER.to_owned(),
                NEW_KEY.to_owned(),
                format!("--exclude-image {SLEEPER} --key new.key"),
            ),
            _ => (
                SLEEPER.to_owned(),
                String::new(),
                format!("--exclude-image {SLEEPER}"),
            ),
        };
        let program = if self == Self::Crashing {
            "echo no such table; exit 3"
        } else {
            "exec /start"
        };
        let manifests = include_str!("shop.yaml")
            .replace("IMAGE", &image)
            .replace("PROGRAM", program)
            .replace("MONTH", &month.to_string())
            .replace("MEMORY", &self.memory_mib().to_string())
            .replace("CLAIM", if self == Self::OtherClaim { "other" } else { "rows" });
        let further = match self {
            Self::SecondService => {
                "{apiVersion: v1, kind: Service, metadata: {name: admin}, spec: {ports: [{port: 80}]}}"
                    .to_owned()
            }
            Self::FailingMigration => format!(
                "{{apiVersion: batch/v1, kind: Job, metadata: {{name: migrate}}, spec: {{backoffLimit: 0, template: {{spec: {{restartPolicy: Never, \
                 containers: [{{name: migrate, image: '{SLEEPER}', command: [sh, -c, 'echo column exists; exit 7']}}]}}}}}}}}"
            ),
            _ => String::new(),
        };
        format!(
            "{before}\ncat >shop.yaml <<'END'\n{manifests}---\n{further}\nEND\n\
             skep bundle create --no-programs -f shop.yaml -o shop-{month}.bundle {flags}; cp shop-{month}.bundle next.bundle"
        )
    }

    pub(super) fn memory_mib(self) -> u32 {
        match self {
            Self::Memory(mib) => mib,
            _ => USUAL_MEMORY_MIB,
        }
    }

    /// True if it fails for a reason that only its own program shows.
    pub(super) fn has_bug(self) -> bool {
        matches!(self, Self::Crashing | Self::FailingMigration)
    }

    /// True if its rehearsal has to fail at this real site.
    pub(super) fn is_foreseeably_bad_at(self, site: &str) -> bool {
        self == Self::OtherClaim || self.cause_at(site).is_some() && !self.has_bug()
    }

    /// The words with which the office has to explain its failure at a real site; `None` if it runs there.
    pub(super) fn cause_at(self, site: &str) -> Option<&'static [&'static str]> {
        match self {
            Self::Crashing => Some(&[
                "deployment/db",
                "code 3",
                "no such table",
                "db logs in with [removed]",
            ]),
            Self::FailingMigration => Some(&["job/migrate", "code 7", "column exists"]),
            Self::Memory(mib) if mib > 1 << 20 => Some(&[
                "deployment/db in default: no node takes its pod",
                "too little memory",
            ]),
            Self::Image("arm64") => Some(&["deployment/db", "exec format error"]),
            Self::SecondService if site == "nat" => Some(&["exceeded quota"]),
            Self::OtherKey => Some(&["signed with another key"]),
            _ => None,
        }
    }
}
