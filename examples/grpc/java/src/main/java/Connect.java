import module java.base;

import io.grpc.*;

/** The connection to a cluster. Health checks need grpc-services on the class path. */
final class Connect {
  private static final Map<String, ?> RETRIES = Map.of(
      "maxAttempts", 5.0, "initialBackoff", "1s", "maxBackoff", "4s", "backoffMultiplier", 2.0, "retryableStatusCodes", List.of("UNAVAILABLE"));
  private static final Map<String, ?> SERVICE_CONFIG = Map.of(
      "loadBalancingConfig", List.of(Map.of("round_robin", Map.of())),
      "healthCheckConfig", Map.of("serviceName", ""),
      "methodConfig", List.of(Map.of("name", List.of(Map.of()), "retryPolicy", RETRIES)));

  /** A channel to all healthy servers, from the files of `skep config export`. It notices a lost server within 13 s. */
  static ManagedChannel connect(Path login) throws IOException {
    var credentials = TlsChannelCredentials.newBuilder()
        .trustManager(login.resolve("ca.crt").toFile())
        .keyManager(login.resolve("tls.crt").toFile(), login.resolve("tls.key").toFile());
    NameResolverRegistry.getDefaultRegistry().register(new ServersFile());
    return Grpc.newChannelBuilder("skep://" + login.resolve("servers").toUri().getRawPath(), credentials.build())
        .defaultServiceConfig(SERVICE_CONFIG)
        .keepAliveTime(10, TimeUnit.SECONDS)
        .keepAliveTimeout(3, TimeUnit.SECONDS)
        .build();
  }

  /** Resolves skep:///PATH to the servers that this file lists. */
  private static final class ServersFile extends NameResolverProvider {
    @Override public String getDefaultScheme() { return "skep"; }
    @Override protected boolean isAvailable() { return true; }
    @Override protected int priority() { return 0; }

    @Override public NameResolver newNameResolver(URI target, NameResolver.Args args) {
      return new NameResolver() {
        // Every server's certificate has this name.
        @Override public String getServiceAuthority() { return "kubernetes.default"; }
        @Override public void shutdown() {}

        @Override public void start(Listener2 listener) {
          try (var lines = Files.lines(Path.of(target.getPath()))) {
            var servers = lines.map(line -> URI.create("//" + line))
                .map(server -> new EquivalentAddressGroup(new InetSocketAddress(server.getHost(), server.getPort())));
            listener.onResult(ResolutionResult.newBuilder().setAddressesOrError(StatusOr.fromValue(servers.toList())).build());
          } catch (IOException error) {
            listener.onError(Status.UNAVAILABLE.withCause(error));
          }
        }
      };
    }
  }
}
