package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/health" // enables healthCheckConfig
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

const serviceConfig = `{
	"loadBalancingConfig": [{"round_robin": {}}],
	"healthCheckConfig": {"serviceName": ""},
	"methodConfig": [{"name": [{}], "retryPolicy": {
		"maxAttempts": 5, "initialBackoff": "1s", "maxBackoff": "4s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]
	}}]
}`

// connect returns a channel to all healthy servers, from the files of `skep config export`. It notices a lost server within 13 s.
func connect(login string) (*grpc.ClientConn, error) {
	servers, serversErr := os.ReadFile(filepath.Join(login, "servers"))
	ca, caErr := os.ReadFile(filepath.Join(login, "ca.crt"))
	user, userErr := tls.LoadX509KeyPair(filepath.Join(login, "tls.crt"), filepath.Join(login, "tls.key"))
	if err := errors.Join(serversErr, caErr, userErr); err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)

	var state resolver.State
	for server := range strings.FieldsSeq(string(servers)) {
		state.Endpoints = append(state.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{{Addr: server}}})
	}
	all := manual.NewBuilderWithScheme("skep")
	all.InitialState(state)

	// Every server's certificate has the name kubernetes.default.
	return grpc.NewClient("skep:///kubernetes.default",
		grpc.WithResolvers(all),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{user}})),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}))
}
