package operator_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"example.com/operator"
)

var (
	config *rest.Config
	admin  client.Client
	// Every test uses the same name.
	hello = ctrl.ObjectMeta{Namespace: "default", Name: "hello"}
	key   = client.ObjectKey{Namespace: hello.Namespace, Name: hello.Name}
)

func TestMain(m *testing.M) {
	if os.Getenv("KVORUM_LAB") == "" {
		log.Fatal("KVORUM_LAB is not set; run: kvorum exec --kubernetes -- go test .")
	}
	ctrl.SetLogger(zap.New())
	env := &envtest.Environment{CRDDirectoryPaths: []string{"config/crd"}, ErrorIfCRDPathMissing: true}
	var err error
	config, err = env.Start()
	must(err)
	defer env.Stop()
	must(lab("checkpoint")) // Resets keep what envtest has installed.

	admin, err = client.New(config, client.Options{})
	must(err)
	mgr, err := ctrl.NewManager(config, ctrl.Options{Metrics: server.Options{BindAddress: "0"}})
	must(err)
	must(operator.SetupWithManager(mgr))
	go func() { must(mgr.Start(context.Background())) }()
	m.Run()
}

func TestCreatesConfigMap(t *testing.T) {
	resetAfter(t)
	check(t, admin.Create(t.Context(), newGreeting("hi")))
	waitForMessage(t, "hi")
}

func TestReplacesDeletedConfigMap(t *testing.T) {
	resetAfter(t)
	check(t, admin.Create(t.Context(), newGreeting("again")))
	waitForMessage(t, "again")
	check(t, admin.Delete(t.Context(), &corev1.ConfigMap{ObjectMeta: hello}))
	waitForMessage(t, "again")
}

func TestUserNeedsRole(t *testing.T) {
	resetAfter(t)
	asAlice := rest.CopyConfig(config)
	asAlice.Impersonate = rest.ImpersonationConfig{UserName: "alice", Groups: []string{"writers"}}
	alice, err := client.New(asAlice, client.Options{})
	check(t, err)
	if err := alice.Create(t.Context(), newGreeting("denied")); !apierrors.IsForbidden(err) {
		t.Fatalf("got %v, want Forbidden", err)
	}

	rule := rbacv1.PolicyRule{APIGroups: []string{"demo.example.com"}, Resources: []string{"greetings"}, Verbs: []string{"create"}}
	check(t, admin.Create(t.Context(), &rbacv1.Role{ObjectMeta: hello, Rules: []rbacv1.PolicyRule{rule}}))
	check(t, admin.Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: hello,
		RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: hello.Name},
		Subjects:   []rbacv1.Subject{{Kind: "Group", Name: "writers"}},
	}))
	eventually(t, func() error { return alice.Create(t.Context(), newGreeting("allowed")) })
	waitForMessage(t, "allowed")
}

func lab(action string) error {
	response, err := http.Post(os.Getenv("KVORUM_LAB")+"/lab/"+action, "application/json", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", action, body)
	}
	return nil
}

func resetAfter(t *testing.T) {
	t.Cleanup(func() { check(t, lab("reset")) })
}

func newGreeting(message string) *operator.Greeting {
	return &operator.Greeting{ObjectMeta: hello, Spec: operator.GreetingSpec{Message: message}}
}

func waitForMessage(t *testing.T, want string) {
	t.Helper()
	eventually(t, func() error {
		var child corev1.ConfigMap
		if err := admin.Get(t.Context(), key, &child); err != nil {
			return err
		}
		if got := child.Data["message"]; got != want {
			return fmt.Errorf("got the message %q, want %q", got, want)
		}
		return nil
	})
}

// eventually repeats try until it succeeds, and fails the test with its last error after a minute.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	var last error
	_ = wait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		last = try()
		return last == nil, nil
	})
	check(t, last)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
