package registry

import (
	"context"
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/registry/kvorumtest"
)

func TestEachTestHasItsOwnCluster(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		t.Run(address, func(t *testing.T) {
			t.Parallel()
			client := connect(t, kvorumtest.New(t, kvorumtest.Fields{"members": 1}).Endpoints...)
			register(t, client, "api", address)
			wantAddress(t, client, "api", address)
		})
	}
}

func TestRegistrationSurvivesAKilledLeader(t *testing.T) {
	t.Parallel()
	c := kvorumtest.New(t)
	client := connect(t, c.Endpoints...)
	register(t, client, "api", "10.0.0.1")

	c.KillLeader()
	c.Advance(2 * TTL)

	wantAddress(t, client, "api", "10.0.0.1")
}

func TestLookupInAMinorityFailsInsteadOfBeingStale(t *testing.T) {
	t.Parallel()
	c := kvorumtest.New(t)
	minority := connect(t, c.PartitionLeader().Endpoint)
	register(t, connect(t, c.Leader().Endpoint), "api", "10.0.0.1")

	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if address, err := Lookup(ctx, minority, "api"); err == nil {
		t.Fatalf("the minority responded with %q", address)
	}

	c.Heal()
	wantAddress(t, minority, "api", "10.0.0.1")
}

func TestOnlyServicesThatStopRenewingLoseTheirNames(t *testing.T) {
	t.Parallel()
	c := kvorumtest.New(t)
	client := connect(t, c.Endpoints...)
	register(t, connect(t, c.Proxy("a").Endpoints...), "cut-off", "10.0.0.1")
	register(t, client, "stalled", "10.0.0.2")
	register(t, client, "healthy", "10.0.0.3")

	c.Proxy("a").Cut()
	c.Advance(2*TTL, kvorumtest.Expire("services/stalled"))

	wantAddress(t, client, "cut-off", "")
	wantAddress(t, client, "stalled", "")
	wantAddress(t, client, "healthy", "10.0.0.3")
}

func TestRegisterRecognizesItsOwnWriteAfterALostResponse(t *testing.T) {
	t.Parallel()
	c := kvorumtest.New(t)
	client := connect(t, c.Endpoints...)

	c.LoseResponse("Txn", "services/api")
	register(t, client, "api", "10.0.0.1")

	if unused := c.Lab("GET", "rules", nil)["rules"].([]any); len(unused) > 0 {
		t.Fatalf("no response was lost: %v", unused)
	}
	if err := Register(t.Context(), client, "api", "10.0.0.2"); !errors.Is(err, ErrTaken) {
		t.Fatalf("the second Register returned %v, want ErrTaken", err)
	}
}

func TestANameIsFreeAfterItsLeaseWasLost(t *testing.T) {
	t.Parallel()
	c := kvorumtest.New(t)
	client := connect(t, c.Endpoints...)
	register(t, client, "api", "10.0.0.1")

	c.Incident("lose-leases")

	register(t, client, "api", "10.0.0.2")
	wantAddress(t, client, "api", "10.0.0.2")
}

func connect(t *testing.T, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func register(t *testing.T, client *clientv3.Client, name, address string) {
	t.Helper()
	if err := Register(t.Context(), client, name, address); err != nil {
		t.Fatal(err)
	}
}

func wantAddress(t *testing.T, client *clientv3.Client, name, want string) {
	t.Helper()
	if got, err := Lookup(t.Context(), client, name); got != want || err != nil {
		t.Fatalf("Lookup(%q) = %q, %v; want %q", name, got, err, want)
	}
}
