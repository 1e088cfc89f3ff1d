// Package routing compares "postraft route" with what a genuine Postfix does with real messages.
//
// Each test has a lab: a network namespace with one agent, one Postfix instance on the standard ports, and mocks for
// everything around it. The tests need root and the Postfix of the system.
package routing

import (
	"testing"

	"postraft/cmd/internal/kit"
)

func TestMain(m *testing.M) {
	kit.Main(m)
}
