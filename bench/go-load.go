// Command kvorum-go-load sends puts through etcd's Go client, in a closed loop.
//
// `npm run peers` builds it, and `kvorum bench compare go` runs it against both sides. It also runs alone:
//
//	node_modules/.cache/etcd/bin/kvorum-go-load -endpoints 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379
//
// Each of the -conns clients has default options and all endpoints, so it spreads its puts over the members. The
// program prints "measuring" after the warm-up, and then its result as one line of JSON. A failed put ends it.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keyPrefix = "bench/"
	// responseTimeout is the time after the end of a phase in which its last puts must complete.
	responseTimeout = 30 * time.Second
)

var (
	endpoints = flag.String("endpoints", "", "client URLs, separated by commas")
	caFile    = flag.String("cacert", "", "CA certificate, for TLS")
	conns     = flag.Int("conns", 100, "number of etcd clients")
	callers   = flag.Int("clients", 1000, "puts in flight")
	keySize   = flag.Int("key-size", 16, "bytes in a key")
	valueSize = flag.Int("val-size", 256, "bytes in a value")
	keySpace  = flag.Int("key-space-size", 100_000, "number of keys")
	warmup    = flag.Float64("warmup", 1, "seconds before the measurement")
	seconds   = flag.Float64("seconds", 5, "seconds of the measurement")
)

type result struct {
	Requests  int     `json:"requests"`
	PerSecond float64 `json:"perSecond"`
	P99Ms     float64 `json:"p99Ms"`
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	if *endpoints == "" || min(*conns, *callers, *keySpace, *valueSize) < 1 {
		log.Fatal("-endpoints must be set, and counts and sizes must be at least 1; see -help")
	}
	clients, err := connect()
	if err != nil {
		log.Fatalf("cannot connect to %s: %v", *endpoints, err)
	}
	runPhase(clients, *warmup)
	fmt.Println("measuring")
	if err := json.NewEncoder(os.Stdout).Encode(runPhase(clients, *seconds)); err != nil {
		log.Fatalf("cannot print the result: %v", err)
	}
}

func connect() (clients []*clientv3.Client, err error) {
	config := clientv3.Config{Endpoints: strings.Split(*endpoints, ",")}
	if *caFile != "" {
		if config.TLS, err = (transport.TLSInfo{TrustedCAFile: *caFile}).ClientConfig(); err != nil {
			return nil, err
		}
	}
	for range *conns {
		client, err := clientv3.New(config)
		if err != nil {
			return nil, err
		}
		clients = append(clients, client)
	}
	return clients, nil
}

// runPhase begins and ends with no put in flight.
func runPhase(clients []*clientv3.Client, seconds float64) result {
	duration := time.Duration(seconds * float64(time.Second))
	// Without a deadline, the client waits for an unreachable cluster forever.
	timeout := time.AfterFunc(duration+responseTimeout, func() {
		log.Fatalf("a put got no response from %s within %v", *endpoints, responseTimeout)
	})
	defer timeout.Stop()

	start := time.Now()
	byCaller := make([][]time.Duration, *callers)
	var running sync.WaitGroup
	for caller := range byCaller {
		running.Go(func() { byCaller[caller] = putUntil(clients[caller%len(clients)], start.Add(duration)) })
	}
	running.Wait()
	elapsed := time.Since(start)

	latencies := slices.Concat(byCaller...)
	slices.Sort(latencies)
	return result{
		Requests:  len(latencies),
		PerSecond: float64(len(latencies)) / elapsed.Seconds(),
		P99Ms:     latencies[len(latencies)*99/100].Seconds() * 1000,
	}
}

// putUntil sends one put at a time, at least one, and returns their latencies.
func putUntil(client *clientv3.Client, end time.Time) (latencies []time.Duration) {
	value := strings.Repeat("v", *valueSize)
	for len(latencies) == 0 || time.Now().Before(end) {
		key := fmt.Sprintf("%s%0*d", keyPrefix, *keySize-len(keyPrefix), rand.IntN(*keySpace))
		sent := time.Now()
		if _, err := client.Put(context.Background(), key, value); err != nil {
			log.Fatalf("a put failed: %v", err)
		}
		latencies = append(latencies, time.Since(sent))
	}
	return latencies
}
