import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.Watcher;
import io.fabric8.kubernetes.client.WatcherException;
import io.fabric8.kubernetes.client.dsl.PodResource;
import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** Uses the cluster of KUBECONFIG through fabric8. The argument is an image that serves /version on port 8080. */
public class Fabric8 {
  static final int SECONDS = 120;

  public static void main(String[] args) throws Exception {
    try (var client = new KubernetesClientBuilder().build()) {
      checkWatch(client);
      client.run().inNamespace("default").withName("web").withImage(args[0]).done();
      var pod = client.pods().inNamespace("default").withName("web");
      // This waits with an informer.
      pod.waitUntilReady(SECONDS, TimeUnit.SECONDS);
      checkStreams(pod);
    }
  }

  static void checkWatch(KubernetesClient client) throws Exception {
    var maps = client.configMaps().inNamespace("default");
    var seen = new LinkedBlockingQueue<String>();
    var watcher = new Watcher<ConfigMap>() {
      public void eventReceived(Action action, ConfigMap map) {
        seen.add(action + " " + map.getData().get("text").length());
      }

      public void onClose(WatcherException cause) {
        seen.add(cause.toString());
      }
    };
    try (var watch = maps.withName("watched").watch(watcher)) {
      for (int length : new int[] {1, 200_000}) {
        var map = new ConfigMapBuilder().withNewMetadata().withName("watched").endMetadata();
        maps.resource(map.addToData("text", "x".repeat(length)).build()).serverSideApply();
      }
      maps.withName("watched").delete();
      for (var event : new String[] {"ADDED 1", "MODIFIED 200000", "DELETED 200000"}) {
        expect(event, seen.poll(SECONDS, TimeUnit.SECONDS));
      }
    }
  }

  static void checkStreams(PodResource pod) throws Exception {
    var output = new ByteArrayOutputStream();
    var script = "until wget -qO- 127.0.0.1:8080/version; do sleep 0.1; done; exit 3";
    try (var exec = pod.writingOutput(output).exec("sh", "-c", script)) {
      expect(3, exec.exitCode().get(SECONDS, TimeUnit.SECONDS));
    }
    expect("v1", output.toString().strip());
    try (var forward = pod.portForward(8080, java.net.InetAddress.getLoopbackAddress(), 0);
        var page = URI.create("http://localhost:" + forward.getLocalPort() + "/version").toURL().openStream()) {
      expect("v1", new String(page.readAllBytes()).strip());
    }
  }

  static void expect(Object expected, Object found) {
    if (!expected.equals(found)) {
      throw new AssertionError("expected " + expected + ", found " + found);
    }
  }
}
