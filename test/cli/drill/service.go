// A service on etcd's Go client: it registers itself and follows config/. Its argument names the incident whose typical
// bug it has. Without an argument it is correct.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	requestTimeout = 5 * time.Second
	retryDelay     = 300 * time.Millisecond
)

var (
	bug       = strings.Join(os.Args[1:], "")
	endpoints = strings.Split(os.Getenv("KVORUM_ENDPOINTS"), ",")

	// Even a buggy variant retries this, or a slow start would leave the drill nothing to test.
	errNotStarted = errors.New("the step has not started")
)

func main() {
	config := clientv3.Config{
		Endpoints: endpoints,
		Logger:    zap.NewNop(),
	}
	if os.Getenv("LOGS_IN") != "" {
		config.Username, config.Password = "root", "secret"
	}
	if bug != "silent-connections" {
		config.DialKeepAliveTime = 10 * time.Second
		config.DialKeepAliveTimeout = 2 * time.Second
	}
	client, err := clientv3.New(config)
	if err != nil {
		log.Fatal(err)
	}
	if bug == "expire-tokens" {
		log.Fatal(followOnOneStream(client))
	}
	go repeat(client, register, bug == "lose-leases" || bug == "restart")
	repeat(client, follow, bug == "compact-watches" || bug == "lose-quorum")
	time.Sleep(time.Hour)
}

func repeat(client *clientv3.Client, step func(*clientv3.Client) error, givesUp bool) {
	for {
		err := step(client)
		log.Print(err)
		if givesUp && !errors.Is(err, errNotStarted) {
			return
		}
		time.Sleep(retryDelay)
		if bug != "isolate-member" {
			useMembersWithLeader(client)
		}
	}
}

// useMembersWithLeader keeps round-robin from sending the same step of every retry to an isolated member.
func useMembersWithLeader(client *clientv3.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	var healthy []string
	for _, endpoint := range endpoints {
		if status, err := client.Status(ctx, endpoint); err == nil && status.Leader != 0 {
			healthy = append(healthy, endpoint)
		}
	}
	if len(healthy) > 0 {
		client.SetEndpoints(healthy...)
	}
}

func register(client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	lease, err := client.Grant(ctx, 5)
	if err != nil {
		return errors.Join(errNotStarted, err)
	}
	if _, err = client.Put(ctx, fmt.Sprintf("services/api/%x", lease.ID), "up", clientv3.WithLease(lease.ID)); err != nil {
		return errors.Join(errNotStarted, err)
	}
	if bug == "restart" {
		return renewUntilError(client, lease.ID)
	}
	// A lessor of its own gives each registration a new stream, which can reach another member.
	lessor := clientv3.NewLease(client)
	defer lessor.Close()
	renewals, err := lessor.KeepAlive(context.Background(), lease.ID)
	if err != nil {
		return err
	}
	for range renewals {
	}
	return fmt.Errorf("the lease has ended")
}

// renewUntilError takes the loss of its stream for the end of the lease.
func renewUntilError(client *clientv3.Client, id clientv3.LeaseID) error {
	stream, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(context.Background())
	for ; err == nil; time.Sleep(retryDelay) {
		if err = stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err == nil {
			_, err = stream.Recv()
		}
	}
	return err
}

func follow(client *clientv3.Client) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	revision, err := read(client)
	if err != nil {
		return errors.Join(errNotStarted, err)
	}
	if bug != "isolate-member" {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	// A watcher of its own gives each watch a new stream, with the current token.
	watcher := clientv3.NewWatcher(client)
	defer watcher.Close()
	responses := watcher.Watch(ctx, "config/", clientv3.WithPrefix(), clientv3.WithRev(revision+1))
	for {
		select {
		case response, isOpen := <-responses:
			if !isOpen || response.Err() != nil {
				return fmt.Errorf("the watch has ended: %v", response.Err())
			}
			revision = max(revision, response.Header.Revision)
		case <-time.After(time.Second):
			current, err := read(client, clientv3.WithCountOnly())
			if err == nil && current < revision && bug != "restore-backup" {
				return fmt.Errorf("the revision has gone back")
			}
		}
	}
}

// followOnOneStream creates every watcher on the same stream, whose token is that of the first login.
func followOnOneStream(client *clientv3.Client) error {
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(context.Background())
	create := &pb.WatchCreateRequest{Key: []byte("config/"), RangeEnd: []byte("config0")}
	for response := (&pb.WatchResponse{Canceled: true}); err == nil; response, err = stream.Recv() {
		if response.Canceled {
			time.Sleep(retryDelay)
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		}
	}
	return err
}

func read(client *clientv3.Client, options ...clientv3.OpOption) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, err := client.Get(ctx, "config/", append(options, clientv3.WithPrefix())...)
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}
