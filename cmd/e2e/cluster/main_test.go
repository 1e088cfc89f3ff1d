// Package cluster tests the commands on clusters of several agents, while these are killed, frozen and restarted.
package cluster

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
