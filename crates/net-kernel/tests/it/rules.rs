//! Packet filter rules in the real kernel, with connections that prove them.

use skep_net_plan::IpFamily;
use std::{
    io::{Read, Write},
    net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    time::Duration,
};

use expect_test::expect;
use skep_net_kernel::{Dataplane, Error, Kernel, Notice, Stale};
use skep_net_plan::rules::{
    ChainType, Change, ConnectionState, Data, DataKind, Element, Field, Hook, HookPoint, Rule, SetKind, Step,
    Target, Test, Value, Verdict,
};
use tokio::{sync::mpsc::Receiver, time::timeout};

use crate::support::{Container, block, isolated, node, run};

/// For what has to happen at once.
const TIMEOUT: Option<Duration> = Some(Duration::from_secs(10));
const TCP: u8 = 6;
const UDP: u8 = 17;
const SERVICE: [u8; 4] = [10, 96, 0, 50];
const KEY: [Field; 3] = [Field::Destination, Field::Protocol, Field::Port];
const PICK: [Field; 4] = [Field::Destination, Field::Protocol, Field::Port, Field::Random(1)];

fn hook(r#type: ChainType, at: HookPoint, priority: i32) -> Option<Hook> {
    Some(Hook { r#type, at, priority })
}

fn map(key: &[Field], data: DataKind) -> SetKind {
    let key = key.to_vec();
    SetKind {
        key,
        data: Some(data),
        timeout: None,
    }
}

/// Services as the planner lays them out: each leads to a chain for its number of endpoints, here one.
fn services() -> Vec<Change> {
    let to_services = vec![Rule(vec![Step::Verdicts {
        key: KEY.to_vec(),
        map: "services".into(),
    }])];
    let pick = Step::Redirect(Target::Mapped {
        key: PICK.to_vec(),
        map: "endpoints".into(),
    });
    vec![
        Change::AddSet("services".into(), map(&KEY, DataKind::Verdict)),
        Change::AddSet("endpoints".into(), map(&PICK, DataKind::Target)),
        Change::AddChain("pick-1".into(), None),
        Change::SetRules("pick-1".into(), vec![Rule(vec![pick])]),
        Change::AddChain(
            "prerouting".into(),
            hook(ChainType::Nat, HookPoint::Prerouting, -100),
        ),
        Change::SetRules("prerouting".into(), to_services.clone()),
        Change::AddChain("output".into(), hook(ChainType::Nat, HookPoint::Output, -100)),
        Change::SetRules("output".into(), to_services),
    ]
}

fn key(protocol: u8, address: [u8; 4], port: u16) -> Vec<Value> {
    vec![
        Value::Address(address.into()),
        Value::Protocol(protocol),
        Value::Port(port),
    ]
}

fn endpoint(protocol: u8, port: u16, to: [u8; 4]) -> Element {
    let mut key = key(protocol, SERVICE, port);
    key.push(Value::Number(0));
    Element {
        key,
        data: Some(Data::Target(to.into(), 8080)),
    }
}

fn service(protocol: u8, port: u16, to: [u8; 4]) -> [Change; 2] {
    let element = Element {
        key: key(protocol, SERVICE, port),
        data: Some(Data::Verdict(Verdict::Goto("pick-1".into()))),
    };
    [
        Change::AddElements("services".into(), vec![element]),
        Change::AddElements("endpoints".into(), vec![endpoint(protocol, port, to)]),
    ]
}

/// Drops and logs new connections of a pod.
fn policy(interface: &str) -> Vec<Change> {
    let known = Step::State(&[ConnectionState::Established, ConnectionState::Related]);
    let log = Step::Log("denied by test".to_owned());
    let kind = SetKind {
        key: vec![Field::InInterface],
        data: None,
        timeout: None,
    };
    let is_denied = Step::In {
        key: vec![Field::InInterface],
        set: "denied".into(),
    };
    let element = Element {
        key: vec![Value::Interface(interface.into())],
        data: None,
    };
    vec![
        Change::AddSet("denied".into(), kind),
        Change::AddElements("denied".into(), vec![element]),
        Change::AddChain("forward".into(), hook(ChainType::Filter, HookPoint::Forward, 0)),
        Change::SetRules(
            "forward".into(),
            vec![
                Rule(vec![known, Step::Verdict(Verdict::Accept)]),
                Rule(vec![is_denied, Step::Count, log, Step::Verdict(Verdict::Drop)]),
            ],
        ),
    ]
}

/// A node with two pods.
async fn pods() -> (Kernel, Container, Container) {
    let kernel = Kernel::new();
    kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
    let a = Container::idle();
    let b = Container::idle();
    kernel.attach(&a.interface("ska", [10, 64, 1, 2])).await.unwrap();
    kernel.attach(&b.interface("skb", [10, 64, 1, 3])).await.unwrap();
    (kernel, a, b)
}

async fn next(notices: &mut Receiver<Notice>) -> Notice {
    timeout(Duration::from_secs(10), notices.recv())
        .await
        .unwrap()
        .unwrap()
}

#[test]
#[expect(clippy::too_many_lines, reason = "one ruleset with every kind of step")]
fn the_kernel_enforces_the_rules() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        let test = |field, test| Step::Test(field, test);
        let drop = || Step::Verdict(Verdict::Drop);
        let clients = SetKind {
            key: vec![Field::Source],
            data: None,
            timeout: Some(Duration::from_secs(10800)),
        };
        let interfaces = SetKind {
            key: vec![Field::InInterface, Field::Source],
            data: None,
            timeout: None,
        };
        let pod = vec![
            Value::Interface("sk0123456789ab".into()),
            Value::Address([10, 64, 1, 2].into()),
        ];
        let mut rules = services();
        rules.extend(service(TCP, 80, [10, 64, 1, 3]));
        rules.extend([
            Change::AddSet("clients".into(), clients),
            Change::AddSet("pods".into(), interfaces),
            Change::AddElements("pods".into(), vec![Element { key: pod, data: None }]),
            Change::AddChain("other".into(), None),
            Change::SetRules(
                "other".into(),
                vec![
                    Rule(vec![
                        test(Field::Source, Test::Within(block([10, 64, 0, 0], 12))),
                        drop(),
                    ]),
                    Rule(vec![
                        test(Field::Destination, Test::Outside(block([10, 64, 1, 0], 24))),
                        drop(),
                    ]),
                    Rule(vec![
                        test(Field::Protocol, Test::Is(Value::Protocol(TCP))),
                        test(Field::Port, Test::Between(Value::Port(8000), Value::Port(9000))),
                        Step::Reset,
                    ]),
                    Rule(vec![
                        test(Field::InInterface, Test::Prefix("sk")),
                        Step::FromNode,
                        drop(),
                    ]),
                    Rule(vec![
                        test(Field::InInterface, Test::Is(Value::Interface("eth0".into()))),
                        Step::ToNode,
                        Step::Unreachable,
                    ]),
                    Rule(vec![
                        Step::In {
                            key: vec![Field::InInterface, Field::Source],
                            set: "pods".into(),
                        },
                        Step::Limit {
                            per_minute: 10,
                            burst: 5,
                        },
                        Step::Remember("clients".into()),
                        Step::Verdict(Verdict::Accept),
                    ]),
                ],
            ),
            Change::AddChain(
                "postrouting".into(),
                hook(ChainType::Nat, HookPoint::Postrouting, 100),
            ),
            Change::SetRules(
                "postrouting".into(),
                vec![Rule(vec![Step::Redirected, Step::Masquerade])],
            ),
            Change::AddChain("input".into(), hook(ChainType::Filter, HookPoint::Input, 0)),
            Change::SetRules(
                "input".into(),
                vec![Rule(vec![Step::Verdict(Verdict::Jump("other".into()))])],
            ),
        ]);
        rules.extend(policy("sk9"));
        kernel.replace_rules(IpFamily::IPv4, rules.clone()).await.unwrap();
        let first = run("nft list ruleset");
        let sorted = "nft list ruleset | sort";
        let lines = run(sorted);
        expect![[r#"
            table ip skep-1c0dc13e {
            	map services {
            		type ipv4_addr . inet_proto . inet_service : verdict
            		elements = { 10.96.0.50 . tcp . 80 : goto pick-1 }
            	}

            	map endpoints {
            		type ipv4_addr . inet_proto . inet_service . mark : ipv4_addr . inet_service
            		elements = { 10.96.0.50 . tcp . 80 . 0x00000000 : 10.64.1.3 . 8080 }
            	}

            	set clients {
            		type ipv4_addr
            		size 262144
            		flags dynamic,timeout
            		timeout 3h
            	}

            	set pods {
            		type ifname . ipv4_addr
            		elements = { "sk0123456789ab" . 10.64.1.2 }
            	}

            	set denied {
            		type ifname
            		elements = { "sk9" }
            	}

            	chain pick-1 {
            		dnat ip to ip daddr . meta l4proto . th dport . numgen random mod 1 map @endpoints
            	}

            	chain other {
            		ip saddr 10.64.0.0/12 drop
            		ip daddr != 10.64.1.0/24 drop
            		tcp dport 8000-9000 reject with tcp reset
            		iifname "sk*" fib saddr type local drop
            		iifname "eth0" fib daddr type local reject
            		iifname . ip saddr @pods limit rate 10/minute update @clients { ip saddr } accept
            	}

            	chain prerouting {
            		type nat hook prerouting priority dstnat; policy accept;
            		ip daddr . meta l4proto . th dport vmap @services
            	}

            	chain output {
            		type nat hook output priority -100; policy accept;
            		ip daddr . meta l4proto . th dport vmap @services
            	}

            	chain postrouting {
            		type nat hook postrouting priority srcnat; policy accept;
            		ct status dnat masquerade fully-random
            	}

            	chain input {
            		type filter hook input priority filter; policy accept;
            		jump other
            	}

            	chain forward {
            		type filter hook forward priority filter; policy accept;
            		ct state established,related accept
            		iifname @denied counter packets 0 bytes 0 log prefix "denied by test" group 49470 queue-threshold 1 drop
            	}
            }
        "#]].assert_eq(&first);
        // The second time, the table is there.
        kernel.replace_rules(IpFamily::IPv4, rules).await.unwrap();
        assert_eq!(run(sorted), lines);
    });
}

#[test]
fn pods_and_the_node_reach_a_service() {
    isolated(async {
        let (kernel, a, b) = pods().await;
        kernel.replace_rules(IpFamily::IPv4, services()).await.unwrap();
        kernel
            .change_rules(IpFamily::IPv4, service(TCP, 80, [10, 64, 1, 3]).to_vec())
            .await
            .unwrap();
        let server = b.inside(|| TcpListener::bind("10.64.1.3:8080").unwrap());
        let connect = || TcpStream::connect((IpAddr::from(SERVICE), 80)).unwrap();
        let _connection = a.inside(connect);
        assert_eq!(server.accept().unwrap().1.ip(), IpAddr::from([10, 64, 1, 2]));
        let _connection = connect();
        server.accept().unwrap();
    });
}

#[test]
fn clients_are_remembered_when_all_rules_are_replaced() {
    isolated(async {
        let (kernel, a, b) = pods().await;
        let clients = SetKind {
            key: vec![Field::Source],
            data: None,
            timeout: Some(Duration::from_secs(10800)),
        };
        let rules = vec![
            Change::AddSet("clients".into(), clients),
            Change::AddChain("forward".into(), hook(ChainType::Filter, HookPoint::Forward, 0)),
            Change::SetRules(
                "forward".into(),
                vec![Rule(vec![Step::Remember("clients".into())])],
            ),
        ];
        kernel.replace_rules(IpFamily::IPv4, rules.clone()).await.unwrap();
        let server = b.inside(|| TcpListener::bind("10.64.1.3:8080").unwrap());
        a.inside(|| TcpStream::connect(server.local_addr().unwrap()).unwrap());
        run("nft add element $(nft list tables | cut -d ' ' -f 2,3) clients { 10.64.1.9 expires 1h30m }");
        kernel.replace_rules(IpFamily::IPv4, rules).await.unwrap();
        // Until the kernel's next tick, the new client has all of its three hours left.
        let remembered = run("nft list ruleset | sed 's/expires 3h/expires 2h/g' \
            | grep -o '10.64.1.[29] expires [0-9]*h' | sort");
        assert_eq!(remembered, "10.64.1.2 expires 2h\n10.64.1.9 expires 1h\n");
    });
}

#[test]
fn a_batch_with_a_fault_changes_nothing() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        assert!(matches!(
            kernel
                .change_rules(IpFamily::IPv4, service(TCP, 80, SERVICE).to_vec())
                .await,
            Err(Error::Gone(_))
        ));
        kernel.replace_rules(IpFamily::IPv4, services()).await.unwrap();
        let before = run("nft list ruleset");
        let mut changes = service(TCP, 80, [10, 64, 1, 3]).to_vec();
        changes.push(Change::RemoveSet("nobody".into()));
        let error = kernel.change_rules(IpFamily::IPv4, changes).await.unwrap_err();
        assert_eq!(error.to_string(), "cannot change packet filter rules");
        assert_eq!(run("nft list ruleset"), before);
        // Others change rules of their own all the time.
        run("nft add table ip another");
        kernel
            .change_rules(IpFamily::IPv4, service(TCP, 80, [10, 64, 1, 3]).to_vec())
            .await
            .unwrap();
        run("nft delete table ip another; nft flush ruleset");
        let gone = kernel
            .change_rules(IpFamily::IPv4, service(UDP, 80, [10, 64, 1, 3]).to_vec())
            .await;
        assert!(matches!(gone, Err(Error::Gone(_))), "{gone:?}");
    });
}

