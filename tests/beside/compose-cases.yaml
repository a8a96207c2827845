# Projects for compose.py. `web` has keys of a service in compose.yaml, `files` other files; `in` is the working directory.
# `refused`: Compose refuses it, and so has skep. `differs`: why skep does something else.

# Differences

released versions accept it:
  differs: files that skep has accepted stay valid, if their meaning is clear
  web:
    - "hostname: 1.10"
    - "stop_grace_period: 10"
    - "command: echo (a)"
    - "ulimits: many"
    - "scale: 2, container_name: one"
    - "scale: 0, deploy: {replicas: 4}"
    - "secrets: [{source: ''}]"
    - "cpus: 1, deploy: {resources: {limits: {cpus: 2}}}"
a name in capitals:
  differs: skep makes a valid name of it, where Compose refuses it
  web: ""
  env: {COMPOSE_PROJECT_NAME: Shop}
a volume of one letter:
  differs: Compose takes it for a drive of Windows
  files: {compose.yaml: "{services: {web: {image: web, volumes: ['v:/a']}}, volumes: {v: }}"}
mistakes that Compose leaves to the engine:
  differs: skep names them at once
  web: ["deploy: {mode: globl}", "command: \"sh\\_-c\"", "volumes: ['C:\\a:/a']"]
keys that are printed as written:
  differs: skep does not honour them
  web: ["blkio_config: {device_read_bps: [{path: /dev/a, rate: 1m}]}"]
a ulimit of zero:
  differs: Compose prints it in YAML but loses it in JSON, and skep prints it in both
  web:
    - "ulimits: {core: {soft: 0, hard: 0}, nofile: {soft: 0, hard: 2}}"
no services:
  differs: there is nothing to deploy
  files: {compose.yaml: "services: {}"}
a last line without a value or a line end:
  differs: Compose sets a variable without a name
  web: "env_file: a.env"
  files: {a.env: HOME}

# Files

default names:
  files: {docker-compose.yaml: &a "services: {a: {image: a$V$W}}", docker-compose.yml: &b "services: {b: {image: b$V}}"}
override files of another name:
  files: {compose.yml: *a, docker-compose.override.yml: *b, docker-compose.override.yaml: "services: {c: {image: c}}"}
named files have no override file:
  files: {compose.yaml: *a, compose.override.yaml: *b}
  flags: -f compose.yaml
parent directories:
  files: {compose.yaml: *a, compose.override.yml: *b, .env: "V=top\nW=top\n", a/b/.env: "V=below\n"}
  in: a/b
COMPOSE_FILE in .env:
  files: {compose.yaml: *a, more.yaml: *b, compose.override.yaml: "not: read", .env: "COMPOSE_FILE=compose.yaml:more.yaml\n"}
COMPOSE_FILE in the environment:
  files: {x/a.yaml: *a, b.yaml: *b, .env: "COMPOSE_FILE=none\nV=here\n", x/.env: "V=there\nW=there\n"}
  env: {COMPOSE_FILE: "x/a.yaml;b.yaml", COMPOSE_PATH_SEPARATOR: ;}
a flag wins over COMPOSE_FILE:
  files: {x/a.yaml: *a, b.yaml: *b, .env: "COMPOSE_FILE=b.yaml\nV=here\n", x/.env: "W=there\n"}
  flags: -f x/a.yaml
COMPOSE_ENV_FILES:
  files: &variables {compose.yaml: *a, .env: "V=default\nW=default\n", one: "V=1\n", two: "V=${V}2\n"}
  env: {COMPOSE_ENV_FILES: "one,two"}
a flag wins over COMPOSE_ENV_FILES:
  files: *variables
  env: {COMPOSE_ENV_FILES: two}
  flags: --env-file one
COMPOSE_DISABLE_ENV_FILE:
  files: *variables
  env: {COMPOSE_DISABLE_ENV_FILE: "1"}
another project directory:
  files: {x/compose.yaml: "services: {a: {build: ., image: a$V}}", x/.env: "V=there\n", .env: "V=here\n"}
  flags: --project-directory x
