// Package suite has one cluster for all its tests.
package suite

import (
	"fmt"
	"strings"
	"testing"

	"example.com/registry/kvorumtest"
)

var cluster *kvorumtest.Cluster

func TestMain(m *testing.M) {
	cluster = kvorumtest.Start(kvorumtest.Fields{"members": 1, "initialKeys": "../keys.yaml"})
	defer cluster.Close()
	cluster.Proxy("of-suite")
	m.Run()
}

func TestSuiteHasItsProxyAndKeys(t *testing.T) {
	c := cluster.For(t)
	if got := fmt.Sprint(c.Lab("GET", "proxies", nil), c.Lab("GET", "keys", nil)); !strings.Contains(got, "of-suite") || !strings.Contains(got, "wanted") {
		t.Fatal(got)
	}
}
