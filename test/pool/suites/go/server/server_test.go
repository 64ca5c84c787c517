// Package server prints the server on which its test has run. A cached result repeats that output.
package server

import (
	"testing"

	"example.com/registry/kvorumtest"
)

func TestServer(t *testing.T) {
	t.Log("ran on", kvorumtest.New(t, kvorumtest.Fields{"members": 1}).Server)
}
