//! Stand-ins for the public images of the examples: the same servers from Debian's packages, with the same paths and variables.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs,
    os::unix::fs::{PermissionsExt, chown, symlink},
    path::Path,
    process::{Command, Stdio},
};

use tempfile::TempDir;

use crate::{Engine, kubernetes::in_repository};

const POSTGRES_ID: u32 = 70;

/// Relies on the volume having the owner of the image's directory.
const POSTGRES: &str = r#"
export PGDATA=/var/lib/postgresql/data
if [ ! -e $PGDATA/PG_VERSION ]; then
  echo "${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}" >/tmp/password
  su postgres -c 'initdb --no-sync --pwfile /tmp/password --auth-local trust --auth-host scram-sha-256'
  echo 'host all all all scram-sha-256' >>$PGDATA/pg_hba.conf
fi
exec su postgres -c 'exec postgres -h 0.0.0.0 -k /tmp -c jit=off'
"#;

const NGINX: &str = "daemon off; user nobody; error_log stderr; events {}
http { access_log off; include /etc/nginx/conf.d/*.conf; }";

/// Makes all of them. The engine has to be a private one, as they take well-known names.
pub fn make(engine: &Engine) {
    Root::new().import(engine, "busybox:1", "exec sh");
    make_redis(engine, "redis:7-alpine");

    let nginx = Root::new();
    nginx.programs(&["/usr/sbin/nginx"]);
    nginx.directories(&["var/lib/nginx", "var/log/nginx", "usr/share/nginx/html"]);
    nginx.write("etc/nginx/nginx.conf", NGINX);
    nginx.write(
        "etc/nginx/conf.d/default.conf",
        "server { root /usr/share/nginx/html; }",
    );
    nginx.import(engine, "nginx:alpine", "exec nginx");

    let prometheus = Root::new();
    prometheus.programs(&["/usr/bin/prometheus"]);
    let start =
        "exec prometheus --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/prometheus";
    prometheus.import(engine, "prom/prometheus", start);

    make_postgres(engine);
}

/// Makes Redis alone, under this name.
pub fn make_redis(engine: &Engine, name: &str) {
    let redis = Root::new();
    redis.programs(&["/usr/bin/redis-server", "/usr/bin/redis-cli"]);
    redis.import(engine, name, "exec redis-server --protected-mode no --save ''");
}

/// Makes `postgres:15-alpine` alone.
pub fn make_postgres(engine: &Engine) {
    postgres().import(engine, "postgres:15-alpine", POSTGRES);
}

/// Makes an image of Debian's `python3` with the packages of `tests/browser/requirements.txt`: Django and gunicorn.
pub fn make_django(engine: &Engine, name: &str) {
    let packages = in_repository("target/django").canonicalize();
    let packages = packages.expect("Django is installed: run ./dev test");
    let root = python();
    root.copy(&[&packages]);
    root.directories(&["usr/lib/python3"]);
    symlink(packages, root.0.path().join("usr/lib/python3/dist-packages")).unwrap();
    root.import(engine, name, "exec python3");
}

fn python() -> Root {
    let version = fs::read_link("/usr/bin/python3").unwrap();
    let library = Path::new("/usr/lib").join(version);
    let root = Root::new();
    root.programs(&["/usr/bin/python3"]);
    root.copy(&["/usr/share/zoneinfo/UTC"]);
    let mut modules = entries(&library);
    // Static libraries for embedding the interpreter: half of the size.
    modules.retain(|path| !path.contains("/config-"));
    root.copy(&modules);
    root.libraries(&entries(&library.join("lib-dynload")));
    root
}

fn entries(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    entries
        .map(|entry| entry.unwrap().path().display().to_string())
        .collect()
}

fn postgres() -> Root {
    let versions = fs::read_dir("/usr/lib/postgresql").expect("postgresql is installed: run ./dev test");
    let home = versions
        .map(|entry| entry.unwrap().path())
        .find(|home| home.join("bin/initdb").exists())
        .unwrap();
    let root = Root::new();
    let home = home.display();
    for program in ["postgres", "initdb", "psql", "pg_isready"] {
        root.programs(&[&format!("{home}/bin/{program}")]);
    }
    root.copy(&[
        &format!("{home}/lib/plpgsql.so"),
        &format!("{home}/lib/dict_snowball.so"),
    ]);
    root.copy(&[
        &home.to_string().replace("/lib/", "/share/"),
        "/usr/share/zoneinfo/UTC",
    ]);
    root.directories(&["var/lib/postgresql/data"]);
    chown(
        root.0.path().join("var/lib/postgresql/data"),
        Some(POSTGRES_ID),
        Some(POSTGRES_ID),
    )
    .unwrap();
    root
}

/// The file system of an image, with busybox.
struct Root(TempDir);

impl Root {
    fn new() -> Self {
        let root = Self(tempfile::tempdir().unwrap());
        root.directories(&["tmp", "run"]);
        root.set_mode("", 0o755);
        root.set_mode("tmp", 0o1777);
        root.copy(&["/bin/busybox"]);
        for applet in output(Command::new("busybox").arg("--list"))
            .lines()
            .filter(|name| *name != "busybox")
        {
            symlink("busybox", root.0.path().join("bin").join(applet)).unwrap();
        }
        let users = [("root", 0), ("postgres", POSTGRES_ID), ("nobody", 65534)];
        root.write(
            "etc/passwd",
            &users
                .map(|(name, id)| format!("{name}:x:{id}:{id}::/:/bin/sh\n"))
                .concat(),
        );
        root.write(
            "etc/group",
            &users.map(|(name, id)| format!("{name}:x:{id}:\n")).concat(),
        );
        root
    }

    fn directories(&self, paths: &[&str]) {
        for path in paths {
            fs::create_dir_all(self.0.path().join(path)).unwrap();
        }
    }

    fn set_mode(&self, path: &str, mode: u32) {
        fs::set_permissions(self.0.path().join(path), fs::Permissions::from_mode(mode)).unwrap();
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Keeps modification times, without which Python discards its compiled modules.
    fn copy(&self, paths: &[impl AsRef<OsStr>]) {
        output(
            Command::new("cp")
                .args(["-RLu", "--parents", "--preserve=timestamps"])
                .args(paths)
                .arg(self.0.path()),
        );
    }

    /// Copies programs with their libraries, and links them into `/bin`.
    fn programs(&self, paths: &[&str]) {
        for path in paths {
            self.copy(&[path]);
            self.libraries(&[path]);
            symlink(
                path,
                self.0
                    .path()
                    .join("bin")
                    .join(Path::new(path).file_name().unwrap()),
            )
            .unwrap();
        }
    }

    /// Copies the shared libraries that these files need.
    fn libraries(&self, paths: &[impl AsRef<OsStr>]) {
        let listing = Command::new("ldd").args(paths).output().unwrap().stdout;
        let words = str::from_utf8(&listing).unwrap().split_whitespace();
        // Of several files, `ldd` prints each name with a colon.
        let libraries: BTreeSet<_> = words
            .filter(|word| word.starts_with('/') && !word.ends_with(':'))
            .collect();
        if !libraries.is_empty() {
            self.copy(&Vec::from_iter(libraries));
            // Without its cache, the loader finds libraries only in the standard directories.
            self.copy(&["/etc/ld.so.cache"]);
        }
    }

    fn import(self, engine: &Engine, name: &str, start: &str) {
        self.write("start", start);
        let mut tar = Command::new("tar")
            .args(["-c", "."])
            .current_dir(self.0.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let import = [
            "import",
            "-c",
            r#"CMD ["sh", "-e", "/start"]"#,
            "-c",
            "ENV PATH=/bin",
            "-",
            name,
        ];
        output(
            Command::new("docker")
                .args(["-H", &engine.host()])
                .args(import)
                .stdin(tar.stdout.take().unwrap()),
        );
        assert!(tar.wait().unwrap().success());
    }
}

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}
