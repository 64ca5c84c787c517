// Package skips asks a real etcd for features that only kvorum has.
package skips

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"example.com/registry/kvorumtest"
)

var (
	oneMember = kvorumtest.Fields{"members": 1}
	shared    *kvorumtest.Cluster
)

func TestMain(m *testing.M) {
	shared = kvorumtest.Start(oneMember)
	defer shared.Close()
	if os.Getenv("SKIP_IN_MAIN") != "" {
		shared.LoseResponse("Put", "a")
	}
	m.Run()
}

// ignore adds a rule without the fixture, and ignores the response.
func ignore(c *kvorumtest.Cluster) {
	if response, err := http.Post(c.LabURL+"/lab/inject", "", strings.NewReader(`{"delayMs":1}`)); err == nil {
		_ = response.Body.Close()
	}
}

func TestOwn(t *testing.T) {
	c := kvorumtest.New(t, oneMember)
	t.Run("skips", func(t *testing.T) { c.For(t).LoseResponse("Put", "a") })
}

func TestOwnIgnores(t *testing.T) { ignore(kvorumtest.New(t, oneMember)) }

func TestKubernetes(t *testing.T) { kvorumtest.New(t, kvorumtest.Fields{"kubernetes": true}) }

func TestSharedIgnores(t *testing.T) { ignore(shared.For(t)) }

func TestSharedSkips(t *testing.T) { shared.For(t).LoseResponse("Put", "a") }

func TestSharedRecovers(t *testing.T) {
	defer func() { _ = recover() }()
	shared.For(t).LoseResponse("Put", "a")
}

func TestSharedPasses(t *testing.T) { shared.For(t).Leader() }
