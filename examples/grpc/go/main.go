// Deploy plans and applies a workload, and waits for its rollout.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"time"

	pb "example/deploy/skep/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: deploy LOGIN_DIRECTORY MANIFEST.json [SECONDS]")
	}
	timeout := 300 * time.Second
	if len(os.Args) > 3 {
		timeout = must(time.ParseDuration(os.Args[3] + "s"))
	}
	cluster := pb.NewClusterClient(must(connect(os.Args[1])))
	ref := apply(cluster, string(must(os.ReadFile(os.Args[2]))))
	if awaitRollout(cluster, ref, timeout) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, wait := range must(cluster.Describe(ctx, &pb.GetRequest{Ref: ref})).Waits {
		fmt.Printf("%s: waiting for %s\n", wait.Reason, wait.Message)
	}
	os.Exit(1)
}

func apply(cluster pb.ClusterClient, manifests ...string) *pb.ObjectRef {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	plan := must(cluster.Plan(ctx, &pb.PlanRequest{ObjectsJson: manifests}))
	planned := plan.Objects[0]
	if planned.Error != "" {
		log.Fatal(planned.Error)
	}
	fmt.Printf("plan: %s %s: %s\n", planned.Ref.Kind, planned.Ref.Name, planned.Result)
	for _, change := range planned.Changes {
		fmt.Printf("  %s: %s -> %s\n", change.Field, change.Before, change.After)
	}
	for _, obstacle := range plan.Obstacles {
		fmt.Println("  obstacle:", obstacle)
	}
	options := &pb.WriteOptions{RequestId: rand.Text()} // makes the channel's retries safe
	must(cluster.ApplyPlan(ctx, &pb.ApplyPlanRequest{ObjectsJson: manifests, Revision: plan.Revision, Options: options}))
	return planned.Ref
}

// awaitRollout returns false if the rollout fails or the time is over. It goes on at another server if one is lost.
func awaitRollout(cluster pb.ClusterClient, ref *pb.ObjectRef, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request := &pb.WatchRequest{Kind: ref.Kind, Namespace: ref.Namespace, FieldSelector: "metadata.name=" + ref.Name,
		Bookmarks: true, Encoding: pb.Encoding_ENCODING_JSON}
	for {
		stream, err := cluster.Watch(ctx, request)
		for err == nil {
			var event *pb.WatchEvent
			if event, err = stream.Recv(); err == nil && !event.Existing {
				request.ResourceVersion = event.ResourceVersion
			}
			if rollout := event.GetRollout(); rollout != nil {
				fmt.Printf("%s: %s\n", rollout.State, rollout.Message)
				if rollout.State != pb.Rollout_STATE_PROGRESSING {
					return rollout.State != pb.Rollout_STATE_FAILED
				}
			}
		}
		switch status.Code(err) {
		case codes.DeadlineExceeded:
			return false
		case codes.Unavailable:
			fmt.Println("server lost; going on from revision", request.ResourceVersion)
		case codes.OutOfRange:
			request.ResourceVersion = ""
		default:
			log.Fatal(err)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
