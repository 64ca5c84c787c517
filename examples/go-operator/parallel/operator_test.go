// Package parallel tests the operator with a Kubernetes for each test, which needs no wrapper: go test ./parallel
package parallel

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/clientcmd"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"example.com/operator"
	"example.com/operator/kvorumtest"
)

func init() { ctrl.SetLogger(zap.New()) }

func TestReconcilesAfterEtcdHasLostItsLeader(t *testing.T) {
	t.Parallel()
	c := kvorumtest.New(t, kvorumtest.Fields{"kubernetes": true})
	api := startOperator(t, c)

	c.KillLeader()
	greeting := &operator.Greeting{
		ObjectMeta: ctrl.ObjectMeta{Namespace: "default", Name: "hello"},
		Spec:       operator.GreetingSpec{Message: "hi"},
	}

	var child corev1.ConfigMap
	var last error
	_ = wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		// The API server may still report an error of the failover.
		if last = client.IgnoreAlreadyExists(api.Create(ctx, greeting.DeepCopyObject().(client.Object))); last == nil {
			last = api.Get(ctx, client.ObjectKeyFromObject(greeting), &child)
		}
		return last == nil, nil
	})
	check(t, last)
	if got := child.Data["message"]; got != "hi" {
		t.Fatalf("got the message %q, want hi", got)
	}
}

// startOperator installs the CRD with envtest, runs a manager until the test ends, and returns its client.
func startOperator(t *testing.T, c *kvorumtest.Cluster) client.Client {
	t.Helper()
	access, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
	check(t, err)
	env := &envtest.Environment{Config: access, UseExistingCluster: new(true), CRDDirectoryPaths: []string{"../config/crd"}}
	_, err = env.Start()
	check(t, err)
	mgr, err := ctrl.NewManager(access, ctrl.Options{
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)}, // Each test has its own manager.
	})
	check(t, err)
	check(t, operator.SetupWithManager(mgr))
	stopped := make(chan error)
	go func() { stopped <- mgr.Start(t.Context()) }()
	t.Cleanup(func() { check(t, <-stopped) })
	if !mgr.GetCache().WaitForCacheSync(t.Context()) {
		t.Fatal("the manager has not started")
	}
	return mgr.GetClient()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
