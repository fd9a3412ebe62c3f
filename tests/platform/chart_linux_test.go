package platform

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

const (
	releasedChart = "af82b0d:deploy/helm/cached" // 0.8.0
	podsPath      = "/api/v1/namespaces/default/pods"
	removalPath   = "/apis/batch/v1/namespaces/default/jobs/cached-remove"

	jobFailed   = `"conditions": [{"type": "FailureTarget", "status": "True"}, {"type": "Failed", "status": "True"}]`
	jobComplete = `"completionTime": "2026-01-01T00:00:01Z",
		"conditions": [{"type": "SuccessCriteriaMet", "status": "True"}, {"type": "Complete", "status": "True"}]`
)

func TestChart(t *testing.T) {
	requirePlatform(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	k := startKubernetes(t)
	const helmUpgrade = `helm upgrade cached ../../deploy/helm/cached --reuse-values --set "$1"`
	upgrade := func(values string, terminating ...int) {
		t.Helper()
		sh(t, helmUpgrade, values)
		k.awaitTerminating(terminating...)
	}
	refused := func(values, reason string) {
		t.Helper()
		out, _ := try(helmUpgrade, values)
		contains(t, out, reason)
	}
	finishRollout := func() {
		t.Helper()
		for pod := 2; pod >= 0; pod-- {
			k.awaitTerminating(pod)
			k.exit(pod)
			k.run(pod)
		}
		k.awaitTerminating()
	}

	t.Log("upgrade from the released chart")
	sh(t, `git -C ../.. archive "$1" | tar -x -C "$2"; helm install cached "$2"`, releasedChart, t.TempDir())
	k.run(0, 1, 2)
	upgrade("nodes=3,image.tag=next", 2) // the chart may still have the released version number
	finishRollout()
	sh(t, `helm upgrade cached ../../deploy/helm/cached --set image.tag=next`) // with the new default of storage.size
	k.awaitTerminating()

	t.Log("scale without restarts")
	refused("nodes=1,image.tag=new", "other pods are being removed")
	scaleDown := func(jobStatus string) error {
		t.Helper()
		done := make(chan error, 1)
		go func() {
			_, err := try(helmUpgrade, "nodes=1")
			done <- err
		}()
		k.finishRemoval(jobStatus, "cached-1", "cached-2")
		return <-done
	}
	if scaleDown(jobFailed) == nil {
		t.Error("the upgrade has succeeded although the removal has failed")
	}
	k.awaitTerminating()
	check(t, scaleDown(jobComplete))
	k.awaitTerminating(1, 2)
	refused("image.tag=new", "other pods are being removed")
	k.exit(1, 2)
	upgrade("nodes=3")
	k.run(1, 2)

	t.Log("upgrade while a pod is unready")
	k.setReady(0, "False")
	refused("image.tag=new", "cached-0 is not ready")
	upgrade("service.type=NodePort")
	upgrade("image.tag=new,forceRollout=true", 2)
	finishRollout()

	t.Log("repair a rollout whose first pod fails")
	k.setReady(2, "False")
	upgrade("image.tag=fixed,forceRollout=false", 2)
	finishRollout()
}

func podPath(pod int) string { return fmt.Sprint(podsPath, "/cached-", pod) }

// run acts as the scheduler and the kubelet: it binds the pods once they exist, and makes them ready.
func (k kubernetes) run(pods ...int) {
	for _, pod := range pods {
		binding := fmt.Sprintf(`{"metadata": {"name": "cached-%d"}, "target": {"name": "host"}}`, pod)
		await(k.t, func() error { return k.call("POST", podPath(pod)+"/binding", binding, nil) })
		k.setReady(pod, "True")
	}
}

func (k kubernetes) setReady(pod int, status string) {
	patch := fmt.Sprintf(`{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": %q}]}}`, status)
	check(k.t, k.call("PATCH", podPath(pod)+"/status", patch, nil))
}

// finishRemoval acts as the Job controller. It waits for a new Job that removes the nodes, and gives it the status.
func (k kubernetes) finishRemoval(status string, nodes ...string) {
	k.t.Helper()
	await(k.t, func() error {
		var job struct {
			Spec struct {
				Template struct {
					Spec struct{ Containers []struct{ Args []string } }
				}
			}
			Status struct{ StartTime string }
		}
		if err := k.call("GET", removalPath, "", &job); err != nil {
			return err
		}
		if args := job.Spec.Template.Spec.Containers[0].Args; job.Status.StartTime != "" || !slices.Equal(args[len(args)-len(nodes):], nodes) {
			return fmt.Errorf("want a new Job that removes %v, got %+v", nodes, job)
		}
		return nil
	})
	k.awaitTerminating() // no pod stops before its node is removed
	check(k.t, k.call("PATCH", removalPath+"/status", `{"status": {"startTime": "2026-01-01T00:00:00Z", `+status+`}}`, nil))
}

// exit completes the deletion of terminating pods.
func (k kubernetes) exit(pods ...int) {
	for _, pod := range pods {
		check(k.t, k.call("DELETE", podPath(pod)+"?gracePeriodSeconds=0", "", nil))
	}
}

// awaitTerminating waits until the controller has acted on the current StatefulSet, and exactly these pods are terminating.
func (k kubernetes) awaitTerminating(want ...int) {
	k.t.Helper()
	await(k.t, func() error {
		var set struct {
			Metadata struct{ Generation int }
			Status   struct{ ObservedGeneration int }
		}
		check(k.t, k.call("GET", "/apis/apps/v1/namespaces/default/statefulsets/cached", "", &set))
		var pods struct {
			Items []struct {
				Metadata struct{ Name, DeletionTimestamp string }
			}
		}
		check(k.t, k.call("GET", podsPath, "", &pods))
		var got []int
		for _, pod := range pods.Items {
			if m := pod.Metadata; m.DeletionTimestamp != "" {
				got = append(got, int(m.Name[len(m.Name)-1]-'0'))
			}
		}
		if set.Status.ObservedGeneration != set.Metadata.Generation || !slices.Equal(got, want) {
			return fmt.Errorf("pods %v are terminating, want %v; the StatefulSet has %+v", got, want, set)
		}
		return nil
	})
}
