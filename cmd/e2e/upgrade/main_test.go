// Package upgrade tests compatibility with earlier releases: their data, commands, requests and exported Go names.
package upgrade

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