COMPOSE_PROFILES:
  files: {compose.yaml: "services: {a: {image: a, profiles: [x]}, b: {image: b, profiles: [y], env_file: none}}", .env: "COMPOSE_PROFILES=z, x\n"}

# Names

the last name of the files:
  files:
    compose.yaml: &named "{name: first, services: {a: {image: a, volumes: ['/srv/${COMPOSE_PROJECT_NAME}:/a']}}}"
    compose.override.yaml: "name: ${U:-_My}.Shop"
COMPOSE_PROJECT_NAME:
  files: {compose.yaml: *named}
  env: {COMPOSE_PROJECT_NAME: my_shop}

# Values

rare keys:
  web:
    - "command: '', entrypoint: [], scale: 2, deploy: {}, network_mode: host, attach: false, gpus: all"
    - "label_file: a.env, labels: [A=own], annotations: [a], env_file: [{path: a.env, format: raw}]"
    - "post_start: [{command: a b, user: root, environment: [A=1]}], develop: {watch: [{path: ., action: rebuild, ignore: [a]}]}"
    - "environment: {A: !!str 012, B: 2001-02-03 04:05:06}, volumes: ['/a:/a:odd', '/b:/b', '/c:/b/'], build: {dockerfile_inline: FROM a, ssh: [default]}"
  files: {a.env: "A=1\nB='$$2' # 3\nC=\"\\0101\\q\" D=4\n"}
definitions:
  format: yaml
  files:
    compose.yaml: |
      version: "3.8"
      x-shared: &shared {image: a, x-note: True}
      services: {a: {<<: *shared, networks: [one, two], volumes: ["old:/a", "bound:/b"], configs: [home]}}
      networks:
        one: {enable_ipv6: false, driver_opts: {mtu: 1400}, ipam: {config: [{subnet: 192.0.2.0/24}]}}
        two: {external: true}
      volumes:
        old: {external: {name: older}}
        bound: {driver: local, driver_opts: {type: none, o: bind, device: ./data}}
      configs: {home: {environment: HOME}}
included services are merged:
  files:
    compose.yaml: "{include: [x/a.yaml, x/a.yaml], services: {a: {env_file: a.env, ports: [81]}}}"
    x/a.yaml: "services: {a: {image: a, env_file: a.env, ports: [80]}}"
    x/a.env: "A=1\nB=1\n"
    a.env: "B=2\n"

# Refusals

mistakes:
  refused:
  web:
    - "imgae: a"
    - "image: again"
    - "ports: ['80:70000']"
    - "volumes: ['data:/a']"
    - "networks: [back]"
    - "secrets: [key]"
    - "depends_on: [db]"
    - "depends_on: [web]"
    - "network_mode: 'service:db'"
    - "network_mode: host, networks: [default]"
    - "env_file: none"
    - "env_file: a.env"
    - "command: a 'b"
    - "command: '${U:?}'"
    - "command: '${U'"
    - "mem_limit: lots"
    - "build: {contxt: .}"
    - "extends: web"
  files: {a.env: "A='b\n"}
no image:
  refused:
  files: {compose.yaml: "services: {a: {command: a}}"}
COMPOSE_FILE names a missing file:
  refused:
  web: ""
  env: {COMPOSE_FILE: none.yaml}

# Zeros

zeros that are kept, and those that stand for the default:
  web:
    - "shm_size: 0, cpus: 0, mem_limit: 0, stop_grace_period: 0s"
    - "volumes: [{type: tmpfs, target: /a, tmpfs: {size: 0}}]"
    - "deploy: {update_config: {parallelism: 0, delay: 0s, monitor: 0s, max_failure_ratio: 0}}"

# Spellings of other tools

a merge key with its tag:
  files: {compose.yaml: "x-a: &a {restart: always}\nservices:\n  web:\n    !!merge <<: *a\n    image: web\n"}
the empty profile:
  files: {compose.yaml: "services: {a: {image: a}, b: {image: b, profiles: ['', b]}}"}
the empty profile beside an enabled one:
  files: {compose.yaml: "services: {a: {image: a}, b: {image: b, profiles: ['', b]}}"}
  env: {COMPOSE_PROFILES: other}
