// Package agent tests the agent as a process: its settings, sockets, addresses, signals and logs, and "postraft dev".
package agent

import (
	"os"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	if dev := os.Getenv(withDev); dev != "" {
		mountDev(dev)
	}
	clitest.Main(m)
}
