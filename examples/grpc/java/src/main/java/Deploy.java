// Plans and applies a workload, and waits for its rollout.

import io.grpc.Deadline;
import io.grpc.StatusException;
import skep.v1.*;
import skep.v1.ClusterGrpc.ClusterBlockingV2Stub;

ClusterBlockingV2Stub cluster;

void main(String[] args) throws Exception {
  if (args.length < 2) {
    fail("usage: Deploy LOGIN_DIRECTORY MANIFEST.json [SECONDS]");
  }
  cluster = ClusterGrpc.newBlockingV2Stub(Connect.connect(Path.of(args[0])));
  var ref = apply(Files.readString(Path.of(args[1])));
  if (!awaitRollout(ref, args.length > 2 ? Long.parseLong(args[2]) : 300)) {
    for (var wait : withinAMinute().describe(GetRequest.newBuilder().setRef(ref).build()).getWaitsList()) {
      IO.println(wait.getReason() + ": waiting for " + wait.getMessage());
    }
    System.exit(1);
  }
}

ObjectRef apply(String manifest) throws StatusException {
  var plan = withinAMinute().plan(PlanRequest.newBuilder().addObjectsJson(manifest).build());
  var planned = plan.getObjects(0);
  if (!planned.getError().isEmpty()) {
    fail(planned.getError());
  }
  IO.println("plan: %s %s: %s".formatted(planned.getRef().getKind(), planned.getRef().getName(), planned.getResult()));
  for (var change : planned.getChangesList()) {
    IO.println("  %s: %s -> %s".formatted(change.getField(), change.getBefore(), change.getAfter()));
  }
  plan.getObstaclesList().forEach(obstacle -> IO.println("  obstacle: " + obstacle));

  var options = WriteOptions.newBuilder().setRequestId(UUID.randomUUID().toString()); // makes the channel's retries safe
  withinAMinute().applyPlan(ApplyPlanRequest.newBuilder().addObjectsJson(manifest).setRevision(plan.getRevision()).setOptions(options).build());
  return planned.getRef();
}

/** Returns false if the rollout fails or the time is over. Goes on at another server if one is lost. */
boolean awaitRollout(ObjectRef ref, long seconds) throws StatusException, InterruptedException {
  var deadline = Deadline.after(seconds, TimeUnit.SECONDS);
  var request = WatchRequest.newBuilder().setKind(ref.getKind()).setNamespace(ref.getNamespace())
      .setFieldSelector("metadata.name=" + ref.getName()).setBookmarks(true).setEncoding(Encoding.ENCODING_JSON);
  while (true) {
    var stream = cluster.withDeadline(deadline).watch(request.build());
    try {
      while (stream.hasNext()) {
        var event = stream.read();
        if (!event.getExisting()) {
          request.setResourceVersion(event.getResourceVersion());
        }
        if (event.hasRollout()) {
          var state = event.getRollout().getState();
          IO.println(state + ": " + event.getRollout().getMessage());
          if (state != Rollout.State.STATE_PROGRESSING) {
            stream.cancel("the rollout has ended", null);
            return state != Rollout.State.STATE_FAILED;
          }
        }
      }
    } catch (StatusException error) {
      switch (error.getStatus().getCode()) {
        case DEADLINE_EXCEEDED -> { return false; }
        case UNAVAILABLE -> IO.println("server lost; going on from revision " + request.getResourceVersion());
        case OUT_OF_RANGE -> request.clearResourceVersion();
        default -> throw error;
      }
    }
  }
}

ClusterBlockingV2Stub withinAMinute() {
  return cluster.withDeadlineAfter(1, TimeUnit.MINUTES);
}

void fail(String message) {
  System.err.println(message);
  System.exit(1);
}
