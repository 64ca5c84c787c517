// Package rules has a test for each fate of a rule. The key of a rule names its test.
package rules

import (
	"net/http"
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
	shared.LoseResponse("Put", "of-suite")
	m.Run()
}

func begin(t *testing.T, key string) *kvorumtest.Cluster {
	c := kvorumtest.New(t, oneMember)
	c.LoseResponse("Put", key)
	return c
}

func putFired(t *testing.T, c *kvorumtest.Cluster) {
	response, err := http.Post(c.Endpoints[0]+"/v3/kv/put", "", strings.NewReader(`{"key":"ZmlyZWQ="}`))
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
}

func TestUnfired(t *testing.T) { putFired(t, begin(t, "unfired")) }

func TestHealed(t *testing.T) { t.Cleanup(begin(t, "healed").Heal) }

func TestFired(t *testing.T) {
	c := begin(t, "fired")
	t.Cleanup(c.Heal)
	putFired(t, c)
}

func TestRemoved(t *testing.T) {
	c := kvorumtest.New(t, oneMember)
	rule := c.LoseResponse("Put", "removed")
	c.Heal()
	t.Cleanup(func() { c.Lab("POST", "remove-rule", kvorumtest.Fields{"rule": rule}) })
}

func TestFailed(t *testing.T) {
	begin(t, "failed")
	t.Fatal("on purpose")
}

func TestSkipped(t *testing.T) {
	begin(t, "skipped")
	t.Skip()
}

func TestSharedUnfired(t *testing.T) { shared.For(t).LoseResponse("Put", "of-test") }

func TestSharedSkipped(t *testing.T) {
	shared.For(t).LoseResponse("Put", "skipped")
	t.Skip()
}

// Another test ends while this one's rule has yet to fire.
func TestSharedFired(t *testing.T) {
	c := shared.For(t)
	c.LoseResponse("Put", "fired")
	t.Run("other", func(t *testing.T) { shared.For(t) })
	putFired(t, c)
}
