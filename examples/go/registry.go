// Package registry is a service registry on etcd. A name has one owner, and is free again when its lease expires.
package registry

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TTL is the time after which the name of a silent service is free.
const TTL = 10 * time.Second

// ErrTaken means that another service has the name.
var ErrTaken = errors.New("the name is taken")

// Register publishes address under name until the client is closed.
func Register(ctx context.Context, client *clientv3.Client, name, address string) error {
	lease, err := client.Grant(ctx, int64(TTL.Seconds()))
	if err != nil {
		return err
	}
	key := "services/" + name
	for {
		result, err := client.Txn(ctx).
			If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
			Then(clientv3.OpPut(key, address, clientv3.WithLease(lease.ID))).
			Else(clientv3.OpGet(key)).
			Commit()
		if isUnavailable(err) {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		if err != nil {
			return err
		}
		// An earlier attempt may have succeeded without a response. The key then has this lease.
		if !result.Succeeded && result.Responses[0].GetResponseRange().Kvs[0].Lease != int64(lease.ID) {
			return ErrTaken
		}
		return keepAlive(client, lease.ID)
	}
}

// Lookup returns the address of name, or an empty string.
func Lookup(ctx context.Context, client *clientv3.Client, name string) (string, error) {
	result, err := client.Get(ctx, "services/"+name)
	if err != nil || len(result.Kvs) == 0 {
		return "", err
	}
	return string(result.Kvs[0].Value), nil
}

func keepAlive(client *clientv3.Client, lease clientv3.LeaseID) error {
	renewals, err := client.KeepAlive(client.Ctx(), lease)
	if err != nil {
		return err
	}
	go func() {
		for range renewals {
		}
	}()
	return nil
}

func isUnavailable(err error) bool {
	if etcdError, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return etcdError.Code() == codes.Unavailable
	}
	return status.Code(err) == codes.Unavailable
}
