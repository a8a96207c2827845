//! Debian's nginx, configured as ingress-nginx with its defaults would configure it.

use std::{
    fmt::Write as _,
    fs,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    process::Stdio,
    time::Duration,
};

use serde_json::Value;
use tempfile::TempDir;
use tokio::{
    net::TcpStream,
    process::{Child, Command},
    time::sleep,
};

use super::{Services, USERS, Version};

const MAIN: &str = "
load_module /usr/lib/nginx/modules/ndk_http_module.so;
load_module /usr/lib/nginx/modules/ngx_http_set_misc_module.so;
load_module /usr/lib/nginx/modules/ngx_http_headers_more_filter_module.so;
daemon off; master_process off; pid pid; error_log errors;
events {}
http {
  access_log off; client_body_temp_path bodies; proxy_temp_path answers;
  fastcgi_temp_path unused; uwsgi_temp_path unused; scgi_temp_path unused;
  client_max_body_size 1m; client_body_buffer_size 8k;
  proxy_http_version 1.1; proxy_buffering off; proxy_redirect off;
  proxy_next_upstream error timeout; proxy_next_upstream_tries 3;
  map $http_x_request_id $req_id { default $http_x_request_id; '' $request_id; }
";

const HEADERS: &str = "
  proxy_set_header Connection '';
  proxy_set_header Proxy '';
  proxy_set_header X-Request-ID $req_id;
  proxy_set_header X-Real-IP $remote_addr;
  proxy_set_header X-Scheme $scheme;
  proxy_set_header X-Forwarded-For $remote_addr;
  proxy_set_header X-Forwarded-Host $http_host;
  proxy_set_header X-Forwarded-Port $server_port;
  proxy_set_header X-Forwarded-Proto $scheme;
  proxy_set_header X-Forwarded-Scheme $scheme;
  proxy_set_header X-Original-Forwarded-For $http_x_forwarded_for;
  proxy_set_header X-Original-Forwarded-Host $http_x_forwarded_host;
";

/// Runs until it is dropped.
pub(super) struct Nginx {
    /// For HTTP/1 and HTTP/2: without TLS, each needs a port of its own.
    addresses: [SocketAddr; 2],
    _process: Child,
    _directory: TempDir,
}

impl Nginx {
    pub(super) async fn start(routes: &Value, services: &Services) -> Self {
        // At an address of its own, nobody takes the ports before nginx does.
        let own = Ipv4Addr::from_bits(0x7f80_0000 | std::process::id());
        let listeners = [(); 2].map(|()| TcpListener::bind((own, 0)).unwrap());
        let addresses = listeners.map(|listener| listener.local_addr().unwrap());
        let directory = TempDir::new().unwrap();
        let config = directory.path().join("nginx.conf");
        fs::write(&config, configuration(routes, services, addresses)).unwrap();
        fs::write(directory.path().join("users"), USERS).unwrap();
        let mut command = Command::new("/usr/sbin/nginx");
        command
            .args(["-e", "stderr", "-p"])
            .arg(directory.path())
            .arg("-c")
            .arg(&config);
        let mut process = command
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .expect("`./dev test` installs nginx");
        while TcpStream::connect(addresses[1]).await.is_err() {
            assert_eq!(process.try_wait().unwrap(), None, "nginx has ended");
            sleep(Duration::from_millis(20)).await;
        }
        Self {
            addresses,
            _process: process,
            _directory: directory,
        }
    }

    pub(super) fn address(&self, version: Version) -> SocketAddr {
        self.addresses[usize::from(version == Version::Http2)]
    }
}

fn configuration(routes: &Value, services: &Services, [http1, http2]: [SocketAddr; 2]) -> String {
    let mut text = MAIN.to_owned();
    for (name, endpoints) in &services.0 {
        let servers: String = endpoints
            .iter()
            .map(|address| format!("server {address} max_fails=0; "))
            .collect::<Vec<_>>()
            .concat();
        writeln!(text, "upstream {name} {{ {servers}}}").unwrap();
    }
    for (name, route) in routes.as_object().unwrap() {
        let service = route["service"].as_str().unwrap_or("web");
        let upstream = if service == "alias" { "web" } else { service };
        let path = route["path"]
            .as_str()
            .map_or("/".to_owned(), |path| format!("~* \"^{path}\""));
        let host = route["host"].as_str().unwrap_or("$http_host");
        let server = directives(&route["server"]);
        let location = directives(&route["location"]);
        let other_paths = if path == "/" {
            ""
        } else {
            "location / { return 404; }"
        };
        writeln!(
            text,
            "server {{
               listen {http1}; listen {http2} http2; server_name {name};
               {server} {other_paths}
               location {path} {{
                 set $namespace shop; set $ingress_name {name}; set $service_name {service}; set $service_port 80;
                 proxy_set_header Host {host}; {HEADERS} {location}
                 proxy_pass http://{upstream};
               }}
             }}"
        )
        .unwrap();
    }
    text + "}"
}

fn directives(value: &Value) -> String {
    match value {
        Value::Array(items) => Vec::from_iter(items.iter().map(directives)).join("\n"),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}
