// lock_test.go: kvorum exec --lab -- go test
package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func leaderAfter(t *testing.T, term int) (result struct {
	Leader string
	Term   int
}) {
	response, err := http.Get(fmt.Sprintf("%s/lab/leader?after=%d", os.Getenv("KVORUM_LAB"), term))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&result); err != nil || result.Leader == "" {
		t.Fatal(response.Status, err)
	}
	return result
}

func lock(t *testing.T, client *clientv3.Client, timeout time.Duration) (*concurrency.Session, error) {
	session, err := concurrency.NewSession(client)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return session, concurrency.NewMutex(session, "jobs").Lock(ctx)
}

func TestTheLeaderDiesWhileIHoldTheLock(t *testing.T) {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Getenv("KVORUM_ENDPOINTS"), ",")})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	mine, err := lock(t, client, time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	before := leaderAfter(t, 0)
	body := strings.NewReader(fmt.Sprintf(`{"member":%q}`, before.Leader))
	response, err := http.Post(os.Getenv("KVORUM_LAB")+"/lab/kill", "application/json", body)
	if err != nil || response.StatusCode != 200 {
		t.Fatal(response, err)
	}
	leaderAfter(t, before.Term)

	if _, err := lock(t, client, time.Second); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal("expected the second Lock to time out, got: ", err)
	}
	select {
	case <-mine.Done():
		t.Fatal("the session has expired")
	default:
	}
}