#[test]
fn a_chain_goes_once_nothing_refers_to_it() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        let mut rules = services();
        rules.extend(service(TCP, 80, [10, 64, 1, 3]));
        kernel.replace_rules(IpFamily::IPv4, rules).await.unwrap();
        // Older kernels refuse this also where the last reference goes in the same batch.
        kernel
            .change_rules(IpFamily::IPv4, vec![Change::RemoveChain("pick-1".into())])
            .await
            .unwrap();
        assert!(run("nft list ruleset").contains("chain pick-1"));
        let service = Element {
            key: key(TCP, SERVICE, 80),
            data: None,
        };
        kernel
            .change_rules(
                IpFamily::IPv4,
                vec![Change::RemoveElements("services".into(), vec![service])],
            )
            .await
            .unwrap();
        kernel.change_rules(IpFamily::IPv4, vec![]).await.unwrap();
        assert!(!run("nft list ruleset").contains("chain pick-1"));
    });
}

#[test]
fn a_denied_pod_is_cut_off_and_logged() {
    isolated(async {
        let (kernel, a, b) = pods().await;
        kernel.replace_rules(IpFamily::IPv4, services()).await.unwrap();
        let mut notices = kernel.notices().await.unwrap();
        let server = b.inside(|| TcpListener::bind("10.64.1.3:8080").unwrap());
        let mut client = a.inside(|| TcpStream::connect("10.64.1.3:8080").unwrap());
        let (mut connection, from) = server.accept().unwrap();
        connection.set_read_timeout(TIMEOUT).unwrap();

        kernel.change_rules(IpFamily::IPv4, policy("ska")).await.unwrap();
        client.write_all(b"1").unwrap();
        connection.read_exact(&mut [0]).unwrap();
        let to: SocketAddr = "10.64.1.3:8080".parse().unwrap();
        let stale = move |client, server, protocol| (client, server, protocol) == (from, to, TCP);
        assert_eq!(
            kernel
                .forget_connections(vec![Stale::Refused(Box::new(stale))])
                .await
                .unwrap(),
            1
        );
        client.write_all(b"2").unwrap();
        let logged = Notice::Logged {
            prefix: "denied by test".to_owned(),
            protocol: TCP,
            from,
            to,
        };
        assert_eq!(next(&mut notices).await, logged);
    });
}

