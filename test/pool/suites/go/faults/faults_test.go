// Package faults has tests that must pass, in this order.
package faults

import (
	"context"
	"os"
	"runtime"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/registry/kvorumtest"
)

func TestFirstTestChangesTheEnvironment(t *testing.T) {
	directory := t.TempDir()
	t.Chdir(directory)
	t.Setenv("TMPDIR", directory)
	t.Setenv("PATH", "")
	t.Setenv("NODE_OPTIONS", "--invalid")
	before := runtime.NumGoroutine()
	kvorumtest.New(t, kvorumtest.Fields{"members": 1}).Leader()
	if added := runtime.NumGoroutine() - before; added > 0 {
		t.Errorf("the fixture runs %d goroutines", added)
	}
	if files, _ := os.ReadDir(directory); len(files) > 0 {
		t.Errorf("the pool uses the test's directory: %v", files)
	}
}

func TestEveryFaultWorksWithTLSAndAuthentication(t *testing.T) {
	c := kvorumtest.New(t, kvorumtest.Fields{"tls": true, "bcryptCost": 4})
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	connect := func(endpoints []string, user string) *clientv3.Client {
		tls, err := transport.TLSInfo{TrustedCAFile: c.TLS.CA}.ClientConfig()
		check(tls, err)
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: tls, Username: user, Password: user})
		check(client, err)
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	ctx := t.Context()
	anonymous := connect(c.Endpoints, "")
	check(anonymous.UserAdd(ctx, "root", "root"))
	check(anonymous.UserGrantRole(ctx, "root", "root"))
	check(anonymous.AuthEnable(ctx))

	proxy := c.Proxy("app")
	client := connect(proxy.Endpoints, "root")
	lease, err := client.Grant(ctx, 600)
	check(lease, err)
	c.LoseResponse("Put", "a")
	if _, err := client.Put(ctx, "a", "1", clientv3.WithLease(lease.ID)); err == nil {
		t.Error("the response was not lost")
	}
	c.Advance(time.Hour, kvorumtest.Keep("a"))
	proxy.Cut()
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := client.Get(brief, "a"); err == nil {
		t.Error("the proxy was not cut")
	}
	proxy.Reset()
	proxy.Heal()
	c.PartitionLeader()
	c.Heal()
	c.KillLeader()
	if effects := c.Incident("lose-leases"); effects["leases"] != 1.0 {
		t.Errorf("the lease has not survived until the incident: %v", effects)
	}
}
