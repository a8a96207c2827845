//! The network on real kernels: pods, Services, policies, Ingresses, certificates and mutual TLS.

mod address_blocks;
mod browser;
mod certificates;
mod gateway;
mod gateway_api;
mod hung_children;
mod ingress;
mod ipv6;
mod ipv6_only;
mod load_balancer;
mod mesh;
mod multi_node;
mod plant;
mod policy;
mod single_node;
mod site;
mod sockets;