#[test]
fn udp_leaves_an_endpoint_that_no_longer_serves() {
    isolated(async {
        let (kernel, a, b) = pods().await;
        kernel.replace_rules(IpFamily::IPv4, services()).await.unwrap();
        kernel
            .change_rules(IpFamily::IPv4, service(UDP, 53, [10, 64, 1, 3]).to_vec())
            .await
            .unwrap();
        let old = b.inside(|| UdpSocket::bind("10.64.1.3:8080").unwrap());
        let new = UdpSocket::bind("10.64.1.0:8080").unwrap();
        old.set_read_timeout(TIMEOUT).unwrap();
        new.set_read_timeout(TIMEOUT).unwrap();
        let client = a.inside(|| UdpSocket::bind("0.0.0.0:0").unwrap());
        let send = || client.send_to(b"?", (IpAddr::from(SERVICE), 53)).unwrap();
        send();
        old.recv(&mut [0]).unwrap();

        let gone = endpoint(UDP, 53, [10, 64, 1, 3]);
        let come = endpoint(UDP, 53, [10, 64, 1, 0]);
        let change = vec![
            Change::RemoveElements("endpoints".into(), vec![gone]),
            Change::AddElements("endpoints".into(), vec![come]),
        ];
        kernel.change_rules(IpFamily::IPv4, change).await.unwrap();
        send();
        old.recv(&mut [0]).unwrap();
        let stale = |_, endpoint: SocketAddr| endpoint.ip() == IpAddr::from([10, 64, 1, 3]);
        assert_eq!(
            kernel
                .forget_connections(vec![Stale::Udp(Box::new(stale))])
                .await
                .unwrap(),
            1
        );
        send();
        new.recv(&mut [0]).unwrap();
    });
}

