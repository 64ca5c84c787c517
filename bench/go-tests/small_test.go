// Package small has 100 tests of a few requests each. bench/go-tests.ts builds it next to the printed fixture.
package small

import (
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"kvorum/peers/kvorumtest"
)

var server = flag.String("server", "kvorum", "kvorum, kvorum-suite, embed or embed-tuned")

var suite *kvorumtest.Cluster

func TestMain(m *testing.M) {
	flag.Parse()
	if *server == "kvorum-suite" {
		suite = kvorumtest.Start()
		defer suite.Close()
	}
	m.Run()
	// The benchmark reads the CPU time and memory of the processes, and then closes the input.
	fmt.Println("finished")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func TestSmall(t *testing.T) {
	for index := range 100 {
		t.Run(strconv.Itoa(index), func(t *testing.T) {
			t.Parallel()
			client, err := clientv3.New(clientv3.Config{Endpoints: startServer(t)})
			check(t, err)
			defer client.Close()
			lease, err := client.Grant(t.Context(), 60)
			check(t, err)
			for _, key := range []string{"a", "b", "c"} {
				_, err = client.Put(t.Context(), "test/"+key, "value", clientv3.WithLease(lease.ID))
				check(t, err)
			}
			got, err := client.Get(t.Context(), "test/", clientv3.WithPrefix())
			check(t, err)
			if got.Count != 3 || suite == nil && got.Header.Revision != 4 {
				t.Fatalf("the cluster was not clean: %v", got)
			}
		})
	}
}

// startServer returns the endpoints of three kvorum members, or of one etcd member.
func startServer(t *testing.T) []string {
	if suite != nil {
		return suite.Endpoints
	}
	if *server == "kvorum" {
		return kvorumtest.New(t).Endpoints
	}
	config := embed.NewConfig()
	config.Dir = t.TempDir()
	config.LogLevel = "fatal"
	anyPort := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	config.ListenClientUrls, config.ListenPeerUrls = anyPort, anyPort
	if *server == "embed-tuned" {
		config.TickMs, config.ElectionMs = 2, 10
		config.UnsafeNoFsync = true
	}
	etcd, err := embed.StartEtcd(config)
	check(t, err)
	t.Cleanup(etcd.Close)
	<-etcd.Server.ReadyNotify()
	return []string{etcd.Clients[0].Addr().String()}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
