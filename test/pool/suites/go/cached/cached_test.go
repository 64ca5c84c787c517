// Package cached has a test whose result depends on a file outside of the module.
package cached

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"example.com/registry/kvorumtest"
)

func TestClusterHasItsKeys(t *testing.T) {
	c := kvorumtest.New(t, kvorumtest.Fields{"members": 1, "initialKeys": os.Getenv("OUTSIDE_KEYS")})
	if got := fmt.Sprint(c.Lab("GET", "keys", nil)); !strings.Contains(got, "wanted") {
		t.Fatal(got)
	}
}