#[test]
fn changes_by_others_are_noticed_and_our_own_are_not() {
    isolated(async {
        let (kernel, _a, b) = pods().await;
        let mut notices = kernel.notices().await.unwrap();
        kernel.replace_rules(IpFamily::IPv4, services()).await.unwrap();
        run("nft flush ruleset");
        assert_eq!(next(&mut notices).await, Notice::RulesTouched);
        kernel.replace_rules(IpFamily::IPv4, services()).await.unwrap();
        run("ip link delete ska");
        assert_eq!(next(&mut notices).await, Notice::InterfaceGone("ska".to_owned()));
        drop(b);
        assert_eq!(next(&mut notices).await, Notice::InterfaceGone("skb".to_owned()));
        run("echo 0 >/proc/sys/net/ipv4/ip_forward");
        assert_eq!(next(&mut notices).await, Notice::NodeTouched);
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        assert_eq!(run("cat /proc/sys/net/ipv4/ip_forward"), "1\n");
    });
}

#[test]
fn pods_get_past_the_engines_firewall() {
    for iptables in ["iptables-nft", "iptables-legacy"] {
        isolated(async {
            run(&format!(
                "{iptables} -P FORWARD DROP; {iptables} -N DOCKER-USER; {iptables} -I FORWARD -j DOCKER-USER"
            ));
            let (kernel, a, b) = pods().await;
            let server = b.inside(|| TcpListener::bind("10.64.1.3:8080").unwrap());
            a.inside(|| TcpStream::connect(server.local_addr().unwrap()).unwrap());
            let chain = format!("{iptables} -S DOCKER-USER");
            let rules = run(&chain);
            assert_eq!(rules.lines().count(), 3, "{rules}");

            if iptables == "iptables-nft" {
                let mut notices = kernel.notices().await.unwrap();
                run(&format!("{iptables} -F DOCKER-USER"));
                assert_eq!(next(&mut notices).await, Notice::NodeTouched);
            }
            kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
            assert_eq!(run(&chain), rules);
            kernel.tear_down("test/node-1").await.unwrap();
            assert_eq!(run(&chain), "-N DOCKER-USER\n");
        });
    }
}

