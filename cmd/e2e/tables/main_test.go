// Package tables tests the commands that read and change tables, and the watched files and mirrors of an agent.
package tables

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
