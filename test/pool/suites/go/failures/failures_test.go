// Package failures has a test for each way to fail. Each puts its name first.
package failures

import (
	"encoding/base64"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"example.com/registry/kvorumtest"
)

func begin(t *testing.T) *kvorumtest.Cluster {
	c := kvorumtest.New(t, kvorumtest.Fields{"members": 1})
	body := `{"key":"` + base64.StdEncoding.EncodeToString([]byte(t.Name())) + `"}`
	response, err := http.Post(c.Endpoints[0]+"/v3/kv/put", "", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	return c
}

func TestKillsTheOnlyMember(t *testing.T) {
	begin(t).KillLeader()
}

func TestPanics(t *testing.T) {
	begin(t)
	panic("on purpose")
}

func TestPanicsInAGoroutine(t *testing.T) {
	begin(t)
	go panic("on purpose")
	select {}
}

func TestExits(t *testing.T) {
	begin(t)
	os.Exit(3)
}

func TestIsKilled(t *testing.T) {
	begin(t)
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}
