// Holds leases with etcd's Go client. The arguments are the endpoints, and each line of input is a command.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// So long that only the first renewal of a lease is due during a test.
const ttlSeconds = 3600

func must[Value any](value Value, err error) Value {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:]}))
	cancels := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		command, key, _ := strings.Cut(lines.Text(), " ")
		switch command {
		case "lease":
			id := must(client.Grant(ctx, ttlSeconds)).ID
			must(client.Put(ctx, key, "", clientv3.WithLease(id)))
			keepAliveCtx, cancel := context.WithCancel(ctx)
			cancels[key] = cancel
			renewals := must(client.KeepAlive(keepAliveCtx, id))
			go func() {
				for range renewals {
					fmt.Println("renewed", key)
				}
				fmt.Println("lost", key)
			}()
		case "session":
			session := must(concurrency.NewSession(client, concurrency.WithTTL(ttlSeconds)))
			must(client.Put(ctx, key, "", clientv3.WithLease(session.Lease())))
		case "cancel":
			cancels[key]()
		case "close":
			client.Close()
		}
		fmt.Println("done", lines.Text())
	}
}
