// Package shared calls the fixture only before m.Run, where go test records no variable.
package shared

import (
	"testing"

	"example.com/registry/kvorumtest"
)

var cluster *kvorumtest.Cluster

func TestMain(m *testing.M) {
	cluster = kvorumtest.Start(kvorumtest.Fields{"members": 1})
	defer cluster.Close()
	m.Run()
}

func TestServer(t *testing.T) { t.Log("ran on", cluster.Server) }