#[test]
fn pods_get_past_a_drop_policy_without_the_engines_chain() {
    for iptables in ["iptables-nft", "iptables-legacy"] {
        isolated(async {
            run(&format!("{iptables} -A FORWARD -s 192.0.2.1 -j DROP"));
            let chain = format!("{iptables} -S FORWARD");
            let (kernel, a, b) = pods().await;
            assert_eq!(run(&chain).lines().count(), 2, "no exception is needed yet");
            let server = b.inside(|| TcpListener::bind("10.64.1.3:8080").unwrap());
            let mut notices = kernel.notices().await.unwrap();
            for change in ["-P FORWARD DROP", "-F FORWARD"] {
                run(&format!("{iptables} {change}"));
                if iptables == "iptables-nft" {
                    assert_eq!(next(&mut notices).await, Notice::NodeTouched);
                }
                kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
                a.inside(|| TcpStream::connect(server.local_addr().unwrap()).unwrap());
            }
            kernel.tear_down("test/node-1").await.unwrap();
            assert_eq!(run(&chain), "-P FORWARD DROP\n");
        });
    }
}

#[test]
fn the_start_of_firewalld_is_noticed() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        let mut notices = kernel.notices().await.unwrap();
        run("nft 'add table inet firewalld; add chain inet firewalld filter_FORWARD'");
        assert_eq!(next(&mut notices).await, Notice::NodeTouched);
    });
}

#[test]
fn one_service_among_many_changes_quickly() {
    const SERVICES: u16 = 10_000;
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        let mut rules = services();
        rules.extend((1..=SERVICES).flat_map(|port| service(TCP, port, [10, 64, 1, 3])));
        for _ in 0..2 {
            let start = std::time::Instant::now();
            kernel.replace_rules(IpFamily::IPv4, rules.clone()).await.unwrap();
            println!("{SERVICES} services: {:?}", start.elapsed());
            let start = std::time::Instant::now();
            kernel
                .change_rules(IpFamily::IPv4, service(UDP, 1, [10, 64, 1, 3]).to_vec())
                .await
                .unwrap();
            println!("one more: {:?}", start.elapsed());
        }
        assert_eq!(
            run("nft list ruleset | grep -c 'goto pick-1'"),
            format!("{}\n", SERVICES + 1)
        );
    });
}
